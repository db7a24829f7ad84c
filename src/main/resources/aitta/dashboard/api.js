// The admin API of the node that served this page, and its polling. All requests are read-only.

const TOKEN = 'aitta-token';
const TIMEOUT_MILLIS = 5000;
/** For errors that a quick retry will not fix; each rejection is also a line in the node's audit log. */
const LASTING = new Set(['missing', 'denied', 'forbidden']);
const LASTING_MILLIS = 30_000;
/** A feed spends at most 1/SHARE of its time in requests, so a large topology is polled less often. */
const SHARE = 5;

/** A secure context is a page from https or from loopback. */
export const maySendToken = isSecureContext || new URLSearchParams(location.search).has('allow-plaintext-credentials');

let token = maySendToken ? remembered() : '';

function remembered() {
  try {
    return sessionStorage.getItem(TOKEN) ?? '';
  } catch {
    return ''; // Storage is switched off: then it lives as long as the page.
  }
}

export const hasToken = () => token !== '';

/** Whether a failure rejects the current token (or its absence), as opposed to an earlier token. */
export const denies = (failure) => failure?.kind === 'denied' && failure.token === token;

export function useToken(value) {
  token = value;
  try {
    if (value) {
      sessionStorage.setItem(TOKEN, value);
    } else {
      sessionStorage.removeItem(TOKEN);
    }
  } catch {
    // As above.
  }
}

/** kind: `lost` (no response), `denied` (a token is asked for), `forbidden`, `missing` (no such route), `rejected` (the rest). */
export class ApiError extends Error {
  /** @param used the token that was sent */
  constructor(kind, message, used = token) {
    super(message);
    this.kind = kind;
    this.token = used;
  }
}

/** @param path below aitta/v1/ */
export async function ask(path, parameters = {}) {
  const address = new URL(`aitta/v1/${path}`, document.baseURI);
  for (const [key, value] of Object.entries(parameters)) {
    if (value !== '' && value !== undefined) {
      address.searchParams.set(key, value);
    }
  }
  const used = token;
  let response;
  let body;
  try {
    response = await fetch(address, {
      headers: token ? { Accept: 'application/json', Authorization: `Bearer ${token}` } : { Accept: 'application/json' },
      cache: 'no-store',
      credentials: 'same-origin',
      redirect: 'error',
      signal: AbortSignal.timeout(TIMEOUT_MILLIS),
    });
    body = await response.text();
  } catch (failure) {
    throw new ApiError('lost', failure.name === 'TimeoutError' ? 'no response within 5 s' : 'this node does not respond');
  }
  const json = parsed(body);
  if (response.ok && json !== null) {
    return json;
  }
  throw new ApiError(kindOf(response.status, json), json?.message || `HTTP ${response.status}`, used);
}

function parsed(body) {
  try {
    return JSON.parse(body);
  } catch {
    return null;
  }
}

function kindOf(status, json) {
  if (status === 401) {
    return 'denied';
  }
  if (status === 403) {
    return 'forbidden';
  }
  // A 404 from an existing route has a reason that names the missing resource.
  const unknown = status === 404 && (!json?.reason || json.reason === 'PATH_UNKNOWN');
  return unknown || status === 405 || status === 501 ? 'missing' : 'rejected';
}

/**
 * Polls one resource, one request at a time. It waits while the page is hidden or paused, and after a response
 * for at least four times as long as that took, unless the feed is `steady`.
 */
export class Feed {
  /**
   * @param request gives the path and its parameters, or null if there is nothing to ask for, which also drops the last response
   * @param steady whether the feed keeps its interval after a slow response
   */
  constructor(name, everyMillis, request, told, { steady = false } = {}) {
    Object.assign(this, { name, everyMillis, request, told, steady, data: null, error: null, at: 0, tookMillis: 0 });
    this.timer = null;
    this.running = false;
    this.again = false;
  }

  /** Polls now, or as soon as the request in flight completes. */
  async refresh() {
    if (this.running) {
      this.again = true;
      return;
    }
    clearTimeout(this.timer);
    this.running = true;
    const begun = performance.now();
    try {
      const request = this.request();
      this.data = request ? await ask(...request) : null;
      this.error = null;
      this.at = Date.now();
    } catch (failure) {
      if (!(failure instanceof ApiError)) {
        throw failure;
      }
      this.error = failure;
    } finally {
      this.running = false;
      this.tookMillis = performance.now() - begun;
      this.#next();
    }
    this.told(this);
  }

  #next() {
    if (this.again) {
      this.again = false;
      this.timer = setTimeout(() => this.refresh(), 0);
    } else if (!Feed.resting()) {
      const backoff = this.steady ? 0 : this.tookMillis * (SHARE - 1);
      const rest = LASTING.has(this.error?.kind) ? LASTING_MILLIS : Math.max(this.everyMillis, backoff);
      this.timer = setTimeout(() => (Feed.resting() ? undefined : this.refresh()), rest);
    }
  }

  static paused = false;

  static resting = () => Feed.paused || document.hidden;
}

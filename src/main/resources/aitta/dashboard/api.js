// The admin API of the node that served this page, and its polling. All requests are read-only.

const TOKEN = 'aitta-token';
const TIMEOUT_MILLIS = 5000;
/** For errors that a quick retry will not fix; each rejection is also a line in the node's audit log. */
const LASTING = new Set(['missing', 'denied', 'forbidden']);
const LASTING_MILLIS = 30_000;
/** A feed spends at most 1/SHARE of its time in requests, so a large topology is polled less often. */
const SHARE = 5;
/** A feed with a longer interval retries a failed request after this time. */
const RETRY_MILLIS = 3000;
/** Data is stale if its successor is overdue by this much, as when a feed backs off from a slow node. */
const OVERDUE_MILLIS = 10_000;
/** After a rest, all data is old. The first responses get this long, so that the page does not flash. */
const WAKING_MILLIS = 1000;

/** A secure context is a page from https or from loopback. */
export const maySendToken = isSecureContext || new URLSearchParams(location.search).has('allow-plaintext-credentials');

let token = maySendToken ? remembered(TOKEN) : '';

/** What `remember` has kept in this tab, also across a reload; empty if there is nothing. */
export function remembered(name) {
  try {
    return sessionStorage.getItem(name) ?? '';
  } catch {
    return ''; // Storage is switched off: then it lives as long as the page.
  }
}

export function remember(name, value) {
  try {
    if (value) {
      sessionStorage.setItem(name, value);
    } else {
      sessionStorage.removeItem(name);
    }
  } catch {
    // As above.
  }
}

export const hasToken = () => token !== '';

/** Whether a failure rejects the current token (or its absence), as opposed to an earlier token. */
export const denies = (failure) => failure?.kind === 'denied' && failure.token === token;

export function useToken(value) {
  token = value;
  remember(TOKEN, value);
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
  return call(address);
}

/** Like `ask`, for a read that takes its fields in the body of a POST. */
export const query = (path, fields) => call(new URL(`aitta/v1/${path}`, document.baseURI), { method: 'POST', body: JSON.stringify(fields) });

async function call(address, post) {
  const used = token;
  const headers = { Accept: 'application/json', ...(post && { 'Content-Type': 'application/json' }), ...(used && { Authorization: `Bearer ${used}` }) };
  const { response, body } = await send(address, { ...post, headers });
  const json = parsed(body);
  if (response.ok && json !== null) {
    return json;
  }
  throw new ApiError(kindOf(response.status, json), json?.message || `HTTP ${response.status}`, used);
}

/** Returns `{problem}`: why the node is not ready, in the words of its probe and its log. It is undefined if the node is ready. */
export async function askReadiness() {
  const { response, body } = await send(new URL('ready', document.baseURI));
  return { problem: response.ok ? undefined : (/^not ready: (.+)/s.exec(body.trim())?.[1] ?? `its probe responds with HTTP ${response.status}`) };
}

async function send(address, options = {}) {
  try {
    const response = await fetch(address, {
      ...options,
      cache: 'no-store',
      credentials: 'same-origin',
      redirect: 'error',
      signal: AbortSignal.timeout(TIMEOUT_MILLIS),
    });
    return { response, body: await response.text() };
  } catch (failure) {
    throw new ApiError('lost', failure.name === 'TimeoutError' ? 'no response within 5 s' : 'this node does not respond');
  }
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
 * for at least four times as long as that took. A `steady` feed does not back off. It also polls while the page is paused, but
 * then only to notice a failure.
 */
export class Feed {
  /**
   * @param request returns the promise of a response, or null if there is nothing to ask for, which also drops the last response
   * @param steady whether the feed keeps its interval after a slow response
   */
  constructor(name, everyMillis, request, told, { steady = false } = {}) {
    Object.assign(this, { name, everyMillis, request, told, steady, data: null, error: null, at: 0, tookMillis: 0 });
    this.timer = null;
    this.running = false;
    this.again = false;
  }

  /** See freshness.js. After a failure, the feed keeps its last data. */
  get freshness() {
    if (this.error) {
      return this.data ? 'stale' : 'unloaded';
    }
    if (!this.data) {
      return this.running ? 'loading' : 'current';
    }
    if (Feed.paused) {
      return 'paused';
    }
    const now = Date.now();
    return now - this.at > this.everyMillis + OVERDUE_MILLIS && now - Feed.wokeAt > WAKING_MILLIS ? 'stale' : 'current';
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
      const data = await this.request();
      if (!(this.steady && Feed.paused && this.data)) {
        this.data = data;
        this.at = Date.now();
      }
      this.error = null;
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
    } else if (!this.#isResting()) {
      const backoff = this.steady ? 0 : this.tookMillis * (SHARE - 1);
      const interval = this.error ? Math.min(this.everyMillis, RETRY_MILLIS) : this.everyMillis;
      const rest = LASTING.has(this.error?.kind) ? LASTING_MILLIS : Math.max(interval, backoff);
      this.timer = setTimeout(() => (this.#isResting() ? undefined : this.refresh()), rest);
    }
  }

  #isResting() {
    return document.hidden || (Feed.paused && !this.steady);
  }

  /** Ends a rest, if its reason is gone. */
  wake() {
    if (!this.#isResting()) {
      this.refresh();
    }
  }

  static paused = false;

  static wokeAt = 0;
}

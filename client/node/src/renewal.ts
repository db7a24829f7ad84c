import { uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CallSettings, Connection } from './connection.js';
import { AittaError, ClosedError, UnavailableError } from './errors.js';
import type { RenewAllRequest_Lock } from './generated/aitta/v1/lock.js';

/** The most by which a clock that runs during a suspension has been ahead of `performance.now()`, which does not. */
let lead = -Infinity;

/** Monotonic milliseconds, including suspensions. Only on Linux is the uptime exact enough to replace the wall clock. */
export function now(): number {
  const reference = process.platform === 'linux' ? 1000 * uptime() : Date.now();
  const monotonic = performance.now();
  lead = Math.max(lead, reference - monotonic);
  return monotonic + lead;
}

const MAX_RETRY_PAUSE_MS = 1_000;

type Attempt<Response> = (settings: CallSettings) => Promise<Response>;

/** What differs between the leases of locks and of keys. */
interface Terms {
  table: string;
  /** For RenewAll: the id of a lease of keys, or a lock. */
  name(): string | RenewAllRequest_Lock;
  /** Renews only this lease, and returns whether it is still alive. */
  renew: Attempt<boolean>;
  end: Attempt<unknown>;
  /** Makes the reason of the signal. */
  lost(why: string): AittaError;
  whyNotRenewed: string;
  whyEnded: string;
}

/** The holder's side of a lease. It is renewed after each fifth of its duration, and counts as lost after four fifths without a renewal. */
export class Renewal {
  readonly #connection: Connection;
  readonly terms: Terms;
  /** Of the duration, in milliseconds. */
  readonly fifth: number;
  readonly #lost = new AbortController();
  #countsFrom = now();
  /** Why the last renewal has failed. */
  #problem = '';
  #ended?: Promise<void>;

  constructor(connection: Connection, leaseMillis: bigint, terms: Terms) {
    this.#connection = connection;
    this.terms = terms;
    this.fifth = Number(leaseMillis) / 5;
    connection.leases.add(this);
    // The first renewal must not spend the lease on a handshake.
    connection.connect('locks');
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  get held(): boolean {
    if (now() >= this.usableUntil) this.lose(`it was not renewed in time${this.#problem}`);
    return !this.signal.aborted;
  }

  get dueAt(): number {
    return this.#countsFrom + this.fifth;
  }

  get usableUntil(): number {
    return this.#countsFrom + 4 * this.fifth;
  }

  /** Makes a call from which the lease counts, before the application has got the lease. */
  async begin<Response>(attempt: Attempt<Response>, signal?: AbortSignal): Promise<Response> {
    const { response, sent } = await this.#repeat(attempt, now() + this.#connection.timeoutMs, signal);
    this.#countsFrom = sent;
    return response;
  }

  /**
   * Starts the renewals in the background.
   *
   * @param countsFrom when the lease was last extended, if not by `begin`
   */
  keepRenewing(countsFrom = this.#countsFrom): void {
    // Only the closing of the client ends a lease that the application has not got yet.
    if (this.signal.aborted) throw new ClosedError('the client is closed', 'CLIENT_CLOSED');
    this.#countsFrom = countsFrom;
    this.#connection.renewer.schedule(this, this.dueAt);
  }

  /** Takes the outcome of a renewal. If that is unknown, the attempts go on until the lease is lost. */
  settle(outcome: boolean | Error, sent: number): void {
    this.#problem = outcome instanceof Error ? ` (${outcome.message})` : '';
    if (outcome === false) this.lose(this.terms.whyNotRenewed);
    if (!this.held) return;
    if (outcome === true) this.#countsFrom = sent;
    this.#connection.renewer.schedule(this, outcome === true ? this.dueAt : now() + Math.min(this.fifth / 10, MAX_RETRY_PAUSE_MS));
  }

  lose(why: string): void {
    this.#connection.renewer.remove(this);
    if (!this.signal.aborted) this.#lost.abort(this.terms.lost(why));
  }

  end(): Promise<void> {
    this.lose(this.terms.whyEnded);
    return (this.#ended ??= this.#sendEnd());
  }

  /** Stops the renewals, and leaves the end of the lease to others. */
  detach(): void {
    if (this.#ended) return;
    this.#ended = Promise.resolve();
    this.#connection.leases.delete(this);
    this.lose('it was detached');
  }

  async #sendEnd() {
    try {
      await this.#repeat(this.terms.end, now() + Math.min(5 * this.fifth, this.#connection.timeoutMs));
    } catch (error) {
      // The lease will expire, so the caller has nothing to do about a failure.
      if (!(error instanceof AittaError)) throw error;
    } finally {
      this.#connection.leases.delete(this);
    }
  }

  /** Attempts are short, because a frozen node must not use up the lease. */
  async #repeat<Response>(attempt: Attempt<Response>, deadline: number, signal?: AbortSignal) {
    for (;;) {
      const sent = now();
      try {
        const timeoutMs = Math.ceil(Math.min(this.fifth, deadline - sent));
        return { response: await attempt({ signal, timeoutMs, purpose: 'locks' }), sent };
      } catch (error) {
        if (!(error instanceof UnavailableError) || now() + 50 >= deadline) throw error;
      }
      await sleep(50);
    }
  }
}

import { randomBytes, randomUUID } from 'node:crypto';
import { uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Locking, type Method } from './api.js';
import * as check from './checks.js';
import type { Connection } from './connection.js';
import { AittaError, ClosedError, LockLostError, LockTimeoutError, UnavailableError } from './errors.js';
import type { Claim, RenewRequest } from './generated/aitta/v1/lock.js';
import type { CallOptions, Compare } from './types.js';

/** Begins the ids of all claims, so that the nodes can skip all waiters of a frozen process at once. */
const PROCESS = `${randomBytes(8).toString('hex')}_`;

/** The most by which a clock that runs during a suspension has been ahead of `performance.now()`, which does not. */
let lead = -Infinity;

/** Monotonic milliseconds, including suspensions. Only on Linux is the uptime exact enough to replace the wall clock. */
function now(): number {
  const reference = process.platform === 'linux' ? 1000 * uptime() : Date.now();
  const monotonic = performance.now();
  lead = Math.max(lead, reference - monotonic);
  return monotonic + lead;
}

/** The `signal` cancels only the waiting. */
export interface LockOptions extends CallOptions {
  /** For how long a crashed holder blocks the others. By default 10,000. The client renews the lease in the background. */
  leaseMs?: number;
  /** The time after which LockTimeoutError is thrown. Absent: wait for as long as it takes. While no node responds, `timeoutMs` applies instead. */
  waitMs?: number;
  /** What `Election.leader` reports. */
  holder?: string;
}

const WAIT_OPTIONS = { signal: check.signal, leaseMs: check.millis, waitMs: check.number };
const campaignOptions = check.options(WAIT_OPTIONS);

/** @internal */
export const lockOptions = check.options({ ...WAIT_OPTIONS, holder: check.text });

/** The same in all calls for one lease. */
type Names = RenewRequest & { claim: Claim };

/** A lock that is held, by the five steps in lock.proto. It keeps the process alive until it is released. */
export class Lease {
  readonly #connection: Connection;
  readonly #names: Names;
  readonly #fifth: number;
  readonly #lost = new AbortController();
  #countsFrom = now();
  #token = 0n;
  #ifHeld!: Compare;
  #released?: Promise<void>;

  /** @internal */
  static async acquire(connection: Connection, table: string, key: Buffer, options: ReturnType<typeof lockOptions>): Promise<Lease> {
    const { leaseMs = 10_000n, waitMs, holder = '', signal } = options;
    signal?.throwIfAborted();
    const deadline = now() + (waitMs ?? Infinity);
    for (;;) {
      const claim = { id: PROCESS + randomUUID(), leaseMillis: leaseMs, holder };
      const lease = new Lease(connection, { table, key, claim });
      let isAcquired = false;
      try {
        isAcquired = await lease.#acquire(deadline, signal);
        if (isAcquired) return lease;
      } finally {
        // The grant may have been on its way. A caller that has cancelled waits for this release only briefly.
        if (!isAcquired) await Promise.race([lease.#sendRelease(), sleep(1000, undefined, { ref: false })]);
      }
    }
  }

  private constructor(connection: Connection, names: Names) {
    this.#connection = connection;
    this.#names = names;
    this.#fifth = Number(names.claim.leaseMillis) / 5;
    connection.leases.add(this);
    // The first renewal must not spend the lease on a handshake.
    connection.connect('locks');
  }

  /** The fencing token, which is higher than that of every earlier holder. */
  get token(): bigint {
    return this.#token;
  }

  /** A compare for `Table.transaction`, which holds while this lease has the lock. */
  get ifHeld(): Compare {
    return this.#ifHeld;
  }

  /** Aborted with a LockLostError when the lock is lost or released, before anybody else can acquire the lock. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the lock may still be used. Unlike `signal`, this is also right just after the event loop was blocked. */
  get held(): boolean {
    if (now() >= this.#usableUntil()) this.#lose('it was not renewed in time');
    return !this.signal.aborted;
  }

  /** Releases the lock. If no node can be reached, the lease expires by itself. */
  release(): Promise<void> {
    this.#lose('it was released');
    return (this.#released ??= this.#sendRelease());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #usableUntil() {
    return this.#countsFrom + 4 * this.#fifth;
  }

  #lose(why: string) {
    this.#lost.abort(new LockLostError(`the lock '${this.#names.key}' is no longer held: ${why}`));
  }

  /** Returns false if the lock was granted, but lost before it could be used. */
  async #acquire(deadline: number, signal?: AbortSignal): Promise<boolean> {
    const endless = deadline === Infinity;
    const request = () => ({ ...this.#names, waitMillis: endless ? undefined : check.millis(Math.max(0, deadline - now()), 'waitMs') });
    let grant;
    for await (grant of this.#connection.stream(Locking.acquire, request, signal, endless)) {
      if (grant.acquired) break;
    }
    if (!grant?.acquired) throw new LockTimeoutError(`the lock '${this.#names.key}' was not granted in time`);
    if (!grant.ifHeld) throw new AittaError(`the grant of the lock '${this.#names.key}' has no compare`);
    const { key, condition: { version, value, exists = true } = {} } = grant.ifHeld;
    this.#ifHeld = version !== undefined ? { key, version } : value ? { key, value } : { key, exists };
    this.#token = grant.token;
    if (now() > this.#countsFrom + this.#fifth) {
      const { response, sent } = await this.#repeat(Locking.renew, now() + this.#connection.timeoutMs, signal);
      if (!response.held) return false;
      this.#token = response.token;
      this.#countsFrom = sent;
    }
    if (this.signal.aborted) throw new ClosedError('the client is closed', 'CLIENT_CLOSED');
    this.#keepRenewing().catch((error) => this.#lose(String(error)));
    return true;
  }

  async #keepRenewing() {
    while (this.held) {
      const pause = this.#countsFrom + this.#fifth - now();
      if (pause > 0) {
        // Timers stand still while the machine is suspended.
        await sleep(Math.min(pause, 1000), undefined, { signal: this.signal });
        continue;
      }
      const { response, sent } = await this.#repeat(Locking.renew, this.#usableUntil(), this.signal);
      if (!response.held) this.#lose('it has expired, or its key was changed');
      if (!this.held) return;
      this.#countsFrom = sent;
    }
  }

  async #sendRelease() {
    try {
      await this.#repeat(Locking.release, now() + Math.min(5 * this.#fifth, this.#connection.timeoutMs));
    } catch (error) {
      // The lease will expire, so the caller has nothing to do about a failed release.
      if (!(error instanceof AittaError)) throw error;
    } finally {
      this.#connection.leases.delete(this);
    }
  }

  /** Attempts are short, because a frozen node must not use up the lease. */
  async #repeat<Response extends object>(method: Method<RenewRequest, Response>, deadline: number, signal?: AbortSignal) {
    for (;;) {
      const sent = now();
      try {
        const timeoutMs = Math.ceil(Math.min(this.#fifth, deadline - sent));
        return { response: await this.#connection.call(method, this.#names, { signal, timeoutMs, purpose: 'locks' }), sent };
      } catch (error) {
        if (!(error instanceof UnavailableError) || now() + 50 >= deadline) throw error;
      }
      await sleep(50);
    }
  }
}

/** A lock whose holder, the leader, publishes a value such as its address. */
export class Election {
  readonly #connection: Connection;
  readonly #table: string;
  readonly #name: Buffer;

  /** @internal */
  constructor(connection: Connection, table: string, name: Buffer) {
    this.#connection = connection;
    this.#table = table;
    this.#name = name;
  }

  /** Waits until the caller is the leader. Release the lease to resign. */
  async campaign(value: string, options?: Omit<LockOptions, 'holder'>): Promise<Lease> {
    return Lease.acquire(this.#connection, this.#table, this.#name, { ...campaignOptions(options), holder: check.text(value, "the leader's value") });
  }

  /** The leader's value; null if there is no leader. A leader that has crashed is reported for a while. */
  async leader(options?: CallOptions): Promise<string | null> {
    const leaders = this.observe(options);
    const { value } = await leaders.next();
    await leaders.return();
    return value ?? null;
  }

  /** The current `leader`, and then each different one. A leader with a very short term may be left out. */
  async *observe(options?: CallOptions): AsyncGenerator<string | null, void> {
    const { signal } = check.callOptions(options);
    const request = () => ({ table: this.#table, key: this.#name });
    let leader: string | null | undefined;
    for await (const { claim } of this.#connection.stream(Locking.observe, request, signal, true)) {
      const current: string | null = claim ? claim.holder : null;
      if (current !== leader) yield (leader = current);
    }
  }
}

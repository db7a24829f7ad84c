import { randomBytes, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Locking } from './api.js';
import * as check from './checks.js';
import type { Connection } from './connection.js';
import { AittaError, LockLostError, LockTimeoutError } from './errors.js';
import type { Claim, RenewRequest } from './generated/aitta/v1/lock.js';
import { now, Renewal } from './renewal.js';
import type { CallOptions, Compare } from './types.js';

/** Begins the ids of all claims, so that the nodes can skip all waiters of a frozen process at once. */
const PROCESS = `${randomBytes(8).toString('hex')}_`;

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
  readonly #renewal: Renewal;
  #token = 0n;
  #ifHeld!: Compare;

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
        if (!isAcquired) await Promise.race([lease.release(), sleep(1000, undefined, { ref: false })]);
      }
    }
  }

  private constructor(connection: Connection, names: Names) {
    this.#connection = connection;
    this.#names = names;
    this.#renewal = new Renewal(connection, names.claim.leaseMillis, {
      table: names.table,
      name: () => names,
      renew: async (settings) => (await connection.call(Locking.renew, names, settings)).held,
      end: (settings) => connection.call(Locking.release, names, settings),
      lost: (why) => new LockLostError(`the lock '${names.key}' is no longer held: ${why}`),
      whyNotRenewed: 'it has expired, or its key was changed',
      whyEnded: 'it was released',
    });
  }

  /** @internal */
  get names(): Names {
    return this.#names;
  }

  /** The fencing token, which is higher than that of every earlier holder. */
  get token(): bigint {
    return this.#token;
  }

  /** A compare for `Table.transaction`, which holds while this lease has the lock. See also `TransactionContext.require`. */
  get ifHeld(): Compare {
    return this.#ifHeld;
  }

  /** Aborted with a LockLostError when the lock is lost or released, before anybody else can acquire the lock. */
  get signal(): AbortSignal {
    return this.#renewal.signal;
  }

  /** Whether the lock may still be used. Unlike `signal`, this is also right just after the event loop was blocked. */
  get held(): boolean {
    return this.#renewal.held;
  }

  /** Releases the lock. If no node can be reached, the lease expires by itself. */
  release(): Promise<void> {
    return this.#renewal.end();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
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
    if (now() > this.#renewal.dueAt) {
      const renewed = await this.#renewal.begin((settings) => this.#connection.call(Locking.renew, this.#names, settings), signal);
      if (!renewed.held) return false;
      this.#token = renewed.token;
    }
    this.#renewal.keepRenewing();
    return true;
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

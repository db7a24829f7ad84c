import { randomUUID } from 'node:crypto';
import { Kv } from './api.js';
import * as check from './checks.js';
import type { Connection } from './connection.js';
import { LeaseLostError, NotFoundError, RejectedError, UnavailableError } from './errors.js';
import { now, Renewal } from './renewal.js';
import type { CallOptions, Data } from './types.js';

export interface LeaseOptions extends CallOptions {
  /** A key or '{TAG}'. The lease is stored in its slot, which makes it faster for the keys of that slot. */
  beside?: Data;
  /** How a list of leases describes the holder. */
  holder?: string;
}

/** @internal */
export const leaseOptions = check.options({ signal: check.signal, beside: check.copiedBytes, holder: check.text });

/** For one attempt to take over a lease, whose duration is not known yet. */
const TAKE_OVER_ATTEMPT_MS = 2_000;

/** A lease whose keys vanish together when it ends. It keeps the process alive until it is revoked or detached. */
export class KeyLease {
  readonly #renewal: Renewal;
  #id = '';

  /** @internal */
  static async grant(connection: Connection, table: string, durationMs: number, options: ReturnType<typeof leaseOptions>): Promise<KeyLease> {
    const { signal, beside, holder } = options;
    const leaseMillis = check.millis(durationMs, 'durationMs');
    // The attempts would be too short to get the node's rejection.
    if (leaseMillis < 1000n) throw new RangeError(`durationMs must be at least 1000, not ${leaseMillis}`);
    const lease = new KeyLease(connection, table, leaseMillis);
    const send = (requestId?: string) =>
      lease.#renewal.begin((settings) => connection.call(Kv.grantLease, { table, leaseMillis, requestId, beside, holder }, settings), signal);
    try {
      const granted = await send(randomUUID()).catch((error: unknown) => {
        // A node of release 0.7.0 rejects the request id.
        if (error instanceof RejectedError && error.reason === 'BAD_FIELD') return send();
        throw error;
      });
      lease.#id = granted.lease;
      lease.#renewal.keepRenewing();
    } catch (error) {
      await lease.revoke();
      throw error;
    }
    return lease;
  }

  /** @internal */
  static async takeOver(connection: Connection, table: string, id: string, signal?: AbortSignal): Promise<KeyLease> {
    for (const backoff = connection.backoff(signal); ; ) {
      const sent = now();
      const timeoutMs = Math.ceil(Math.min(TAKE_OVER_ATTEMPT_MS, backoff.remainingMs));
      const renewed = await connection.call(Kv.keepAlive, { table, lease: id }, { signal, timeoutMs, purpose: 'locks' }).catch(async (error: unknown) => {
        if (!(error instanceof UnavailableError && (await backoff.pause()))) throw error;
      });
      if (!renewed) continue;
      if (!renewed.alive) throw new NotFoundError(`LEASE_NOT_FOUND: the lease '${id}' has ended, or never existed`, 'LEASE_NOT_FOUND');
      if (!renewed.leaseMillis) {
        throw new RejectedError("the node has not told the lease's duration; upgrade all nodes, and finalize the upgrade", 'UPGRADE_NOT_FINALIZED');
      }
      connection.lifetime.throwIfAborted();
      const lease = new KeyLease(connection, table, renewed.leaseMillis);
      lease.#id = id;
      lease.#renewal.keepRenewing(sent);
      return lease;
    }
  }

  private constructor(connection: Connection, table: string, leaseMillis: bigint) {
    this.#renewal = new Renewal(connection, leaseMillis, {
      table,
      name: () => this.#id,
      renew: async (settings) => (await connection.call(Kv.keepAlive, { table, lease: this.#id }, settings)).alive,
      end: async (settings) => this.#id && connection.call(Kv.revokeLease, { table, lease: this.#id }, settings),
      lost: (why) => new LeaseLostError(`the lease '${this.#id}' is no longer held: ${why}`),
      whyNotRenewed: 'it has expired, or another client has revoked it',
      whyEnded: 'it was revoked',
    });
  }

  /** With it, other clients of the same user can attach keys of the same table, or take the lease over. */
  get id(): string {
    return this.#id;
  }

  /** Aborted with a LeaseLostError when the lease is lost, revoked or detached, before the nodes remove its keys by themselves. */
  get signal(): AbortSignal {
    return this.#renewal.signal;
  }

  /** Whether the lease may still be relied on. Unlike `signal`, this is also right just after the event loop was blocked. */
  get held(): boolean {
    return this.#renewal.held;
  }

  /** Ends the lease, and removes its keys. If no node can be reached, the lease expires by itself. */
  revoke(): Promise<void> {
    return this.#renewal.end();
  }

  /** Stops the renewals, and returns the id. `revoke` then does nothing, and the lease expires unless somebody takes it over. */
  detach(): string {
    this.#renewal.detach();
    return this.#id;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke();
  }
}

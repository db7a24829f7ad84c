import { randomUUID } from 'node:crypto';
import { Kv } from './api.js';
import type { Connection } from './connection.js';
import { LeaseLostError, RejectedError } from './errors.js';
import { Renewal } from './renewal.js';

/** A lease whose keys vanish together when it ends. It keeps the process alive until it is revoked. */
export class KeyLease {
  readonly #renewal: Renewal;
  #id = '';

  /** @internal */
  static async grant(connection: Connection, table: string, leaseMillis: bigint, signal?: AbortSignal): Promise<KeyLease> {
    // The attempts would be too short to get the node's rejection.
    if (leaseMillis < 1000n) throw new RangeError(`durationMs must be at least 1000, not ${leaseMillis}`);
    const lease = new KeyLease(connection, table, leaseMillis);
    const send = (requestId?: string) =>
      lease.#renewal.begin((settings) => connection.call(Kv.grantLease, { table, leaseMillis, requestId }, settings), signal);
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

  private constructor(connection: Connection, table: string, leaseMillis: bigint) {
    this.#renewal = new Renewal(connection, leaseMillis, {
      renew: async (settings) => (await connection.call(Kv.keepAlive, { table, lease: this.#id }, settings)).alive,
      end: async (settings) => this.#id && connection.call(Kv.revokeLease, { table, lease: this.#id }, settings),
      lost: (why) => new LeaseLostError(`the lease '${this.#id}' is no longer held: ${why}`),
      whyNotRenewed: 'it has expired, or another client has revoked it',
      whyEnded: 'it was revoked',
    });
  }

  /** With it, other clients of the same user can attach keys of the same table. */
  get id(): string {
    return this.#id;
  }

  /** Aborted with a LeaseLostError when the lease is lost or revoked, before the nodes remove its keys by themselves. */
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

  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke();
  }
}

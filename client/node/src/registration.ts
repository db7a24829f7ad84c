import { once } from 'node:events';
import { Kv } from './api.js';
import { Backoff } from './backoff.js';
import * as check from './checks.js';
import { ClosedError } from './errors.js';
import { KeyLease, type LeaseOptions } from './lease.js';
import type { TableScope } from './scope.js';

/** The `signal` cancels only the first write. */
export type RegisterOptions = Omit<LeaseOptions, 'beside'>;

const registerOptions = check.options({ signal: check.signal, holder: check.text });

const BETWEEN_ATTEMPTS = { firstMs: 100, longestMs: 5_000 };

/** A key that is written again, under a new lease, whenever its lease is lost. It keeps the process alive until it is closed. */
export class Registration {
  readonly #scope: TableScope;
  readonly #terms: { key: Buffer; value: Buffer; durationMs: number; holder?: string };
  readonly #closing = new AbortController();
  readonly #holding = { end: () => this.close() };
  /** The one under which the key was last written. */
  #lease?: KeyLease;
  #error?: unknown;
  #background?: Promise<void>;

  /** @internal */
  static async open(scope: TableScope, key: Buffer, value: Buffer, durationMs: number, options: unknown): Promise<Registration> {
    const { signal, holder } = registerOptions(options);
    const registration = new Registration(scope, { key, value, durationMs, holder });
    const closing = registration.#closing.signal;
    try {
      await registration.#register(signal ? AbortSignal.any([signal, closing]) : closing);
    } catch (error) {
      await registration.close();
      throw error;
    }
    registration.#background = registration.#keepRegistered();
    return registration;
  }

  private constructor(scope: TableScope, terms: { key: Buffer; value: Buffer; durationMs: number; holder?: string }) {
    this.#scope = scope;
    this.#terms = terms;
    scope.connection.leases.add(this.#holding);
  }

  /** Whether the key was written under a lease that is still held. Another client's write or deletion goes unnoticed. */
  get registered(): boolean {
    return this.#lease?.held ?? false;
  }

  /** Why the last attempt to register again has failed. Undefined after a success. */
  get error(): unknown {
    return this.#error;
  }

  /** Removes the key. If no node can be reached, it vanishes when its lease expires. */
  async close(): Promise<void> {
    this.#closing.abort(new ClosedError('the client is closed', 'CLIENT_CLOSED'));
    await Promise.all([this.#lease?.revoke(), this.#background]);
    this.#scope.connection.leases.delete(this.#holding);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #register(signal: AbortSignal): Promise<void> {
    const { key, value, durationMs, holder } = this.#terms;
    const lease = await KeyLease.grant(this.#scope.connection, this.#scope.table, durationMs, { beside: key, holder, signal });
    let unused: KeyLease | undefined = lease;
    try {
      await this.#scope.write(Kv.set, key, { key, value, timeToLiveMillis: 0n, lease: lease.id }, { signal });
      signal.throwIfAborted();
      [unused, this.#lease, this.#error] = [this.#lease, lease, undefined];
    } finally {
      // The nodes may still have the former lease. It is revoked only now, so that the key does not vanish in between.
      await unused?.revoke();
    }
  }

  async #keepRegistered(): Promise<void> {
    const { signal } = this.#closing;
    const { lifetime } = this.#scope.connection;
    let backoff: Backoff | undefined;
    while (!signal.aborted && !lifetime.isClosed) {
      try {
        if (this.#lease?.held) {
          backoff = undefined;
          await once(this.#lease.signal, 'abort');
        }
        await (backoff ??= new Backoff(Infinity, lifetime, signal, BETWEEN_ATTEMPTS)).pause();
        await this.#register(signal);
      } catch (error) {
        if (!signal.aborted) this.#error = error;
      }
    }
  }
}

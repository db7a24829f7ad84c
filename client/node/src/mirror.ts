import { Kv } from './api.js';
import { Backoff } from './backoff.js';
import * as check from './checks.js';
import type { Connection } from './connection.js';
import { ClosedError, RejectedError, UnavailableError, type AittaError } from './errors.js';
import { Event_Kind } from './generated/aitta/v1/kv.js';
import { MAX_TIMER_MS } from './lifetime.js';
import { MirroredKeys } from './mirrored-keys.js';
import { textOrBytes } from './results.js';
import type { CallOptions, Data } from './types.js';

export interface MirrorOptions extends CallOptions {
  /** Absent: the whole table. */
  prefix?: Data;
}

/** A key is a Buffer only if it is not UTF-8. As in a scan, a collection and a large bitmap have an empty value. Do not modify the Buffers. */
export type MirrorState = ReadonlyMap<string | Buffer, Buffer>;

const mirrorOptions = check.options({ signal: check.signal, prefix: check.copiedBytes });

/** After these, a watch cannot continue from its token: changes are no longer kept, or the table was dropped or replaced. */
const NEEDS_LISTING = ['TOKEN_EXPIRED', 'BAD_TOKEN', 'TABLE_NOT_FOUND'];

/** A listing that takes longer than its snapshot lasts would otherwise keep the caller of `Table.mirror` waiting for ever. */
const MAX_FIRST_LISTINGS = 3;

/**
 * The keys of a prefix with their values, kept up to date in the background. A `for await` loop gets `state`, at first and after
 * each change, until the mirror is closed. A slow reader skips states.
 *
 * A rejection that no new listing overcomes, such as AccessDeniedError, ends the mirror, and all reads then throw it.
 */
export class Mirror {
  readonly #connection: Connection;
  readonly #keys = new MirroredKeys();
  /** Its reason is what reads throw after the end. */
  readonly #ended = new AbortController();
  /** The mirror's own end, or the caller's signal. */
  readonly #signal: AbortSignal;
  /** Absent if the keys have changed since it was made. */
  #state?: MirrorState;
  #error?: AittaError;
  readonly #waiters = new Set<() => void>();
  #isClosed = false;

  /** @internal */
  static async open(connection: Connection, table: string, options?: MirrorOptions): Promise<Mirror> {
    const { signal, prefix = Buffer.alloc(0) } = mirrorOptions(options);
    const mirror = new Mirror(connection, signal);
    await new Promise<void>((listed, failed) => {
      mirror.#follow({ table, prefix }, listed).catch((error) => {
        mirror.#end(error);
        failed(error);
      });
    });
    return mirror;
  }

  private constructor(connection: Connection, signal?: AbortSignal) {
    this.#connection = connection;
    this.#signal = signal ? AbortSignal.any([signal, this.#ended.signal]) : this.#ended.signal;
  }

  /** All keys, in a Map that never changes. The first use after a change copies them. */
  get state(): MirrorState {
    this.#connection.lifetime.throwIfAborted(this.#signal);
    return (this.#state ??= new Map(this.#keys.entries.values().map(({ key, value }) => [textOrBytes(key), value])));
  }

  /** Like `state.get`, without the copy. Returns null if the key is missing. */
  get(key: Data): Buffer | null {
    this.#connection.lifetime.throwIfAborted(this.#signal);
    return this.#keys.get(check.bytes(key, 'the key')) ?? null;
  }

  /**
   * Absent while the mirror follows the table. Otherwise why it does not: no node has responded for the client's `timeoutMs`, the
   * table is missing, or the keys are being listed again. The mirror keeps trying.
   */
  get error(): AittaError | undefined {
    return this.#error;
  }

  /** Returns `state` as soon as it is newer than `seen`, which is an earlier `state`, or else after `timeoutMs`. */
  async waitForChange(seen: MirrorState | undefined, timeoutMs = Infinity, options?: CallOptions): Promise<MirrorState> {
    const deadline = performance.now() + check.number(timeoutMs, 'timeoutMs');
    const { signal } = check.callOptions(options);
    signal?.throwIfAborted();
    while (this.state === seen && performance.now() < deadline) {
      await this.#connection.lifetime.until<void>(signal, (done) => {
        const stop = () => (clearTimeout(timer), void this.#waiters.delete(wake));
        const wake = () => (stop(), done());
        const timer = setTimeout(wake, Math.max(0, Math.min(deadline - performance.now(), MAX_TIMER_MS)));
        this.#waiters.add(wake);
        return stop;
      });
    }
    return this.state;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<MirrorState, void> {
    try {
      for (let state; ; ) yield (state = await this.waitForChange(state));
    } catch (error) {
      if (!this.#isClosed) throw error;
    }
  }

  /** Ends loops without an error. Later reads throw ClosedError. */
  close(): void {
    this.#isClosed = true;
    this.#end(new ClosedError('the mirror is closed'));
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Ends only with an error. Calls `listed` whenever there is a complete state. */
  async #follow(watched: { table: string; prefix: Buffer }, listed: () => void): Promise<never> {
    const keys = this.#keys;
    const request = () => ({ ...watched, list: true, token: keys.resume() });
    let backoff: Backoff | undefined;
    let isOpen = false;
    for (let attempts = 1; ; attempts++) {
      try {
        for await (const response of this.#connection.stream(Kv.watch, request, this.#signal, true)) {
          if (response.events.some(({ kind }) => !(kind in Event_Kind))) {
            throw new RejectedError('the client does not know the kind of an event; upgrade the client', 'BAD_TOKEN');
          }
          if (keys.receive(response)) this.#publish();
          if (keys.isListing) continue;
          this.#error = backoff = undefined;
          isOpen = true;
          listed();
        }
      } catch (error) {
        const needsListing = error instanceof RejectedError && NEEDS_LISTING.includes(error.reason);
        if (!needsListing && !(error instanceof UnavailableError)) throw error;
        if (!isOpen && !(needsListing && keys.token && attempts < MAX_FIRST_LISTINGS)) throw error;
        this.#error = error;
        if (needsListing) this.#listAgain(error.reason);
      }
      await (backoff ??= new Backoff(Infinity, this.#connection.lifetime, this.#signal)).pause();
    }
  }

  #listAgain(reason: string): void {
    const keys = this.#keys;
    // With a token, the table may only have been replaced. Its keys then stay until those of the new one are listed.
    if (reason === 'TABLE_NOT_FOUND' && !keys.token && keys.entries.size > 0) {
      keys.entries.clear();
      this.#publish();
    }
    keys.listAgain();
  }

  #publish(): void {
    this.#state = undefined;
    this.#waiters.forEach((wake) => wake());
  }

  #end(reason: unknown): void {
    this.#ended.abort(reason);
    this.#publish();
  }
}

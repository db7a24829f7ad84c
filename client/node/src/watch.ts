import { Kv } from './api.js';
import * as check from './checks.js';
import type { Connection } from './connection.js';
import { ClosedError } from './errors.js';
import { Event_Kind, ValueType, type Event, type WatchResponse } from './generated/aitta/v1/kv.js';
import { MAX_TIMER_MS } from './lifetime.js';
import { enumName } from './results.js';
import { slotOf } from './routes.js';
import type { CallOptions, Data } from './types.js';

export interface WatchOptions extends CallOptions {
  key?: Data;
  prefix?: Data;
  /** The token of an earlier watch, to continue after it. Absent: begin now. */
  token?: Uint8Array;
  /** Unless there is a token, begin with a 'listed' event for each key, and one 'end_of_listing'. Exactly the changes after that listing follow. */
  list?: boolean;
}

/** A change. Event in kv.proto describes the kinds and the fields. */
export interface WatchEvent {
  kind: 'set' | 'delete' | 'expired' | 'expiry_changed' | 'range_deleted' | 'fields_changed' | 'patched' | 'listed' | 'end_of_listing';
  key: Buffer;
  value: Buffer;
  version: bigint;
  /** The Unix epoch in a listing. */
  timestamp: Date;
  /** The next event belongs to the same transaction, script or command, in the same partition. */
  continues: boolean;
  /** For 'delete': the key has gone with its lease, which was revoked or has run out. */
  leaseEnded: boolean;
  /** If the table has the option `previousValues`: the string that the change has replaced or removed. Its `value` is null if it was too large. */
  previous?: { value: Buffer | null; version: bigint };
  /** For 'listed': as in an `Entry`. */
  type?: string;
  /** At most the last Date, in the year 275760. */
  expiresAt?: Date;
  /** For 'range_deleted'. The range begins at `key`. Use `affects` to tell whether a key was removed. */
  range?: { to: Buffer; firstSlot: number; lastSlot: number };
  /** For 'fields_changed'. A removed element has no value. With `hasMoreFields`, a change above 3 MiB continues in the next event. */
  collection?: { type: string; command: string; fields: { name: Buffer; value?: Buffer }[]; hasMoreFields: boolean };
  /** For 'patched'. */
  patch?: { length: number; parts: { offset: number; data: Buffer }[] };
}

/**
 * Whether the event is about the key, or removes a range with it. Each partition reports a range deletion for its own slots, so
 * comparing the key with the range's bounds is not enough.
 */
export function affects(event: WatchEvent, key: Data): boolean {
  const bytes = check.bytes(key, 'the key');
  return event.range ? isInDeletedRange(bytes, event.key, event.range) : event.key.equals(bytes);
}

/** @internal */
export function isInDeletedRange(key: Buffer, from: Buffer, { to, firstSlot, lastSlot }: NonNullable<WatchEvent['range']>): boolean {
  if (key.compare(from) < 0 || (to.length > 0 && key.compare(to) >= 0)) return false;
  const slot = slotOf(key);
  return firstSlot <= slot && slot <= lastSlot;
}

/** @internal */
export const WATCHED = { signal: check.signal, key: check.copiedBytes, prefix: check.copiedBytes };

/** @internal */
export const watchOptions = check.options({ ...WATCHED, token: check.opaque, list: check.boolean });

/** The range of a Date ends here. */
const MAX_DATE_MS = 8.64e15;

/**
 * Changes, for one reader: calls of `poll`, or a `for await` loop, whose end closes the watch. It resumes after a lost node, and
 * has each change once, in order per key.
 */
export class Watch {
  readonly #connection: Connection;
  readonly #responses: AsyncGenerator<WatchResponse, void>;
  readonly #duplicates = new Duplicates();
  readonly #cancel = new AbortController();
  readonly #stopListening: () => void;
  #token: Buffer;
  /** The last response's events that were not returned yet, the next one last. */
  #unread: Event[] = [];
  /** The last response's token. It becomes the watch's when the reader returns for more, and so has handled those events. */
  #nextToken?: Buffer;
  /** Fills `#unread`. It outlasts a poll that times out or is cancelled. */
  #reading?: Promise<void>;
  /** The polls that wait for `#reading`. Unlike a race with that promise, one that ends leaves nothing behind. */
  readonly #waiters = new Set<() => void>();
  #isClosed = false;

  /** @internal */
  static async open(connection: Connection, table: string, checked: ReturnType<typeof watchOptions>): Promise<Watch> {
    if (checked.key !== undefined && checked.prefix !== undefined) throw new TypeError('watch either a key or a prefix');
    checked.signal?.throwIfAborted();
    const watch = new Watch(connection, table, checked);
    try {
      // The first response has no events.
      await watch.#readResponse();
      watch.#advance();
    } catch (error) {
      watch.close();
      throw error;
    }
    return watch;
  }

  private constructor(connection: Connection, table: string, { key, prefix, token, list, signal }: ReturnType<typeof watchOptions>) {
    this.#connection = connection;
    this.#token = token ?? Buffer.alloc(0);
    const what = key === undefined ? { prefix: prefix ?? Buffer.alloc(0) } : { key };
    const resume = () => {
      this.#duplicates.beginStream();
      return { table, ...what, list, token: this.#token };
    };
    this.#responses = connection.stream(Kv.watch, resume, this.#cancel.signal, true);
    const abort = () => this.#end(signal?.reason);
    signal?.addEventListener('abort', abort);
    this.#stopListening = () => signal?.removeEventListener('abort', abort);
  }

  /** The position after the changes that the reader has handled. A new watch that begins there may repeat a few of them. */
  get token(): Uint8Array {
    return this.#token;
  }

  /**
   * The next change, or null if there is none within `timeoutMs`, which may be Infinity. After a timeout, and after this call's
   * `signal` has cancelled it, the watch stays open and has lost nothing.
   */
  async poll(timeoutMs: number, options?: CallOptions): Promise<WatchEvent | null> {
    const deadline = performance.now() + check.number(timeoutMs, 'timeoutMs');
    const { signal } = check.callOptions(options);
    for (let isFirst = true; ; isFirst = false) {
      signal?.throwIfAborted();
      this.#connection.lifetime.throwIfAborted(this.#cancel.signal);
      const event = this.#unread.pop();
      if (event) return watchEvent(event);
      const remainingMs = deadline - performance.now();
      if (remainingMs <= 0 && !isFirst) return null;
      this.#reading ??= this.#readEvents();
      await this.#connection.lifetime.until<void>(signal, (done) => this.#wait(remainingMs, done));
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void> {
    try {
      for (let event; (event = await this.poll(Infinity)); ) yield event;
    } catch (error) {
      if (!this.#isClosed) throw error;
    } finally {
      this.close();
    }
  }

  /** Ends the loop without an error, and a `poll` with ClosedError. */
  close(): void {
    this.#isClosed = true;
    this.#end(new ClosedError('the watch is closed'));
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Every later poll throws the first reason. */
  #end(reason: unknown): void {
    this.#stopListening();
    this.#cancel.abort(reason);
    void this.#responses.return();
  }

  /** Calls `done` when `#reading` ends or the time is over. Returns a function that stops waiting. */
  #wait(ms: number, done: () => void): () => void {
    const stop = () => {
      clearTimeout(timer);
      this.#waiters.delete(wake);
    };
    const wake = () => (stop(), done());
    const timer = ms === Infinity ? undefined : setTimeout(wake, Math.max(0, Math.min(ms, MAX_TIMER_MS)));
    this.#waiters.add(wake);
    return stop;
  }

  /** Reads until there are events, or the watch ends. */
  async #readEvents(): Promise<void> {
    try {
      do this.#advance();
      while (!(await this.#readResponse()));
    } catch (error) {
      this.#end(error);
    }
    this.#reading = undefined;
    this.#waiters.forEach((wake) => wake());
  }

  /** Returns whether the response has new events. */
  async #readResponse(): Promise<boolean> {
    const { value: response } = await this.#responses.next();
    if (!response) throw new ClosedError('the watch is closed');
    this.#unread = response.events.filter((event) => this.#duplicates.admit(event)).reverse();
    if (response.token.length > 0) this.#nextToken = response.token;
    return this.#unread.length > 0;
  }

  #advance(): void {
    this.#token = this.#nextToken ?? this.#token;
  }
}

/**
 * @internal Recognizes the events that a resumed watch sends again. A partition's events come in the order of their log index.
 * One log entry can have many events, even for one key, and a stream can break between them. So the events of each partition's
 * last entry are counted by key.
 */
export class Duplicates {
  readonly #last = new Map<number, { index: bigint; delivered: Map<string, number>; received: Map<string, number> }>();

  beginStream() {
    this.#last.forEach(({ received }) => received.clear());
  }

  /** Records the event, and returns whether it is new. */
  admit(event: Event): boolean {
    // Such an event has no position, and is never sent again, because each response of a listing has a token.
    if (event.kind === Event_Kind.LISTED || event.kind === Event_Kind.END_OF_LISTING) return true;
    const { index } = event;
    let last = this.#last.get(event.partition);
    if (!last || index > last.index) this.#last.set(event.partition, (last = { index, delivered: new Map(), received: new Map() }));
    if (index < last.index) return false;
    const key = event.key.toString('latin1');
    const count = (last.received.get(key) ?? 0) + 1;
    last.received.set(key, count);
    if (count <= (last.delivered.get(key) ?? 0)) return false;
    last.delivered.set(key, count);
    return true;
  }
}

function watchEvent(event: Event): WatchEvent {
  const kind = enumName(Event_Kind, event.kind) as WatchEvent['kind'];
  const { key, value, to, firstSlot, lastSlot, command, fields, hasMoreFields, previous, continues, leaseEnded } = event;
  const result: WatchEvent = { kind, key, value, version: event.version, timestamp: new Date(Number(event.timestampMillis)), continues, leaseEnded };
  if (previous) result.previous = { value: previous.isOmitted ? null : previous.value, version: previous.version };
  if (kind === 'listed') result.type = enumName(ValueType, event.type);
  if (event.expiresAtMillis !== undefined) result.expiresAt = new Date(Math.min(Number(event.expiresAtMillis), MAX_DATE_MS));
  if (kind === 'range_deleted') result.range = { to, firstSlot, lastSlot };
  if (kind === 'fields_changed') result.collection = { type: enumName(ValueType, event.type), command, fields, hasMoreFields };
  if (kind === 'patched') {
    result.patch = { length: Number(event.length), parts: event.patches.map(({ offset, data }) => ({ offset: Number(offset), data })) };
  }
  return result;
}

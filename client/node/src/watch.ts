import type { Connection } from './connection.js';
import { bytes, enumName, type Message } from './messages.js';
import type { CallOptions, Data } from './types.js';

export interface WatchOptions extends CallOptions {
  key?: Data;
  prefix?: Data;
  /** The token of an earlier watch, to continue after it. Absent: begin now. */
  token?: Uint8Array;
}

/** A change. Event in kv.proto describes the kinds and the fields. */
export interface WatchEvent {
  kind: 'set' | 'delete' | 'expired' | 'expiry_changed' | 'range_deleted' | 'fields_changed' | 'patched';
  key: Buffer;
  value: Buffer;
  version: bigint;
  timestamp: Date;
  expiresAt?: Date;
  /** For 'range_deleted'. The range begins at `key`. */
  range?: { to: Buffer; firstSlot: number; lastSlot: number };
  /** For 'fields_changed'. A removed element has no value. With `hasMoreFields`, a change above 3 MiB continues in the next event. */
  collection?: { type: string; command: string; fields: { name: Buffer; value?: Buffer }[]; hasMoreFields: boolean };
  /** For 'patched'. */
  patch?: { length: number; parts: { offset: number; data: Buffer }[] };
}

/** Changes, for one `for await` loop, whose end closes the watch. It resumes after a lost node, and has each change once, in order per key. */
export class Watch {
  #token: Uint8Array;
  readonly #responses: AsyncGenerator<Message, void>;
  readonly #duplicates = new Duplicates();
  readonly #cancel = new AbortController();
  #isClosed = false;
  #stopListening = () => {};

  /** @internal */
  static async open(connection: Connection, table: string, options: WatchOptions): Promise<Watch> {
    if (options.key !== undefined && options.prefix !== undefined) throw new TypeError('watch either a key or a prefix');
    options.signal?.throwIfAborted();
    const watch = new Watch(connection, table, options);
    try {
      // The first response has no events.
      watch.#advance((await watch.#responses.next()).value);
    } catch (error) {
      watch.close();
      throw error;
    }
    return watch;
  }

  private constructor(connection: Connection, table: string, { key, prefix, token, signal }: WatchOptions) {
    this.#token = token ?? Buffer.alloc(0);
    const what = key === undefined ? { prefix: bytes(prefix ?? '') } : { key: bytes(key) };
    const resume = () => {
      this.#duplicates.beginStream();
      return { table, ...what, token: this.#token };
    };
    this.#responses = connection.stream('Watch', resume, this.#cancel.signal, true);
    const abort = () => this.#cancel.abort(signal?.reason);
    signal?.addEventListener('abort', abort);
    this.#stopListening = () => signal?.removeEventListener('abort', abort);
  }

  /** The position after the changes that the loop has handled. A new watch that begins there may repeat a few of them. */
  get token(): Uint8Array {
    return this.#token;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void> {
    try {
      for await (const response of this.#responses) {
        for (const event of response.events) {
          this.#cancel.signal.throwIfAborted();
          if (this.#duplicates.admit(event)) yield watchEvent(event);
        }
        this.#advance(response);
      }
    } catch (error) {
      if (!this.#isClosed) throw error;
    } finally {
      this.close();
    }
  }

  /** Ends the loop without an error. */
  close(): void {
    this.#isClosed = true;
    this.#stopListening();
    this.#cancel.abort();
    void this.#responses.return();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #advance({ token }: Message) {
    if (token.length > 0) this.#token = token;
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
  admit(event: Message): boolean {
    const index = BigInt(event.index);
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

function watchEvent(event: Message): WatchEvent {
  const kind = enumName(event.kind, 'KIND_') as WatchEvent['kind'];
  const { key, value, to, firstSlot, lastSlot, command, fields, hasMoreFields } = event;
  const result: WatchEvent = { kind, key, value, version: BigInt(event.version), timestamp: new Date(Number(event.timestampMillis)) };
  if (event.expiresAtMillis) result.expiresAt = new Date(Number(event.expiresAtMillis));
  if (kind === 'range_deleted') result.range = { to, firstSlot, lastSlot };
  if (kind === 'fields_changed') result.collection = { type: enumName(event.type, 'VALUE_TYPE_'), command, fields, hasMoreFields };
  if (kind === 'patched') {
    result.patch = { length: Number(event.length), parts: event.patches.map(({ offset, data }: Message) => ({ offset: Number(offset), data })) };
  }
  return result;
}

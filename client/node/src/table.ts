import { randomUUID } from 'node:crypto';
import type { Connection } from './connection.js';
import { OutcomeUnknownError, RedisError, RejectedError, UnavailableError, type BatchError } from './errors.js';
import { Election, Lease, type LockOptions } from './lock.js';
import { batchResults, bytes, condition, enumName, int64, millis, operation, redisReply, value, type Message } from './messages.js';
import type { CallOptions, Condition, Data, Entry, RedisReply, ScanOptions, Transaction, TransactionResult, TtlOption, Value, WriteOptions } from './types.js';
import { Watch, type WatchOptions } from './watch.js';

/** The keys of a table. Each write is applied once, however often gRPC retries it. Concurrent calls have no order. */
export class Table {
  readonly name: string;
  readonly #connection: Connection;
  readonly #reading: Message;

  /** @internal */
  constructor(connection: Connection, name: string, reading: Message) {
    this.name = name;
    this.#connection = connection;
    this.#reading = reading;
  }

  #read(method: string, request: Message, { signal }: CallOptions) {
    return this.#connection.call(method, { table: this.name, ...this.#reading, ...request }, signal);
  }

  #write(method: string, request: Message, { signal, requestId }: WriteOptions) {
    const header = { requestId: requestId || randomUUID() };
    return this.#connection.call(method, { table: this.name, header, ...request }, signal).catch((error) => {
      // The application repeats a write, whose earlier call may have been applied.
      if (!requestId || !(error instanceof RejectedError) || 'final' in error.metadata) throw error;
      throw Object.assign(new OutcomeUnknownError(error.message, error.reason, error.metadata), { requestId });
    });
  }

  /** Returns null if the key is missing. */
  async get(key: Data, options: CallOptions = {}): Promise<Value | null> {
    const response = await this.#read('Get', { key: bytes(key) }, options);
    return response.found ? value(response) : null;
  }

  async exists(key: Data, options: CallOptions = {}): Promise<boolean> {
    return (await this.#read('Exists', { key: bytes(key) }, options)).found;
  }

  /** Returns whether the condition held, and the key's version. */
  async set(key: Data, value: Data, options: WriteOptions & TtlOption & { onlyIf?: Condition } = {}): Promise<{ applied: boolean; version: bigint }> {
    const request = { key: bytes(key), value: bytes(value), timeToLiveMillis: millis(options.ttlMs), condition: condition(options.onlyIf) };
    const { applied, version } = await this.#write('Set', request, options);
    return { applied, version: BigInt(version) };
  }

  /** Returns whether a key was removed. */
  async delete(key: Data, options: WriteOptions & { onlyIf?: Condition } = {}): Promise<boolean> {
    const { applied, existed } = await this.#write('Delete', { key: bytes(key), condition: condition(options.onlyIf) }, options);
    return applied && existed;
  }

  /** Returns the new number. A missing key counts as 0. */
  async increment(key: Data, amount: number | bigint = 1, options: WriteOptions = {}): Promise<bigint> {
    return BigInt((await this.#write('Increment', { key: bytes(key), amount: int64(amount) }, options)).value);
  }

  /** Returns the new length in bytes. */
  async append(key: Data, value: Data, options: WriteOptions = {}): Promise<number> {
    return Number((await this.#write('Append', { key: bytes(key), value: bytes(value) }, options)).length);
  }

  /** Sets a positive time to live. Returns whether the key exists. */
  async expire(key: Data, ttlMs: number, options: WriteOptions = {}): Promise<boolean> {
    return (await this.#write('Expire', { key: bytes(key), timeToLiveMillis: millis(ttlMs) }, options)).existed;
  }

  /** Removes the time to live. Returns whether the key exists. */
  async persist(key: Data, options: WriteOptions = {}): Promise<boolean> {
    return (await this.#write('Persist', { key: bytes(key) }, options)).existed;
  }

  /** Like `get` for each key, in one call. Throws BatchError if some keys fail. */
  async multiGet(keys: Data[], options: CallOptions = {}): Promise<(Value | null)[]> {
    const pauseAfter = this.#connection.backoff(options.signal);
    for (;;) {
      const { reads } = await this.#read('MultiGet', { keys: keys.map(bytes) }, options);
      try {
        return batchResults(reads, (read) => (read.found ? value(read) : null));
      } catch (batch) {
        // The call has succeeded, so gRPC does not retry it for the keys of an unavailable partition.
        await pauseAfter((batch as BatchError).results.find((result) => result instanceof UnavailableError) ?? batch);
      }
    }
  }

  /** Returns the new versions. The batch is not atomic, and throws BatchError if some keys fail. */
  async multiSet(entries: Iterable<readonly [Data, Data]>, options: WriteOptions & TtlOption = {}): Promise<bigint[]> {
    const timeToLiveMillis = millis(options.ttlMs);
    const pairs = Symbol.iterator in entries ? [...entries] : undefined;
    if (!pairs?.every(Array.isArray)) throw new TypeError('give a Map, or an array of [key, value] pairs');
    const request = { entries: pairs.map(([key, value]) => ({ key: bytes(key), value: bytes(value), timeToLiveMillis })) };
    return batchResults((await this.#write('MultiSet', request, options)).writes, (write) => BigInt(write.version));
  }

  /** Returns whether each key existed. The batch is not atomic, and throws BatchError if some keys fail. */
  async multiDelete(keys: Data[], options: WriteOptions = {}): Promise<boolean[]> {
    return batchResults((await this.#write('MultiDelete', { keys: keys.map(bytes) }, options)).deletes, (each) => each.existed);
  }

  /** Atomically runs `then` if all compares hold, and else `otherwise`. */
  async transaction({ when = [], then = [], otherwise = [] }: Transaction, options: WriteOptions = {}): Promise<TransactionResult> {
    const request = {
      compares: when.map((compare) => ({ key: bytes(compare.key), condition: condition(compare) })),
      thenOperations: then.map(operation),
      elseOperations: otherwise.map(operation),
    };
    const { succeeded, results } = await this.#write('Transaction', request, options);
    const result = (each: Message) => ({ ...value(each), existed: each.existed, number: BigInt(each.number), length: Number(each.length) });
    return { succeeded, results: results.map(result) };
  }

  /** Runs a Redis command. An error reply throws RedisError. */
  async execute(command: (Data | number | bigint)[], options: WriteOptions = {}): Promise<RedisReply> {
    const words = command.map((word) => bytes(typeof word === 'number' || typeof word === 'bigint' ? String(word) : word));
    const reply = redisReply((await this.#write('Execute', { arguments: words, ...this.#reading }, options)).reply);
    if (reply instanceof RedisError) throw reply;
    return reply;
  }

  /** A key that exists throughout the scan is returned once, also if a node is lost. */
  async *scan(options: ScanOptions = {}): AsyncGenerator<Entry, void> {
    const { prefix = '', tag = '', start = '', end = '', ordered, keysOnly } = options;
    const range = { prefix: bytes(prefix), tag: bytes(tag), start: bytes(start), end: bytes(end) };
    let { limit } = options;
    let cursor;
    while (limit === undefined || limit > 0) {
      const page: Message = await this.#read('ScanPage', { range, ordered, keysOnly, relaxed: true, limit, cursor }, options);
      for (const entry of page.entries) yield { key: entry.key, type: enumName(entry.type, 'VALUE_TYPE_'), ...value(entry) };
      if (page.cursor.length === 0) return;
      cursor = page.cursor;
      if (limit !== undefined) limit -= page.entries.length;
    }
  }

  /** Watches a key, a prefix or else the whole table. Every write after the promise has resolved appears in the watch. */
  watch(options: WatchOptions = {}): Promise<Watch> {
    return Watch.open(this.#connection, this.name, options);
  }

  /** Waits for a lock. Locks are granted in the order of arrival, and are not reentrant. */
  lock(name: Data, options: LockOptions = {}): Promise<Lease> {
    return Lease.acquire(this.#connection, this.name, name, options);
  }

  election(name: Data): Election {
    return new Election(this.#connection, this.name, name);
  }
}

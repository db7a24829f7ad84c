import { Kv } from './api.js';
import * as check from './checks.js';
import { RedisError } from './errors.js';
import { KeyError_Kind, type PreviousValue } from './generated/aitta/v1/kv.js';
import { Election, Lease, lockOptions, type LockOptions } from './lock.js';
import * as requests from './requests.js';
import * as results from './results.js';
import type { TableScope } from './scope.js';
import type {
  CallOptions, Data, DeleteOptions, DeleteResult, Entry, KeyCount, KeyRange, RedisReply, ScanOptions, ScanPage, ScanPageOptions,
  SetOptions, SetResult, Transaction, TransactionResult, TtlOption, Value, WriteOptions,
} from './types.js';
import { Watch, type WatchOptions } from './watch.js';

/** The keys of a table. Each write is applied once, however often the client retries it. Concurrent calls have no order. */
export class Table {
  readonly name: string;
  readonly #scope: TableScope;

  /** @internal */
  constructor(scope: TableScope) {
    this.name = scope.table;
    this.#scope = scope;
  }

  /** Returns null if the key is missing. */
  async get(key: Data, options?: CallOptions): Promise<Value | null> {
    const request = { key: check.bytes(key, 'the key') };
    const response = await this.#scope.read(Kv.get, request.key, request, check.callOptions(options));
    return response.found ? results.value(response) : null;
  }

  async exists(key: Data, options?: CallOptions): Promise<boolean> {
    const request = { key: check.bytes(key, 'the key') };
    return (await this.#scope.read(Kv.exists, request.key, request, check.callOptions(options))).found;
  }

  /** Like `get`, without the value, and for a key of any type. */
  async timeToLive(key: Data, options?: CallOptions): Promise<Omit<Value, 'value'> | null> {
    const request = { key: check.bytes(key, 'the key') };
    const { found, version, remainingMillis } = await this.#scope.read(Kv.timeToLive, request.key, request, check.callOptions(options));
    return found ? { version, ...results.ttl(remainingMillis) } : null;
  }

  async set(key: Data, value: Data, options?: SetOptions): Promise<SetResult> {
    const checked = requests.setOptions(options);
    const { ttlMs: timeToLiveMillis, onlyIf: condition, returnPrevious } = checked;
    const request = { key: check.bytes(key, 'the key'), value: check.bytes(value, 'the value'), timeToLiveMillis, condition, returnPrevious };
    const { applied, version, previous } = await this.#scope.write(Kv.set, request.key, request, checked);
    return returnPrevious ? { applied, version, previous: previousValue(previous) } : { applied, version };
  }

  /** With `returnPrevious`, returns the whole result. */
  delete(key: Data, options: DeleteOptions & { returnPrevious: true }): Promise<DeleteResult>;
  /** Returns whether a key was removed. */
  delete(key: Data, options?: DeleteOptions & { returnPrevious?: false }): Promise<boolean>;
  delete(key: Data, options?: DeleteOptions): Promise<boolean | DeleteResult>;
  async delete(key: Data, options?: DeleteOptions): Promise<boolean | DeleteResult> {
    const checked = requests.deleteOptions(options);
    const request = { key: check.bytes(key, 'the key'), condition: checked.onlyIf, returnPrevious: checked.returnPrevious };
    const { applied, existed, version, previous } = await this.#scope.write(Kv.delete, request.key, request, checked);
    return request.returnPrevious ? { applied, existed, version, previous: previousValue(previous) } : applied && existed;
  }

  /** Returns the new number. A missing key counts as 0. */
  async increment(key: Data, amount: number | bigint = 1, options?: WriteOptions): Promise<bigint> {
    const request = { key: check.bytes(key, 'the key'), amount: check.int64(amount, 'the amount') };
    return (await this.#scope.write(Kv.increment, request.key, request, requests.writeOptions(options))).value;
  }

  /** Returns the new length in bytes. */
  async append(key: Data, value: Data, options?: WriteOptions): Promise<number> {
    const request = { key: check.bytes(key, 'the key'), value: check.bytes(value, 'the value') };
    return Number((await this.#scope.write(Kv.append, request.key, request, requests.writeOptions(options))).length);
  }

  /** Sets fields of a hash, and returns the key's version. `ttlMs` applies only if this creates the hash. */
  async setFields(key: Data, fields: Iterable<readonly [Data, Data]>, options?: WriteOptions & TtlOption): Promise<bigint> {
    const checked = requests.ttlOptions(options);
    const named = requests.pairs(fields, 'the fields').map(([name, value]) => ({ name, value }));
    const request = { key: check.bytes(key, 'the key'), fields: named, timeToLiveMillis: checked.ttlMs };
    return (await this.#scope.write(Kv.setFields, request.key, request, checked)).version;
  }

  /** Sets a positive time to live. Returns whether the key exists. */
  async expire(key: Data, ttlMs: number, options?: WriteOptions): Promise<boolean> {
    const request = { key: check.bytes(key, 'the key'), timeToLiveMillis: check.millis(ttlMs, 'ttlMs') };
    return (await this.#scope.write(Kv.expire, request.key, request, requests.writeOptions(options))).existed;
  }

  /** Removes the time to live. Returns whether the key exists. */
  async persist(key: Data, options?: WriteOptions): Promise<boolean> {
    const request = { key: check.bytes(key, 'the key') };
    return (await this.#scope.write(Kv.persist, request.key, request, requests.writeOptions(options))).existed;
  }

  /** Like `get` for each key, in one call. Throws BatchError if some keys fail. */
  async multiGet(keys: Data[], options?: CallOptions): Promise<(Value | null)[]> {
    const checked = check.callOptions(options);
    const request = { keys: requests.keys(keys, 'the keys') };
    const backoff = this.#scope.connection.backoff(checked.signal);
    for (;;) {
      const { reads } = await this.#scope.read(Kv.multiGet, request.keys[0], request, checked);
      // The call succeeds although the partitions of some keys are unavailable.
      const unavailable = reads.find(({ error }) => error?.kind === KeyError_Kind.UNAVAILABLE)?.error;
      if (!unavailable) return results.batch(reads, (read) => (read.found ? results.value(read) : null));
      if (!(await backoff.pause())) throw results.keyError(unavailable);
    }
  }

  /** Returns the new versions. The batch is not atomic, and throws BatchError if some keys fail. */
  async multiSet(entries: Iterable<readonly [Data, Data]>, options?: WriteOptions & TtlOption): Promise<bigint[]> {
    const checked = requests.ttlOptions(options);
    const request = { entries: requests.pairs(entries, 'the entries').map(([key, value]) => ({ key, value, timeToLiveMillis: checked.ttlMs })) };
    const { writes, attempts } = await this.#scope.writeBatch(Kv.multiSet, request.entries[0]?.key, request, checked);
    return results.batch(writes, (write) => write.version, attempts);
  }

  /** Returns whether each key existed. The batch is not atomic, and throws BatchError if some keys fail. */
  async multiDelete(keys: Data[], options?: WriteOptions): Promise<boolean[]> {
    const request = { keys: requests.keys(keys, 'the keys') };
    const { deletes, attempts } = await this.#scope.writeBatch(Kv.multiDelete, request.keys[0], request, requests.writeOptions(options));
    return results.batch(deletes, (each) => each.existed, attempts);
  }

  /** Atomically runs `then` if all compares hold, and else `otherwise`. */
  async transaction(transaction: Transaction, options?: WriteOptions): Promise<TransactionResult> {
    const request = requests.transaction(transaction, 'the transaction');
    const firstKey = request.compares?.[0]?.key ?? Object.values(request.thenOperations?.[0] ?? {})[0]?.key;
    const response = await this.#scope.write(Kv.transaction, firstKey, request, requests.writeOptions(options));
    const steps = response.results.map((each) => ({ ...results.value(each), existed: each.existed, number: each.number, length: Number(each.length) }));
    return { succeeded: response.succeeded, version: response.version, results: steps };
  }

  /** Runs a Redis command. An error reply throws RedisError. */
  async execute(command: (Data | number | bigint)[], options?: WriteOptions): Promise<RedisReply> {
    const words = requests.command(command, 'the command');
    const firstKey = words[/^(eval|fcall)/i.test(String(words[0])) ? 3 : 1];
    const response = await this.#scope.write(Kv.execute, firstKey, { arguments: words }, requests.writeOptions(options), true);
    const reply = response.reply ? results.redisReply(response.reply) : null;
    if (reply instanceof RedisError) throw reply;
    return reply;
  }

  /** Reads a range, or else the whole table. Each partition is read from one snapshot, except in an ordered scan of several. */
  async *scan(options?: ScanOptions): AsyncGenerator<Entry, void> {
    check.oneArgument(arguments.length);
    const { limit, pageSize, ...checked } = requests.scanOptions(options);
    let remaining = limit;
    let cursor: Buffer | undefined;
    while (remaining !== 0n) {
      const isLastPage = remaining !== undefined && (pageSize === undefined || remaining < pageSize);
      const page = await this.#page({ ...checked, limit: isLastPage ? remaining : pageSize, cursor });
      yield* page.entries;
      if (!page.cursor) return;
      cursor = page.cursor;
      if (remaining !== undefined) remaining -= BigInt(page.entries.length);
    }
  }

  /** Reads one page of a scan, with at most `limit` entries. Any client can continue with its cursor. */
  async scanPage(options?: ScanPageOptions): Promise<ScanPage> {
    check.oneArgument(arguments.length);
    return this.#page(requests.pageOptions(options));
  }

  async #page({ prefix, tag, start, end, signal, ...request }: ReturnType<typeof requests.pageOptions>): Promise<ScanPage> {
    const { entries, cursor } = await this.#scope.read(Kv.scanPage, undefined, { range: { prefix, tag, start, end }, ...request }, { signal });
    return { entries: entries.map(results.entry), ...(cursor.length > 0 && { cursor }) };
  }

  /** Estimates the number and the size of the keys of a range, or else of the whole table. */
  async count(options?: KeyRange & CallOptions): Promise<KeyCount> {
    check.oneArgument(arguments.length);
    const { signal, ...range } = requests.countOptions(options);
    const { keys, bytes, exact } = await this.#scope.read(Kv.count, undefined, { range }, { signal });
    return { keys: Number(keys), bytes: Number(bytes), exact };
  }

  /** Removes all keys of a range, which must not be the whole table. This is not atomic: see DeleteRange in kv.proto. */
  async deleteRange(options: KeyRange & WriteOptions): Promise<void> {
    check.oneArgument(arguments.length);
    const { signal, requestId, ...range } = requests.deleteRangeOptions(options);
    await this.#scope.write(Kv.deleteRange, undefined, { range }, { signal, requestId });
  }

  /** Removes all keys of the table. This is atomic within each partition. */
  async flush(options?: WriteOptions): Promise<void> {
    await this.#scope.write(Kv.flush, undefined, {}, requests.writeOptions(options));
  }

  /** Watches a key, a prefix or else the whole table. Every write after the promise has resolved appears in the watch. */
  async watch(options?: WatchOptions): Promise<Watch> {
    check.oneArgument(arguments.length);
    return Watch.open(this.#scope.connection, this.name, options);
  }

  /** Waits for a lock. Locks are granted in the order of arrival, and are not reentrant. */
  async lock(name: Data, options?: LockOptions): Promise<Lease> {
    return Lease.acquire(this.#scope.connection, this.name, check.copiedBytes(name, "the lock's name"), lockOptions(options));
  }

  election(name: Data): Election {
    if (arguments.length > 1) throw new TypeError('election takes only a name; give the options to campaign');
    return new Election(this.#scope.connection, this.name, check.copiedBytes(name, "the election's name"));
  }
}

function previousValue(previous: PreviousValue | undefined): Value | null {
  return previous ? results.value(previous) : null;
}

import { Kv } from './api.js';
import * as check from './checks.js';
import { RedisError } from './errors.js';
import type { PreviousValue } from './generated/aitta/v1/kv.js';
import { KeyLease, leaseOptions, type LeaseOptions } from './lease.js';
import { Election, Lease, lockOptions, type LockOptions } from './lock.js';
import { Mirror, type MirrorOptions } from './mirror.js';
import { Reader } from './reader.js';
import { Registration, type RegisterOptions } from './registration.js';
import * as requests from './requests.js';
import * as results from './results.js';
import { keyOfTransaction } from './routes.js';
import type { TableScope } from './scope.js';
import { Snapshot, type SnapshotOptions } from './snapshot.js';
import { TransactionContext, type TransactOptions } from './transaction.js';
import type {
  CallOptions, Data, DeleteOptions, DeleteResult, KeyRange, LeaseOption, RedisReply, SetOptions, SetResult, Transaction,
  TransactionResult, TtlOption, Value, WriteOptions,
} from './types.js';
import { Watch, watchOptions, type WatchOptions } from './watch.js';

/** The keys of a table. Each write is applied once, however often the client retries it. Concurrent calls have no order. */
export class Table extends Reader {
  readonly #scope: TableScope;

  /** @internal */
  constructor(scope: TableScope) {
    super(scope);
    this.#scope = scope;
  }

  async set(key: Data, value: Data, options?: SetOptions): Promise<SetResult> {
    const checked = requests.setOptions(options);
    const { ttlMs: timeToLiveMillis, lease, keepLease, onlyIf: condition, returnPrevious } = checked;
    const request = { key: check.bytes(key, 'the key'), value: check.bytes(value, 'the value'), timeToLiveMillis, lease, keepLease, condition, returnPrevious };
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

  /** Returns the new versions. The batch is not atomic, and throws BatchError if some keys fail. */
  async multiSet(entries: Iterable<readonly [Data, Data]>, options?: WriteOptions & TtlOption & LeaseOption): Promise<bigint[]> {
    const { ttlMs: timeToLiveMillis, lease, ...checked } = requests.multiSetOptions(options);
    const request = { entries: requests.pairs(entries, 'the entries').map(([key, value]) => ({ key, value, timeToLiveMillis, lease })) };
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
    const response = await this.#scope.write(Kv.transaction, keyOfTransaction(request), request, requests.writeOptions(options));
    return { succeeded: response.succeeded, version: response.version, results: response.results.map(results.operation) };
  }

  /**
   * Runs the function as a strictly serializable transaction, and returns its result.
   *
   * The function reads and writes through its argument. If something that it has read changes before the commit, it runs again,
   * so it should have no other effects. An error aborts the transaction, and is thrown only if the reads that led to it are still
   * valid. The writes are applied at most once, also if OutcomeUnknownError is thrown.
   */
  async transact<T>(body: (transaction: TransactionContext) => T | Promise<T>, options?: TransactOptions): Promise<T> {
    return TransactionContext.run(this.#scope, body, options);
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

  /** Takes one state of the table, with every acknowledged write, and all or nothing of each transaction. Close it at the end. */
  async snapshot(options?: SnapshotOptions): Promise<Snapshot> {
    check.oneArgument(arguments.length);
    return Snapshot.take(this.#scope, options);
  }

  /**
   * The snapshot that has this `Snapshot.token`. Closing it closes it for everybody. This sends nothing: if the snapshot is gone,
   * the first read is rejected with SNAPSHOT_EXPIRED.
   */
  openSnapshot(token: string): Snapshot {
    if (arguments.length > 1) throw new TypeError('openSnapshot takes only a token');
    return Snapshot.open(this.#scope, token);
  }

  /** Watches a key, a prefix or else the whole table. Every write after the promise has resolved appears in the watch. */
  async watch(options?: WatchOptions): Promise<Watch> {
    check.oneArgument(arguments.length);
    return Watch.open(this.#scope.connection, this.name, watchOptions(options));
  }

  /**
   * Keeps the keys of a prefix and their values in memory, and up to date. Resolves when they are listed. Close it at the end.
   *
   * The mirror never has a part of a listing, or a part of what a transaction has changed in one partition. So if the prefix has
   * a whole hash tag, it has all or nothing of each transaction. While no node responds, it keeps its last state. While the table
   * does not exist, it is empty.
   */
  async mirror(options?: MirrorOptions): Promise<Mirror> {
    check.oneArgument(arguments.length);
    return Mirror.open(this.#scope.connection, this.name, options);
  }

  /**
   * Takes a lease, and keeps it alive until it is revoked. The keys that are written with it vanish together when it ends.
   *
   * @param durationMs for how long the keys outlive a crashed holder: 1,000 to 86,400,000
   */
  async lease(durationMs = 10_000, options?: LeaseOptions): Promise<KeyLease> {
    return KeyLease.grant(this.#scope.connection, this.name, durationMs, leaseOptions(options));
  }

  /** Returns the id of a lease that nothing renews, unless somebody takes it over. See `lease`. */
  async grantLease(durationMs = 10_000, options?: LeaseOptions): Promise<string> {
    return (await this.lease(durationMs, options)).detach();
  }

  /** Like `lease`, for the id of an existing lease of the same user. Throws NotFoundError if that has ended. */
  async takeOverLease(id: string, options?: CallOptions): Promise<KeyLease> {
    return KeyLease.takeOver(this.#scope.connection, this.name, requests.leaseId(id, "the lease's id"), check.callOptions(options).signal);
  }

  /** Ends the lease with this id, which must be of the same user, and removes its keys. It may have ended already. */
  async revokeLease(id: string, options?: CallOptions): Promise<void> {
    const request = { table: this.name, lease: requests.leaseId(id, "the lease's id") };
    await this.#scope.connection.call(Kv.revokeLease, request, { ...check.callOptions(options), purpose: 'locks' });
  }

  /**
   * Keeps a key in the table until the registration is closed. Resolves when the key is written under a lease. See `lease`.
   *
   * Whenever the lease is lost, the client takes a new one and writes the key again, with up to 5 s between its attempts.
   */
  async register(key: Data, value: Data, durationMs = 10_000, options?: RegisterOptions): Promise<Registration> {
    return Registration.open(this.#scope, check.copiedBytes(key, 'the key'), check.copiedBytes(value, 'the value'), durationMs, options);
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

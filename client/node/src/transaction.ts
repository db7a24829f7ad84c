// Transactions as functions: optimistic concurrency control, for which the nodes keep no state.
import { Kv } from './api.js';
import { Backoff } from './backoff.js';
import * as check from './checks.js';
import { BatchError, ClosedError, ConflictError, LockLostError, OutcomeUnknownError, RejectedError, UnavailableError } from './errors.js';
import { ReadConsistency, type Compare, type DeepPartial, type ScanResponse } from './generated/aitta/v1/kv.js';
import { Lease } from './lock.js';
import { Reader } from './reader.js';
import * as requests from './requests.js';
import * as results from './results.js';
import { keyOfRange, keyOfTransaction } from './routes.js';
import type { TableScope } from './scope.js';
import type { CallOptions, Data, Entry, KeepLeaseOption, KeyRange, LeaseOption, OrderedReadOptions, TtlOption, Value } from './types.js';
import { incremented, mapKey, WriteBuffer } from './write-buffer.js';

export interface TransactOptions extends CallOptions {
  /** The time after which a conflict throws ConflictError. By default the client's `timeoutMs`. */
  timeoutMs?: number;
}

const transactOptions = check.options({ signal: check.signal, timeoutMs: check.millis });

const AFTER_CONFLICTS = { firstMs: 4, longestMs: 250 };

/** A whole page becomes a condition, so the first page of a scan without a limit is small. Each further page is larger. */
const FIRST_PAGE = 32;
const PAGE_GROWTH = 4;
const LARGEST_PAGE = 100_000;

/** A transaction without operations changes nothing, so it is repeated and fails like a read. */
const VALIDATION = { ...Kv.transaction, isIdempotent: true };

type ScanArguments = Omit<ReturnType<typeof requests.bufferedScanOptions>, 'limit'>;

/**
 * One run of the function of `Table.transact`. After that run, each method throws ClosedError.
 *
 * Reads are strong, and become conditions of the commit. They see the function's earlier writes, which have the version 0. Writes
 * are only buffered, so they return no promise. In a run that will not commit, reads of different keys may contradict each other.
 */
export class TransactionContext {
  readonly #scope: TableScope;
  readonly #reader: Reader;
  readonly #options: CallOptions;
  readonly #writes = new WriteBuffer();
  readonly #values = new Map<string, Value | null>();
  /** For each key that was read, and each version that it had. */
  readonly #versions = new Map<string, DeepPartial<Compare>>();
  readonly #pages: DeepPartial<Compare>[] = [];
  readonly #locks: Lease[] = [];
  #hasEnded = false;

  /** @internal */
  static async run<T>(table: TableScope, body: (transaction: TransactionContext) => T | Promise<T>, options: unknown): Promise<T> {
    if (typeof body !== 'function') throw check.wrongType(body, 'the transaction', 'a function');
    const { connection } = table;
    const { signal, timeoutMs = connection.timeoutMs } = transactOptions(options);
    const scope = table.withReading({ consistency: ReadConsistency.STRONG });
    const backoff = new Backoff(Number(timeoutMs), connection.lifetime, signal, AFTER_CONFLICTS);
    for (let attempts = 1; ; attempts++) {
      connection.lifetime.throwIfAborted(signal);
      const transaction = new TransactionContext(scope, signal);
      const committed = await transaction.#attempt(body);
      if (committed) return committed.result;
      await transaction.#checkLocks();
      if (!(await backoff.pause())) {
        throw new ConflictError(
          `the transaction was not committed in ${timeoutMs} ms: in each of ${attempts} attempts, another write has changed what it had read. ` +
            'Read fewer or less contended keys, or raise timeoutMs',
          'TRANSACTION_CONFLICT',
        );
      }
    }
  }

  private constructor(scope: TableScope, signal?: AbortSignal) {
    this.#scope = scope;
    this.#reader = new Reader(scope);
    this.#options = { signal };
  }

  /** As `Table.get`. A key is fetched only once, so it has the same value each time. */
  async get(key: Data): Promise<Value | null> {
    this.#checkCall(arguments.length);
    const wanted = check.copiedBytes(key, 'the key');
    const found = await this.#read(wanted, this.#writes);
    this.#writes.noteRead(wanted, found);
    return found;
  }

  /** Like `get` for each key, in one call. */
  async multiGet(keys: Data[]): Promise<(Value | null)[]> {
    this.#checkCall(arguments.length);
    const wanted = requests.keys(keys, 'the keys');
    const unknown = wanted.filter((key) => !this.#values.has(mapKey(key)) && !this.#writes.covers(key));
    try {
      if (unknown.length > 0) (await this.#reader.multiGet(unknown, this.#options)).forEach((found, i) => this.#record(unknown[i], found));
    } catch (error) {
      // If a key has failed, `get` throws its error below.
      if (!(error instanceof BatchError)) throw error;
    }
    return Promise.all(wanted.map((key) => this.get(key)));
  }

  /**
   * The keys of a range in order, with the writes that were made before this call. Pages are fetched as the iteration needs them,
   * and only those are conditions. Give a `limit` if you know one.
   */
  scan(options?: KeyRange & OrderedReadOptions): AsyncGenerator<Entry, void> {
    this.#checkCall(arguments.length);
    const { limit, ...scan } = requests.bufferedScanOptions(options);
    return this.#merge(scan, this.#writes.within(scan), Number(limit ?? Infinity), Number(limit ?? FIRST_PAGE));
  }

  /** The exact number of keys in a range. It fetches the keys, and the whole range becomes a condition. */
  async count(range?: KeyRange): Promise<number> {
    this.#checkCall(arguments.length);
    const checked = requests.keyRange(range, 'the range');
    const entries = this.#merge({ ...checked, keysOnly: true }, this.#writes.within(checked), Infinity, LARGEST_PAGE);
    let count = 0;
    while (!(await entries.next()).done) count++;
    return count;
  }

  /** A key that the function has read with a lease keeps it, unless the options have a `lease`, or `keepLease: false`. */
  set(key: Data, value: Data, options?: TtlOption & LeaseOption & KeepLeaseOption): void {
    this.#checkCall();
    const written = check.copiedBytes(key, 'the key');
    const { ttlMs: timeToLiveMillis, lease, keepLease = !lease && this.#writes.keepsLease(written) } = requests.bufferedSetOptions(options);
    this.#writes.write({ key: written, set: { value: check.copiedBytes(value, 'the value'), timeToLiveMillis, lease, keepLease } });
  }

  /** Adds to a number at the commit. A missing key counts as 0. This causes no conflict, unless the function also reads the key. */
  increment(key: Data, amount: number | bigint = 1): void {
    this.#checkCall();
    if (arguments.length > 2) throw new TypeError('in a transaction, increment takes no options');
    this.#writes.increment(check.copiedBytes(key, 'the key'), check.int64(amount, 'the amount'));
  }

  /** Commits only while this lock of the same table is held. Otherwise `transact` throws LockLostError. */
  require(lock: Lease): void {
    this.#checkCall(arguments.length);
    if (!(lock instanceof Lease)) throw check.wrongType(lock, 'the lock', 'a Lease from table.lock or election.campaign');
    const { table } = lock.names;
    if (table !== this.#scope.table) throw new RangeError(`the lock is in the table '${table}', but the transaction is in '${this.#scope.table}'`);
    this.#locks.push(lock);
  }

  delete(key: Data): void {
    this.#checkCall(arguments.length);
    this.#writes.write({ key: check.copiedBytes(key, 'the key') });
  }

  /** Removes the keys that the range has at the commit. The range must not be the whole table. */
  deleteRange(range: KeyRange): void {
    this.#checkCall(arguments.length);
    this.#writes.deleteRange(requests.deletedRange(range, 'the range'));
  }

  /** @param argumentCount of a method that takes one argument */
  #checkCall(argumentCount = 0): void {
    if (this.#hasEnded) throw new ClosedError("the transaction's function has ended; await all reads and scans inside it, and return plain values");
    if (argumentCount > 1) throw new TypeError("in a transaction, this method takes one argument, and none of the table's options for a call");
  }

  async #read(key: Buffer, writes: WriteBuffer): Promise<Value | null> {
    const [amount, isCovered] = [writes.incrementOf(key), writes.covers(key)];
    if (!isCovered && !this.#values.has(mapKey(key))) await this.#fetch(key);
    const found = copyOf(isCovered ? writes.entry(key) : this.#values.get(mapKey(key)));
    return amount === undefined ? found : incremented(found, amount);
  }

  async #fetch(key: Buffer): Promise<void> {
    try {
      this.#record(key, await this.#reader.get(key, this.#options));
    } catch (error) {
      if (!(error instanceof RejectedError && error.reason === 'WRONG_TYPE')) throw error;
      // The function may act on this error, so it needs a condition too: a version from before the read that fails.
      const { found, version } = await this.#scope.read(Kv.exists, key, { key }, this.#options);
      this.#require(key, version);
      this.#record(key, found ? await this.#reader.get(key, this.#options) : null);
    }
  }

  #record(key: Buffer, found: Value | null): void {
    this.#checkCall();
    // Of concurrent reads of a key, the first counts.
    if (this.#values.has(mapKey(key))) return;
    this.#values.set(mapKey(key), found);
    this.#require(key, found?.version ?? 0n);
  }

  #require(key: Buffer, version: bigint): void {
    this.#versions.set(`${version} ${mapKey(key)}`, { key, condition: { version } });
  }

  async *#merge({ reverse = false, keysOnly, ...range }: ScanArguments, writes: WriteBuffer, remaining: number, pageSize: number): AsyncGenerator<Entry, void> {
    // In this copy of the buffer, each increment becomes a set of its result.
    for (const key of writes.incrementedKeys) {
      this.#checkCall();
      const { value, ttlMs = 0, lease } = (await this.#read(key, writes))!;
      writes.write({ key, set: { value, timeToLiveMillis: BigInt(ttlMs), lease } });
    }
    // Both have their next entry last.
    const own = reverse ? writes.entries(keysOnly) : writes.entries(keysOnly).reverse();
    let stored: Entry[] = [];
    let cursor: Buffer | undefined;
    while (remaining > 0) {
      this.#checkCall();
      if (stored.length === 0 && cursor?.length !== 0) {
        pageSize = Math.min(pageSize, LARGEST_PAGE);
        // Deleted keys take places in the pages, so only without them is the number of needed keys known.
        const endsAtLimit = remaining <= pageSize && !writes.hasDeletions;
        const request = { range, reverse, keysOnly, cursor, endsAtLimit, limit: BigInt(endsAtLimit ? remaining : pageSize), withCondition: true };
        const page: ScanResponse = await this.#scope.read(Kv.scanPage, keyOfRange(range), request, this.#options);
        // A missing condition must not get lost. The node rejects an empty compare.
        this.#pages.push(page.unchanged ?? {});
        stored = page.entries.filter(({ key }) => !writes.covers(key)).map(results.entry).reverse();
        cursor = page.cursor;
        pageSize *= PAGE_GROWTH;
        continue;
      }
      const [nextOwn, nextStored] = [own.at(-1), stored.at(-1)];
      const next = !nextStored || (nextOwn && nextOwn.key.compare(nextStored.key) < 0 !== reverse) ? own.pop() : stored.pop();
      if (!next) return;
      remaining--;
      this.#writes.noteRead(next.key, next);
      yield next;
    }
  }

  /** Returns nothing after a conflict. */
  async #attempt<T>(body: (transaction: TransactionContext) => T | Promise<T>): Promise<{ result: T } | undefined> {
    let result: T;
    try {
      result = await Promise.try(body, this).finally(() => (this.#hasEnded = true));
    } catch (error) {
      // These two do not follow from what was read.
      if (error instanceof UnavailableError || error instanceof ClosedError || (await this.#validate())) throw error;
      return undefined;
    }
    return (await this.#commit()) ? { result } : undefined;
  }

  #compares(): DeepPartial<Compare>[] {
    return [...this.#versions.values(), ...this.#pages, ...this.#locks.map(ifHeld)];
  }

  /** Whether all reads are still valid. One strong read of one key is atomic by itself. */
  async #validate(): Promise<boolean> {
    if (this.#versions.size <= 1 && this.#pages.length === 0 && this.#locks.length === 0) return true;
    return this.#hold(this.#compares());
  }

  async #hold(compares: DeepPartial<Compare>[]): Promise<boolean> {
    return (await this.#scope.read(VALIDATION, keyOfTransaction({ compares }), { compares }, this.#options)).succeeded;
  }

  /** A lost lock looks like a conflict, but another run would not help. */
  async #checkLocks(): Promise<void> {
    for (const lock of this.#locks) {
      if (!(await this.#hold([ifHeld(lock)]))) throw new LockLostError(`the transaction was not committed, because the lock '${lock.names.key}' is no longer held`);
    }
  }

  async #commit(): Promise<boolean> {
    const request = { compares: this.#compares(), thenOperations: this.#writes.operations() };
    if (request.thenOperations.length === 0) return this.#validate();
    try {
      return (await this.#scope.write(Kv.transaction, keyOfTransaction(request), request, this.#options)).succeeded;
    } catch (error) {
      // The commit was repeated with this id until the timeout, and the application does not have the request.
      if (error instanceof OutcomeUnknownError) error.requestId = '';
      throw error;
    }
  }
}

function ifHeld(lock: Lease): DeepPartial<Compare> {
  return requests.compare(lock.ifHeld, 'ifHeld');
}

/** The function may change the Buffer of a result, and the next read must not show that. */
function copyOf(found?: Value | null): Value | null {
  if (!found) return null;
  return { value: Buffer.from(found.value), version: found.version, ...(found.ttlMs !== undefined && { ttlMs: found.ttlMs }), ...results.lease(found.lease) };
}

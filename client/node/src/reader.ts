import { Kv } from './api.js';
import * as check from './checks.js';
import { KeyError_Kind } from './generated/aitta/v1/kv.js';
import * as requests from './requests.js';
import * as results from './results.js';
import { keyOfRange } from './routes.js';
import type { TableScope } from './scope.js';
import type { CallOptions, CountOptions, Data, Entry, KeyCount, ScanOptions, ScanPage, ScanPageOptions, Value } from './types.js';

/** The reads that tables and snapshots share. */
export class Reader {
  /** The table's name. */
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
    const { found, version, remainingMillis, lease } = await this.#scope.read(Kv.timeToLive, request.key, request, check.callOptions(options));
    return found ? { version, ...results.ttl(remainingMillis), ...results.lease(lease) } : null;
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

  /**
   * Reads a range, or else the whole table. Outside a `Snapshot`, each partition is read as of its own point in time, and an
   * ordered scan of several partitions reads each page from a newer state.
   */
  async *scan(options?: ScanOptions): AsyncGenerator<Entry, void> {
    check.oneArgument(arguments.length);
    const { limit, pageSize, ...checked } = requests.scanOptions(options);
    let remaining = limit;
    let cursor: Buffer | undefined;
    while (remaining !== 0n) {
      const isLastPage = remaining !== undefined && (pageSize === undefined || remaining <= pageSize);
      const page = await this.#page({ ...checked, limit: isLastPage ? remaining : pageSize, cursor }, isLastPage);
      yield* page.entries;
      if (!page.cursor) return;
      cursor = page.cursor;
      if (remaining !== undefined) remaining -= BigInt(page.entries.length);
    }
  }

  /** Reads one page of a scan, with at most `limit` entries. Any client can continue with its cursor. */
  async scanPage(options?: ScanPageOptions): Promise<ScanPage> {
    check.oneArgument(arguments.length);
    return this.#page(requests.pageOptions(options), false);
  }

  async #page({ prefix, tag, start, end, signal, ...rest }: ReturnType<typeof requests.pageOptions>, endsAtLimit: boolean): Promise<ScanPage> {
    const range = { prefix, tag, start, end };
    const { entries, cursor, unchanged } = await this.#scope.read(Kv.scanPage, keyOfRange(range), { range, endsAtLimit, ...rest }, { signal });
    return {
      entries: entries.map(results.entry),
      ...(cursor.length > 0 && { cursor }),
      ...(rest.withCondition && { unchanged: results.rangeCompare(unchanged) }),
    };
  }

  /** The number and the size of the keys of a range, or else of the whole table. Both are estimates, unless the result says otherwise. */
  async count(options?: CountOptions): Promise<KeyCount> {
    check.oneArgument(arguments.length);
    const { signal, exact, ...range } = requests.countOptions(options);
    const counted = await this.#scope.read(Kv.count, keyOfRange(range), { range, exact }, { signal });
    return { keys: Number(counted.keys), bytes: Number(counted.bytes), exact: counted.exact };
  }
}

import type { RedisError } from './errors.js';
import type { KeyLease } from './lease.js';

/** A key or a value. Strings are sent as UTF-8. */
export type Data = string | Uint8Array;

export interface CallOptions {
  /** Cancels the call. A write may have happened anyway. */
  signal?: AbortSignal;
}

export interface WriteOptions extends CallOptions {
  /** Only to repeat a write after an OutcomeUnknownError. By default each write has a random id. */
  requestId?: string;
}

export interface TtlOption {
  /** The time to live. Absent: the table's default. 0: the key never expires. */
  ttlMs?: number;
}

export interface LeaseOption {
  /** A lease of the same table, or its id. The key is removed when that lease ends. */
  lease?: KeyLease | string;
}

export interface KeepLeaseOption {
  /**
   * In place of `lease`: the key keeps the lease that it has. Otherwise a write without `lease` detaches the key from its lease.
   * In `transact`, this is true by default for a key that the function has read with a lease.
   */
  keepLease?: boolean;
}

export interface DeleteOptions extends WriteOptions {
  onlyIf?: Condition;
  /** Whether the result has the key's `previous` value, also if the condition did not hold. */
  returnPrevious?: boolean;
}

export interface SetOptions extends DeleteOptions, TtlOption, LeaseOption, KeepLeaseOption {}

export interface SetResult {
  /** Whether the condition held. */
  applied: boolean;
  /** The key's version. 0 if it has no value. */
  version: bigint;
  /** Only with `returnPrevious`. Null if the key was missing. */
  previous?: Value | null;
}

export interface DeleteResult extends Required<SetResult> {
  existed: boolean;
}

/**
 * 'lease' reads are 'strong' reads without the majority's confirmation, and can be stale if the primary's clocks stand still.
 * 'session' reads see all that this client has written or read before. See docs/concepts/consistency.md.
 */
export type Consistency = 'strong' | 'lease' | 'session' | 'eventual';

export interface Value {
  value: Buffer;
  /** Grows with every write of the key. */
  version: bigint;
  /** The remaining time to live. Absent if the key has none. */
  ttlMs?: number;
  /** The id of the lease with which the key will vanish. Absent if it has none, and in the `previous` value of a write. */
  lease?: string;
}

export interface Entry extends Value {
  key: Buffer;
  /** A ValueType of kv.proto, such as 'string' or 'sorted_set'. The value of a collection is empty. */
  type: string;
  /**
   * The number of elements of a collection. For a string it is 0, unless a bit command or SETRANGE has made the string too large
   * for a scan: `value` is then empty, and this is the length. Read such a string with GETRANGE.
   */
  fields: number;
}

/** A key must match all of `prefix`, `tag`, `start` (inclusive) and `end` (exclusive). */
export interface KeyRange {
  prefix?: Data;
  tag?: Data;
  start?: Data;
  end?: Data;
}

export interface OrderedReadOptions {
  /** In descending order. Implies `ordered`. */
  reverse?: boolean;
  keysOnly?: boolean;
  limit?: number;
}

interface RangeReadOptions extends KeyRange, OrderedReadOptions, CallOptions {
  ordered?: boolean;
  /**
   * Continues in a newer snapshot if the scan's own is lost: after 30 s without a request for a page, or with its node. Keys that
   * exist throughout are still returned once. Without this option, the scan is rejected with SCAN_EXPIRED.
   */
  relaxed?: boolean;
}

export interface ScanOptions extends RangeReadOptions {
  /** The most entries that one request reads. */
  pageSize?: number;
}

export interface ScanPageOptions extends RangeReadOptions {
  /** The cursor of the previous page, which had the same range and order. */
  cursor?: Uint8Array;
  /** Whether the page has `unchanged`. Implies `ordered`, and must be the same for all pages. */
  withCondition?: boolean;
}

export interface ScanPage {
  /** May be empty although more pages follow. */
  entries: Entry[];
  /** Absent in the last page. */
  cursor?: Buffer;
  /** For `withCondition`: a compare for `Table.transaction`, which holds while the part of the range that this page covers is unchanged. */
  unchanged?: RangeCompare;
}

export interface CountOptions extends KeyRange, CallOptions {
  /** Counts the keys one by one, for which the client's timeout must leave time. */
  exact?: boolean;
}

export interface KeyCount {
  keys: number;
  /** Of keys and values, before compression. */
  bytes: number;
  /** False: the numbers are estimates. */
  exact: boolean;
}

export type Condition = { exists: boolean } | { version: bigint } | { value: Data };

export type Compare = { key: Data } & Condition;

/** A `digest` comes from `ScanPage.unchanged`. */
export type RangeCompare = { range: KeyRange } & ({ empty: boolean } | { digest: Uint8Array });

export type Operation =
  | { get: Data }
  | ({ set: Data; value: Data } & TtlOption & LeaseOption & KeepLeaseOption)
  | { delete: Data }
  | { append: Data; value: Data }
  | { increment: Data; amount?: number | bigint }
  | { expire: Data; ttlMs: number }
  | { persist: Data }
  | ({ scan: KeyRange } & OrderedReadOptions)
  | { count: KeyRange }
  | { deleteRange: KeyRange };

export interface Transaction {
  when?: (Compare | RangeCompare)[];
  then?: Operation[];
  otherwise?: Operation[];
}

export interface TransactionResult {
  /** Whether all compares held. */
  succeeded: boolean;
  /** The version of all keys that were written. 0 if there are none. */
  version: bigint;
  /** For each executed operation. */
  results: OperationResult[];
}

/** `value` is that of a get, `number` of an increment, `length` of an append, `count` of a count, and `entries` of a scan. */
export interface OperationResult extends Value {
  existed: boolean;
  number: bigint;
  length: number;
  count: number;
  entries: Entry[];
  /** For a scan: the range has keys beyond the limit. */
  hasMore: boolean;
}

/**
 * The types of RESP3. An integer is a bigint only if a number cannot hold it. A status, and a map's key, is a string if it is
 * valid UTF-8, and otherwise a Buffer.
 */
export type RedisReply = null | boolean | number | bigint | string | Buffer | RedisError | RedisReply[] | Map<RedisReply, RedisReply>;

import type { RedisError } from './errors.js';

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

export interface Value {
  value: Buffer;
  /** Grows with every write of the key. */
  version: bigint;
  /** The remaining time to live. Absent if the key never expires. */
  ttlMs?: number;
}

export interface Entry extends Value {
  key: Buffer;
  /** A ValueType of kv.proto, such as 'string' or 'sorted_set'. The value of a collection is empty. */
  type: string;
}

/** A key must match all of `prefix`, `tag`, `start` (inclusive) and `end` (exclusive). */
export interface ScanOptions extends CallOptions {
  prefix?: Data;
  tag?: Data;
  start?: Data;
  end?: Data;
  ordered?: boolean;
  keysOnly?: boolean;
  limit?: number;
}

export type Condition = { exists: boolean } | { version: bigint } | { value: Data };

export type Compare = { key: Data } & Condition;

export type Operation =
  | { get: Data }
  | ({ set: Data; value: Data } & TtlOption)
  | { delete: Data }
  | { append: Data; value: Data }
  | { increment: Data; amount?: number | bigint }
  | { expire: Data; ttlMs: number }
  | { persist: Data };

export interface Transaction {
  when?: Compare[];
  then?: Operation[];
  otherwise?: Operation[];
}

export interface TransactionResult {
  /** Whether all compares held. */
  succeeded: boolean;
  /** For each executed operation. `value` is that of a get, `number` of an increment, and `length` of an append. */
  results: (Value & { existed: boolean; number: bigint; length: number })[];
}

/** The types of RESP3. An integer is a bigint only if a number cannot hold it. A map's keys are decoded as UTF-8. */
export type RedisReply = null | boolean | number | bigint | string | Buffer | RedisError | RedisReply[] | Map<string, RedisReply>;

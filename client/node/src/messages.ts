// Converts between the package's types and the messages of kv.proto, in which proto-loader has 64-bit integers as strings.
import { BatchError, OutcomeUnknownError, RedisError, RejectedError, UnavailableError } from './errors.js';
import type { Condition, Data, Operation, RedisReply, Value } from './types.js';

/** The .proto files are loaded at run time, so messages have no static types. */
export type Message = any;

/** Throws for any other type, which the encoder would silently send as an empty or a wrong value. */
export function bytes(data: Data): Uint8Array {
  if (data instanceof Uint8Array) return data;
  if (typeof data === 'string') return Buffer.from(data);
  throw new TypeError(`a key or value must be a string or a Uint8Array, not ${Object.prototype.toString.call(data).slice(8, -1)}`);
}

/** Rounds up, because a time to live of 0 means that the key never expires. */
export function millis(ms: number | undefined): number | undefined {
  if (ms !== undefined && !(ms >= 0 && Number.isFinite(ms))) throw new RangeError(`${ms} is not a number of milliseconds`);
  return ms && Math.ceil(ms);
}

/** Throws for a fraction or an overflow, which the encoder would change silently. */
export function int64(number: number | bigint): string {
  const exact = BigInt(number);
  if (BigInt.asIntN(64, exact) !== exact) throw new RangeError(`${number} does not fit into 64 bits`);
  return String(exact);
}

/** 'VALUE_TYPE_SORTED_SET' becomes 'sorted_set'. A constant from a later release stays a number, as text. */
export const enumName = (constant: string | number, prefix: string) => String(constant).replace(prefix, '').toLowerCase();

export function value({ value, version, remainingMillis }: Message): Value {
  return { value, version: BigInt(version), ...(remainingMillis && { ttlMs: Number(remainingMillis) }) };
}

export function condition(given: Condition | undefined): Message {
  if (!given) return undefined;
  if ('version' in given) return { version: String(given.version) };
  return 'value' in given ? { value: bytes(given.value) } : { exists: given.exists };
}

export function operation(op: Operation): Message {
  if ('get' in op) return { get: { key: bytes(op.get) } };
  if ('set' in op) return { set: { key: bytes(op.set), value: bytes(op.value), timeToLiveMillis: millis(op.ttlMs) } };
  if ('delete' in op) return { delete: { key: bytes(op.delete) } };
  if ('append' in op) return { append: { key: bytes(op.append), value: bytes(op.value) } };
  if ('increment' in op) return { increment: { key: bytes(op.increment), amount: int64(op.amount ?? 1) } };
  if ('expire' in op) return { expire: { key: bytes(op.expire), timeToLiveMillis: millis(op.ttlMs) } };
  if ('persist' in op) return { persist: { key: bytes(op.persist) } };
  throw new TypeError(`an operation with the properties ${Object.keys(op)} is unknown`);
}

/** The result of each item of a batch. Throws a BatchError if an item has an error. */
export function batchResults<T>(items: Message[], result: (item: Message) => T): T[] {
  const failed = items.filter((item) => item.error);
  if (failed.length === 0) return items.map(result);
  const first = keyError(failed[0].error);
  const batch = new BatchError(`${failed.length} of ${items.length} keys have failed, the first with ${first.message}`, first.reason);
  batch.results = items.map((item) => (item.error ? keyError(item.error) : result(item)));
  throw batch;
}

function keyError({ kind, reason, message, metadata }: Message) {
  const Kind = kind === 'KIND_REJECTED' ? RejectedError : kind === 'KIND_UNAVAILABLE' ? UnavailableError : OutcomeUnknownError;
  return new Kind(`${reason}: ${message}`, reason, metadata);
}

export function redisReply({ kind, text, integer, elements, reason }: Message): RedisReply {
  switch (kind) {
    case 'NIL':
    case 'NIL_ARRAY':
      return null;
    case 'ERROR':
      return new RedisError(String(text), reason);
    case 'STATUS':
      return String(text);
    case 'BULK':
      return text;
    case 'VERBATIM':
      return text.subarray(text.indexOf(':') + 1);
    case 'INTEGER':
      return Number.isSafeInteger(Number(integer)) ? Number(integer) : BigInt(integer);
    case 'BIG_NUMBER':
      return BigInt(String(text));
    case 'BOOLEAN':
      return integer !== '0';
    case 'DOUBLE':
      return Number(String(text).replace('inf', 'Infinity'));
    case 'ARRAY':
    case 'SET':
      return elements.map(redisReply);
  }
  const pairs: RedisReply[][] = [];
  for (let i = 0; i < elements.length; i += 2) pairs.push([redisReply(elements[i]), redisReply(elements[i + 1])]);
  return kind === 'PAIRS' ? pairs : new Map(pairs.map(([name, value]) => [String(name), value]));
}

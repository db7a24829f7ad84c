// Converts the parts of responses to the package's types.
import { isUtf8 } from 'node:buffer';
import type { CallSettings } from './connection.js';
import { AittaError, BatchError, OutcomeUnknownError, RedisError, RejectedError, UnavailableError } from './errors.js';
import { KeyError_Kind, ValueType, type Compare, type KeyError, type ScanEntry, type TransactionResult } from './generated/aitta/v1/kv.js';
import { RedisReply_Kind as Kind, type RedisReply as ReplyMessage } from './generated/aitta/v1/redis.js';
import type { Entry, OperationResult, RangeCompare, RedisReply, Value } from './types.js';

/** ValueType.SORTED_SET becomes 'sorted_set'. A constant from a later release stays a number, as text. */
export function enumName(names: Record<number, string>, constant: number): string {
  return (names[constant] ?? String(constant)).toLowerCase();
}

export function ttl(remainingMillis: bigint | undefined): { ttlMs?: number } {
  return remainingMillis === undefined ? {} : { ttlMs: Number(remainingMillis) };
}

export function lease(id: string | undefined): { lease?: string } {
  return id ? { lease: id } : {};
}

export function value(found: { value: Buffer; version: bigint; remainingMillis?: bigint; lease?: string }): Value {
  return { value: found.value, version: found.version, ...ttl(found.remainingMillis), ...lease(found.lease) };
}

export function entry(found: ScanEntry): Entry {
  return { key: found.key, type: enumName(ValueType, found.type), fields: Number(found.fields), ...value(found) };
}

export function operation(result: TransactionResult): OperationResult {
  const { existed, number, hasMore } = result;
  return { ...value(result), existed, number, length: Number(result.length), count: Number(result.count), entries: result.entries.map(entry), hasMore };
}

export function rangeCompare(unchanged: Compare | undefined): RangeCompare {
  if (!unchanged?.rangeCondition) throw new AittaError('the page has no condition; upgrade all nodes, and finalize the upgrade');
  const { range = {}, digest, empty = true } = unchanged.rangeCondition;
  const bounds = Object.fromEntries(Object.entries<Buffer>(range).filter(([, bound]) => bound.length > 0));
  return digest ? { range: bounds, digest } : { range: bounds, empty };
}

/** The result of each item of a batch. Throws a BatchError if an item has an error. */
export function batch<Item extends { error?: KeyError }, T>(items: Item[], result: (item: Item) => T, attempts?: CallSettings): T[] {
  const errors = items.flatMap(({ error }) => error ?? []);
  if (errors.length === 0) return items.map(result);
  const first = keyError(errors[0]);
  const failure = new BatchError(`${errors.length} of ${items.length} keys have failed, the first with ${first.message}`, first.reason);
  failure.results = items.map((item) => (item.error ? keyError(item.error, attempts) : result(item)));
  throw failure;
}

/** Only a final rejection rules out that an earlier attempt was applied. */
export function keyError({ kind, reason, message, metadata }: KeyError, { requestId = '', isRepeated }: CallSettings = {}): AittaError {
  const text = `${reason}: ${message}`;
  if (!isRepeated || 'final' in metadata) {
    if (kind === KeyError_Kind.REJECTED) return new RejectedError(text, reason, metadata);
    if (kind === KeyError_Kind.UNAVAILABLE) return new UnavailableError(text, reason, metadata);
  }
  return Object.assign(new OutcomeUnknownError(text, reason, metadata), { requestId });
}

/** Decoding would replace the bytes that are not UTF-8. */
export function textOrBytes(data: Buffer): string | Buffer {
  return isUtf8(data) ? String(data) : data;
}

function pairs(elements: ReplyMessage[]): [RedisReply, RedisReply][] {
  return Array.from({ length: elements.length / 2 }, (_, i) => [redisReply(elements[2 * i]), redisReply(elements[2 * i + 1])]);
}

function map(elements: ReplyMessage[]): Map<RedisReply, RedisReply> {
  const result = new Map<RedisReply, RedisReply>();
  for (const [name, element] of pairs(elements)) {
    const key = Buffer.isBuffer(name) ? textOrBytes(name) : name;
    // A name occurs twice if XREAD has read a stream twice. Its Buffer is a key of its own.
    result.set(result.has(key) ? name : key, element);
  }
  return result;
}

export function redisReply({ kind, text, integer, elements, reason }: ReplyMessage): RedisReply {
  switch (kind) {
    case Kind.NIL:
    case Kind.NIL_ARRAY:
      return null;
    case Kind.ERROR:
      return new RedisError(String(text), reason);
    case Kind.STATUS:
      return textOrBytes(text);
    case Kind.BULK:
      return text;
    case Kind.VERBATIM:
      return text.subarray(text.indexOf(':') + 1);
    case Kind.INTEGER:
      return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
    case Kind.BIG_NUMBER:
      return BigInt(String(text));
    case Kind.BOOLEAN:
      return integer !== 0n;
    case Kind.DOUBLE:
      return Number(String(text).replace('inf', 'Infinity'));
    case Kind.ARRAY:
    case Kind.SET:
      return elements.map(redisReply);
    case Kind.PAIRS:
      return pairs(elements);
    case Kind.MAP:
    case Kind.NESTED_MAP:
      return map(elements);
    default:
      return new RedisError(`the command has run, but this client does not know replies of the kind ${kind}; upgrade the client`);
  }
}

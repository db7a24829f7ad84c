// Checks the arguments of a table's methods, and converts them to the parts of requests.
import * as check from './checks.js';
import { ReadConsistency, type Compare, type Condition, type DeepPartial, type RangeCondition, type TransactionOperation } from './generated/aitta/v1/kv.js';
import { KeyLease } from './lease.js';

const { bytes, millis, object, optional, options, signal } = check;

export const consistency = check.oneOf({ strong: ReadConsistency.STRONG, lease: ReadConsistency.LEASE, session: ReadConsistency.SESSION, eventual: ReadConsistency.EVENTUAL });

const CONDITIONS: Record<string, check.Check<Condition>> = {
  exists: object({ exists: check.boolean }),
  version: object({ version: check.uint64 }),
  value: object({ value: bytes }),
};

/** Each object of a union is recognized by one property. */
function variant<T>(variants: Record<string, check.Check<T>>): check.Check<T> {
  const kinds = Object.keys(variants);
  return (given, name) => {
    const found = check.properties(given, name);
    const kind = kinds.find((each) => each in found);
    if (!kind) throw new TypeError(`${name} must have one of the properties ${kinds.join(', ')}`);
    return variants[kind](found, name);
  };
}

const condition = variant(CONDITIONS);

const RANGE = { prefix: check.copiedBytes, tag: check.nonEmpty(check.copiedBytes), start: check.copiedBytes, end: check.nonEmpty(check.copiedBytes) };
const positive = check.integer(1n, 2n ** 63n - 1n);

export const keyRange = options(RANGE);

/** Unlike an absent option, an absent range is not the whole table. */
function givenRange(given: unknown, name: string): ReturnType<typeof keyRange> {
  return keyRange(check.properties(given, name), name);
}

/** A bound that is undefined by mistake would remove more keys than were meant. */
function definedBounds(given: unknown, name: string): Record<string, unknown> {
  const found = check.properties(given, name);
  const missing = Object.keys(RANGE).find((bound) => bound in found && found[bound] === undefined);
  if (missing) throw new TypeError(`${missing} is undefined; to remove keys without this bound, leave it out`);
  return found;
}

export function deletedRange(given: unknown, name: string): ReturnType<typeof keyRange> {
  return keyRange(definedBounds(given, name), name);
}

function lease(given: unknown, name: string): string {
  if (given instanceof KeyLease) return given.id;
  if (typeof given !== 'string') throw check.wrongType(given, name, 'a KeyLease from table.lease, or its id');
  return leaseId(given, name);
}

/** Rejects options that both name a lease and keep the key's. */
function oneLease<Options extends { lease?: string; keepLease?: boolean }>(checked: Options): Options {
  if (checked.keepLease && checked.lease) throw new TypeError('give either lease or keepLease');
  return checked;
}

export const leaseId = check.nonEmpty(check.text);

const rangeCondition = variant<DeepPartial<RangeCondition>>({
  empty: object({ range: givenRange, empty: check.boolean }),
  digest: object({ range: givenRange, digest: check.opaque }),
});

export function compare(given: unknown, name: string): DeepPartial<Compare> {
  if ('range' in check.properties(given, name)) return { rangeCondition: rangeCondition(given, name) };
  const { key, ...rest } = check.properties(given, name);
  return { key: bytes(key, 'key'), condition: condition(rest, name) };
}

function converted<From, To>(from: check.Check<From>, convert: (checked: From) => To): check.Check<To> {
  return (given, name) => convert(from(given, name));
}

const operation = variant<DeepPartial<TransactionOperation>>({
  get: converted(object({ get: bytes }), (op) => ({ get: { key: op.get } })),
  set: converted(
    object({ set: bytes, value: bytes, ttlMs: optional(millis), lease: optional(lease), keepLease: optional(check.boolean) }),
    ({ set: key, ttlMs: timeToLiveMillis, ...rest }) => ({ set: { key, timeToLiveMillis, ...oneLease(rest) } }),
  ),
  delete: converted(object({ delete: bytes }), (op) => ({ delete: { key: op.delete } })),
  append: converted(object({ append: bytes, value: bytes }), (op) => ({ append: { key: op.append, value: op.value } })),
  increment: converted(object({ increment: bytes, amount: optional(check.int64) }), (op) => ({ increment: { key: op.increment, amount: op.amount ?? 1n } })),
  expire: converted(object({ expire: bytes, ttlMs: millis }), (op) => ({ expire: { key: op.expire, timeToLiveMillis: op.ttlMs } })),
  persist: converted(object({ persist: bytes }), (op) => ({ persist: { key: op.persist } })),
  scan: converted(
    object({ scan: givenRange, reverse: optional(check.boolean), keysOnly: optional(check.boolean), limit: optional(positive) }),
    ({ scan, ...rest }) => ({ scan: { range: scan, ...rest } }),
  ),
  count: converted(object({ count: givenRange }), (op) => ({ count: { range: op.count } })),
  deleteRange: converted(object({ deleteRange: deletedRange }), (op) => ({ deleteRange: { range: op.deleteRange } })),
});

const operations = optional(check.array(operation));

export const transaction = converted(object({ when: optional(check.array(compare)), then: operations, otherwise: operations }), (given) => ({
  compares: given.when,
  thenOperations: given.then,
  elseOperations: given.otherwise,
}));

export const keys = check.array(check.copiedBytes);

export function pairs(given: unknown, name: string): [Buffer, Buffer][] {
  const isIterable = typeof given === 'object' && given !== null && Symbol.iterator in given;
  if (!isIterable) throw check.wrongType(given, name, 'a Map, or an array of pairs');
  return Array.from(given as Iterable<unknown>, (pair) => {
    if (!Array.isArray(pair) || pair.length !== 2) throw new TypeError(`each element of ${name} must be an array of two elements`);
    return [bytes(pair[0], 'a key'), bytes(pair[1], 'a value')];
  });
}

export const command = check.array((given, name) => {
  if (typeof given === 'bigint') return Buffer.from(String(given));
  if (typeof given !== 'number') return bytes(given, name);
  // String(2 ** 60) is '1152921504606847000', which Redis commands would read as another integer.
  return Buffer.from(String(Number.isInteger(given) && Math.abs(given) < 1e21 ? BigInt(given) : check.number(given, name)));
});

const WRITE = { signal, requestId: check.nonEmpty(check.text) };
const CONDITIONAL = { ...WRITE, onlyIf: condition, returnPrevious: check.boolean };
const SET = { ttlMs: millis, lease, keepLease: check.boolean };
const ORDERED = { ...RANGE, reverse: check.boolean, keysOnly: check.boolean };
const SCAN = { ...ORDERED, signal, ordered: check.boolean, relaxed: check.boolean };

const anySetOptions = options({ ...CONDITIONAL, ...SET });
const anyBufferedSetOptions = options(SET);

export const writeOptions = options(WRITE);
export const ttlOptions = options({ ...WRITE, ttlMs: millis });
export const multiSetOptions = options({ ...WRITE, ttlMs: millis, lease });
export const setOptions = (given: unknown) => oneLease(anySetOptions(given));
export const deleteOptions = options(CONDITIONAL);
export const countOptions = options({ ...RANGE, signal, exact: check.boolean });
export const scanOptions = options({ ...SCAN, limit: check.uint64, pageSize: positive });
export const pageOptions = options({ ...SCAN, limit: positive, cursor: check.opaque, withCondition: check.boolean });
export const snapshotOptions = options({ prefix: RANGE.prefix, tag: RANGE.tag, signal, lifetimeMs: check.positiveMillis });

// For the methods of a TransactionContext, whose signal is that of `transact`.
export const bufferedSetOptions = (given: unknown) => oneLease(anyBufferedSetOptions(given));
export const bufferedScanOptions = options({ ...ORDERED, limit: check.uint64 });

const rangeOptions = options({ ...RANGE, ...WRITE });

export function deleteRangeOptions(given: unknown): ReturnType<typeof rangeOptions> {
  return rangeOptions(definedBounds(given, 'the range'));
}

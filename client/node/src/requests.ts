// Checks the arguments of a table's methods, and converts them to the parts of requests.
import * as check from './checks.js';
import { ReadConsistency, type Compare, type Condition, type TransactionOperation } from './generated/aitta/v1/kv.js';

const { bytes, millis, object, optional, options, signal } = check;

export const consistency = check.oneOf({ strong: ReadConsistency.STRONG, session: ReadConsistency.SESSION, eventual: ReadConsistency.EVENTUAL });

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

function compare(given: unknown, name: string): Compare {
  const { key, ...rest } = check.properties(given, name);
  return { key: bytes(key, 'key'), condition: condition(rest, name) };
}

function converted<From, To>(from: check.Check<From>, convert: (checked: From) => To): check.Check<To> {
  return (given, name) => convert(from(given, name));
}

const operation = variant<TransactionOperation>({
  get: converted(object({ get: bytes }), (op) => ({ get: { key: op.get } })),
  set: converted(object({ set: bytes, value: bytes, ttlMs: optional(millis) }), (op) => ({ set: { key: op.set, value: op.value, timeToLiveMillis: op.ttlMs } })),
  delete: converted(object({ delete: bytes }), (op) => ({ delete: { key: op.delete } })),
  append: converted(object({ append: bytes, value: bytes }), (op) => ({ append: { key: op.append, value: op.value } })),
  increment: converted(object({ increment: bytes, amount: optional(check.int64) }), (op) => ({ increment: { key: op.increment, amount: op.amount ?? 1n } })),
  expire: converted(object({ expire: bytes, ttlMs: millis }), (op) => ({ expire: { key: op.expire, timeToLiveMillis: op.ttlMs } })),
  persist: converted(object({ persist: bytes }), (op) => ({ persist: { key: op.persist } })),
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
const RANGE = { prefix: check.copiedBytes, tag: check.nonEmpty(check.copiedBytes), start: check.copiedBytes, end: check.nonEmpty(check.copiedBytes) };
const SCAN = { ...RANGE, signal, ordered: check.boolean, keysOnly: check.boolean, relaxed: check.boolean };
const positive = check.integer(1n, 2n ** 63n - 1n);

export const writeOptions = options(WRITE);
export const ttlOptions = options({ ...WRITE, ttlMs: millis });
export const setOptions = options({ ...CONDITIONAL, ttlMs: millis });
export const deleteOptions = options(CONDITIONAL);
export const countOptions = options({ ...RANGE, signal });
export const scanOptions = options({ ...SCAN, limit: check.uint64, pageSize: positive });
export const pageOptions = options({ ...SCAN, limit: positive, cursor: check.opaque });

const rangeOptions = options({ ...RANGE, ...WRITE });

/** A bound that is undefined by mistake would remove more keys than were meant. */
export function deleteRangeOptions(given: unknown): ReturnType<typeof rangeOptions> {
  const found = check.properties(given, 'the range');
  const missing = Object.keys(RANGE).find((bound) => bound in found && found[bound] === undefined);
  if (missing) throw new TypeError(`${missing} is undefined; to remove keys without this bound, leave it out`);
  return rangeOptions(found);
}

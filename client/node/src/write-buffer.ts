import type { DeepPartial, KeyRange, TransactionOperation, TransactionOperation_Set } from './generated/aitta/v1/kv.js';
import { ttl } from './results.js';
import { hashTagOf } from './routes.js';
import type { Entry } from './types.js';

type Range = Partial<KeyRange>;

/** A deletion has no `set`. */
interface Write {
  key: Buffer;
  set?: Partial<TransactionOperation_Set> & { value: Buffer };
}

/** A Map compares Buffers by identity. */
export function mapKey(key: Buffer): string {
  return key.toString('latin1');
}

function contains({ prefix, tag, start, end }: Range, key: Buffer): boolean {
  const isBetween = (!start || key.compare(start) >= 0) && (!end || key.compare(end) < 0);
  return isBetween && (!prefix || key.subarray(0, prefix.length).equals(prefix)) && (!tag || hashTagOf(key)?.equals(tag) === true);
}

/** The writes of a transaction's function before its commit. The write of a key is newer than all deletions of ranges that contain the key. */
export class WriteBuffer {
  #deletedRanges: Range[] = [];
  #keys = new Map<string, Write>();

  get hasDeletions(): boolean {
    return this.#deletedRanges.length > 0 || this.#keys.values().some(({ set }) => !set);
  }

  write(write: Write): void {
    this.#keys.set(mapKey(write.key), write);
  }

  deleteRange(range: Range): void {
    this.#keys = new Map(this.#keys.entries().filter(([, { key }]) => !contains(range, key)));
    this.#deletedRanges.push(range);
  }

  operations(): DeepPartial<TransactionOperation>[] {
    const ofKeys = this.#keys.values().map(({ key, set }) => (set ? { set: { key, ...set } } : { delete: { key } }));
    return [...this.#deletedRanges.map((range) => ({ deleteRange: { range } })), ...ofKeys];
  }

  /** A copy that has the same effect on this range. */
  within(range: Range): WriteBuffer {
    const part = new WriteBuffer();
    part.#deletedRanges = [...this.#deletedRanges];
    part.#keys = new Map(this.#keys.entries().filter(([, { key }]) => contains(range, key)));
    return part;
  }

  /** Whether the key's stored state is replaced or removed. */
  covers(key: Buffer): boolean {
    return this.#keys.has(mapKey(key)) || this.#deletedRanges.some((range) => contains(range, key));
  }

  /** Null unless the key was set. The Buffers are copies, so that the function cannot change a write through them. */
  entry(key: Buffer, keysOnly = false): Entry | null {
    const set = this.#keys.get(mapKey(key))?.set;
    if (!set) return null;
    const value = keysOnly ? Buffer.alloc(0) : Buffer.from(set.value);
    return { key: Buffer.from(key), type: 'string', fields: 0, value, version: 0n, ...ttl(set.timeToLiveMillis || undefined) };
  }

  /** In ascending order. */
  entries(keysOnly = false): Entry[] {
    return [...this.#keys.values()].flatMap(({ key }) => this.entry(key, keysOnly) ?? []).sort((a, b) => a.key.compare(b.key));
  }
}

import { int64 } from './checks.js';
import { RejectedError } from './errors.js';
import type { DeepPartial, KeyRange, TransactionOperation, TransactionOperation_Set } from './generated/aitta/v1/kv.js';
import { lease, ttl } from './results.js';
import { hashTagOf } from './routes.js';
import type { Entry, Value } from './types.js';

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

function filtered<T extends { key: Buffer }>(writes: Map<string, T>, isKept: (key: Buffer) => boolean): Map<string, T> {
  return new Map(writes.entries().filter(([, { key }]) => isKept(key)));
}

/** What a read of a key returns after an increment. */
export function incremented(found: Value | null, amount: bigint): Value {
  const before = found?.value.toString('latin1') ?? '0';
  if (!/^(0|-?[1-9]\d{0,18})$/.test(before)) throw new RejectedError('NOT_A_NUMBER: the transaction increments a value that is not an integer', 'NOT_A_NUMBER');
  return { ...found, value: Buffer.from(String(BigInt(before) + amount)), version: 0n };
}

/**
 * The writes of a transaction's function before its commit. The increment of a key is newer than its write, and that is newer
 * than all deletions of ranges that contain the key. `covers` and `entry` know nothing of increments, whose results can depend
 * on what is stored.
 */
export class WriteBuffer {
  #deletedRanges: Range[] = [];
  #keys = new Map<string, Write>();
  #increments = new Map<string, { key: Buffer; amount: bigint }>();
  /** The keys that reads have shown with a lease, and the ids of those leases. */
  #leases = new Map<string, string>();

  get incrementedKeys(): Buffer[] {
    return Array.from(this.#increments.values(), ({ key }) => key);
  }

  get hasDeletions(): boolean {
    return this.#deletedRanges.length > 0 || this.#keys.values().some(({ set }) => !set);
  }

  write({ key, set }: Write): void {
    if (set?.keepLease && this.covers(key)) {
      // The lease to keep is the one that the earlier write has left. A deletion leaves none.
      const earlier = this.#keys.get(mapKey(key))?.set;
      set = { ...set, lease: earlier?.lease, keepLease: earlier?.keepLease };
    }
    this.#keys.set(mapKey(key), { key, set });
    this.#increments.delete(mapKey(key));
  }

  increment(key: Buffer, amount: bigint): void {
    this.#increments.set(mapKey(key), { key, amount: int64(amount + (this.incrementOf(key) ?? 0n), 'the sum of the amounts') });
  }

  incrementOf(key: Buffer): bigint | undefined {
    return this.#increments.get(mapKey(key))?.amount;
  }

  deleteRange(range: Range): void {
    this.#keys = filtered(this.#keys, (key) => !contains(range, key));
    this.#increments = filtered(this.#increments, (key) => !contains(range, key));
    this.#deletedRanges.push(range);
  }

  operations(): DeepPartial<TransactionOperation>[] {
    const ofKeys = this.#keys.values().map(({ key, set }) => (set ? { set: { key, ...set } } : { delete: { key } }));
    const increments = this.#increments.values().map((increment) => ({ increment }));
    return [...this.#deletedRanges.map((range) => ({ deleteRange: { range } })), ...ofKeys, ...increments];
  }

  /** A copy that has the same effect on this range. */
  within(range: Range): WriteBuffer {
    const part = new WriteBuffer();
    part.#deletedRanges = [...this.#deletedRanges];
    part.#keys = filtered(this.#keys, (key) => contains(range, key));
    part.#increments = filtered(this.#increments, (key) => contains(range, key));
    part.#leases = this.#leases;
    return part;
  }

  /** Notes what a read has shown to the function. */
  noteRead(key: Buffer, found: Value | null): void {
    if (found?.lease) this.#leases.set(mapKey(key), found.lease);
  }

  /** Whether a set that does not mention a lease keeps the key's. */
  keepsLease(key: Buffer): boolean {
    return this.#leases.has(mapKey(key)) || this.#keys.get(mapKey(key))?.set?.keepLease === true;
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
    const id = set.keepLease ? this.#leases.get(mapKey(key)) : set.lease;
    return { key: Buffer.from(key), type: 'string', fields: 0, value, version: 0n, ...ttl(set.timeToLiveMillis || undefined), ...lease(id) };
  }

  /** In ascending order. */
  entries(keysOnly = false): Entry[] {
    return [...this.#keys.values()].flatMap(({ key }) => this.entry(key, keysOnly) ?? []).sort((a, b) => a.key.compare(b.key));
  }
}

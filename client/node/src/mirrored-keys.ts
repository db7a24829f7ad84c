import { Event_Kind, type Event, type WatchResponse } from './generated/aitta/v1/kv.js';
import { isInDeletedRange } from './watch.js';

/** By the key's bytes as Latin-1, because a Map compares Buffers by identity. */
type Entries = Map<string, { key: Buffer; value: Buffer }>;

/**
 * The keys that a watch with a listing has reported. Events take effect only with the next token, which never falls into a
 * partition's part of a transaction. A broken stream resumes from that token, so no event is applied twice.
 */
export class MirroredKeys {
  /** The last complete listing, with the changes since. */
  entries: Entries = new Map();
  /** Absent if the next stream begins a listing. */
  token?: Buffer;
  /** Absent unless a listing is in progress. */
  #listed?: Entries = new Map();
  #pending: Event[][] = [];

  get isListing(): boolean {
    return this.#listed !== undefined;
  }

  get(key: Buffer): Buffer | undefined {
    return this.entries.get(key.toString('latin1'))?.value;
  }

  listAgain(): void {
    this.token = undefined;
    this.#listed = new Map();
  }

  /** The token for a new stream. */
  resume(): Buffer | undefined {
    this.#pending = [];
    return this.token;
  }

  /** Returns whether `entries` has changed. All events must be of known kinds. */
  receive({ events, token }: WatchResponse): boolean {
    this.#pending.push(events);
    if (token.length === 0) return false;
    this.token = token;
    return this.#pending.splice(0).flat().map((event) => this.#apply(event)).includes(true);
  }

  #apply(event: Event): boolean {
    if (this.#listed) return event.kind === Event_Kind.LISTED ? (put(this.#listed, event.key, event.value), false) : this.#endListing(this.#listed);
    switch (event.kind) {
      case Event_Kind.EXPIRY_CHANGED:
        return false;
      case Event_Kind.DELETE:
      case Event_Kind.EXPIRED:
        return this.entries.delete(event.key.toString('latin1'));
      case Event_Kind.RANGE_DELETED: {
        const { size } = this.entries;
        for (const [name, { key }] of this.entries) if (isInDeletedRange(key, event.key, event)) this.entries.delete(name);
        return this.entries.size < size;
      }
      default: {
        const previous = this.get(event.key);
        const value = event.kind === Event_Kind.PATCHED && !event.isLargeBitmap ? patched(previous, event) : event.value;
        put(this.entries, event.key, value);
        return !previous?.equals(value);
      }
    }
  }

  #endListing(listed: Entries): boolean {
    const isSame = listed.size === this.entries.size && listed.values().every(({ key, value }) => this.get(key)?.equals(value));
    this.entries = listed;
    this.#listed = undefined;
    return !isSame;
  }
}

/** Copies the bytes, because they share the memory of their whole response. */
function put(entries: Entries, key: Buffer, value: Buffer): void {
  entries.set(key.toString('latin1'), { key: Buffer.from(key), value: Buffer.from(value) });
}

function patched(previous: Buffer | undefined, { length, patches }: Event): Buffer {
  const value = Buffer.alloc(Number(length));
  previous?.copy(value);
  for (const { offset, data } of patches) data.copy(value, Number(offset));
  return value;
}

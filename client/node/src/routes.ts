import { NodeState, Role, type Topology } from './generated/aitta/v1/admin.js';
import type { DeepPartial, KeyRange, ReadConsistency, TransactionRequest } from './generated/aitta/v1/kv.js';

const SLOTS = 16_384;

/** For CRC-16/XMODEM, a byte at a time. */
const CRC_TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  return crc;
});

export function hashTagOf(key: Buffer): Buffer | undefined {
  const open = key.indexOf(0x7b);
  const close = open < 0 ? -1 : key.indexOf(0x7d, open);
  return close > open + 1 ? key.subarray(open + 1, close) : undefined;
}

/** The slot of a key, as kv.proto defines it. */
export function slotOf(key: Buffer): number {
  let crc = 0;
  for (const byte of hashTagOf(key) ?? key) crc = ((crc << 8) & 0xffff) ^ CRC_TABLE[(crc >> 8) ^ byte];
  return crc % SLOTS;
}

/** A key with the slot of a range's keys, if they have one hash tag. */
export function keyOfRange({ prefix, tag }: Partial<KeyRange> = {}): Buffer | undefined {
  return tag?.length ? tag : prefix && hashTagOf(prefix);
}

/** The key whose primary should get a transaction. */
export function keyOfTransaction({ compares, thenOperations }: DeepPartial<TransactionRequest>): Buffer | undefined {
  const first: { key?: Buffer; range?: Partial<KeyRange> } | undefined =
    compares?.[0]?.rangeCondition ?? compares?.[0] ?? Object.values(thenOperations?.[0] ?? {})[0];
  return first?.key ?? keyOfRange(first?.range);
}

interface TableRoutes {
  defaultConsistency?: ReadConsistency;
  partitions: { firstSlot: number; lastSlot: number; primary?: string }[];
}

/** What one topology says about the tables. A stale route costs only a hop, because every node serves every call. */
export class Routes {
  readonly clusterId: string;
  readonly #tables = new Map<string, TableRoutes>();

  constructor({ clusterId, nodes, tables, partitions }: Topology) {
    this.clusterId = clusterId;
    const serving = new Set(nodes.filter(({ state }) => state === NodeState.UP || state === NodeState.DRAINING).map(({ id }) => id));
    for (const { name, options } of tables) this.#tables.set(name, { defaultConsistency: options?.defaultReadConsistency, partitions: [] });
    for (const { table, firstSlot, lastSlot, replicas } of partitions) {
      const primary = replicas.find(({ node, role }) => role === Role.PRIMARY && serving.has(node))?.node;
      this.#tables.get(table)?.partitions.push({ firstSlot, lastSlot, primary });
    }
  }

  /** The id of the node that has the key's primary, if that is known and the node is up. */
  primaryOf(table: string, key: Buffer): string | undefined {
    const slot = slotOf(key);
    return this.#tables.get(table)?.partitions.find(({ firstSlot, lastSlot }) => firstSlot <= slot && slot <= lastSlot)?.primary;
  }

  defaultConsistency(table: string): ReadConsistency | undefined {
    return this.#tables.get(table)?.defaultConsistency;
  }
}

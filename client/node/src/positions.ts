import type { Position } from './generated/aitta/v1/kv.js';

/** The newest position in each partition of one table that the client has seen. A session read waits for these positions. */
export class Positions {
  readonly #byPartition = new Map<number, Position>();
  #clusterId = '';
  #tableEpoch = 0n;

  learn(clusterId: string, positions: Position[]): void {
    this.#follow(clusterId);
    for (const position of positions) {
      // The logs start over when a table is dropped and created again.
      if (position.tableEpoch > this.#tableEpoch) this.#restart(position.tableEpoch);
      const known = this.#byPartition.get(position.partition);
      if (position.tableEpoch === this.#tableEpoch && (!known || position.index > known.index)) this.#byPartition.set(position.partition, position);
    }
  }

  all(clusterId: string): Position[] {
    this.#follow(clusterId);
    return [...this.#byPartition.values()];
  }

  /** The given endpoints may lead to a new cluster, whose epochs have started over. The id is empty until it is known. */
  #follow(clusterId: string): void {
    if (this.#clusterId !== '' && clusterId !== this.#clusterId) this.#restart(0n);
    this.#clusterId = clusterId;
  }

  #restart(tableEpoch: bigint): void {
    this.#byPartition.clear();
    this.#tableEpoch = tableEpoch;
  }
}

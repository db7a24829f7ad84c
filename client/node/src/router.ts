import type { Channel, Endpoint, Purpose } from './endpoint.js';
import { Topology } from './generated/aitta/v1/admin.js';
import { Routes } from './routes.js';

/** For this long after a failure, other endpoints are preferred. */
const AVOID_MS = 5_000;

/** Chooses the endpoint for each attempt at a call, among those that were given and those that Discovery has found. */
export class Router {
  routes = new Routes(Topology.create());
  /** By node id. An endpoint can also be among the given ones. */
  #members = new Map<string, Endpoint>();
  /** Given endpoints whose nodes have left the cluster. */
  readonly #removed = new Set<Endpoint>();
  #all: Endpoint[];
  #turn = 0;

  constructor(readonly given: Endpoint[]) {
    this.#all = given;
  }

  get members(): ReadonlyMap<string, Endpoint> {
    return this.#members;
  }

  /** Closes the learned endpoints that are no longer members. */
  setMembers(members: Map<string, Endpoint>): void {
    const current = new Set(members.values());
    for (const former of this.#members.values()) {
      if (current.has(former)) continue;
      if (this.given.includes(former)) this.#removed.add(former);
      else former.close();
    }
    current.forEach((member) => this.#removed.delete(member));
    this.#members = members;
    this.#all = [...new Set([...this.given, ...current])];
  }

  /**
   * The best channel that is connected, if there is any. Equally good ones take turns. All others begin to connect, so that they
   * are ready when this one fails.
   *
   * @param node the id of the node to prefer
   */
  pick(purpose: Purpose, node?: string): Channel | undefined {
    const preferred = node === undefined ? undefined : this.#members.get(node);
    const now = performance.now();
    let best: Channel[] = [];
    let lowest = Infinity;
    for (const endpoint of this.#all) {
      const channel = endpoint.channel(purpose);
      const rank = this.#rank(endpoint, preferred, now);
      if (!channel.connect() || rank > lowest) continue;
      if (rank < lowest) [best, lowest] = [[], rank];
      best.push(channel);
    }
    return best[this.#turn++ % best.length];
  }

  close(): void {
    this.#all.forEach((endpoint) => endpoint.close());
  }

  /** Lower is better. Given endpoints come before learned ones, which may be in another region. */
  #rank(endpoint: Endpoint, preferred: Endpoint | undefined, now: number): number {
    const stillAvoidedMs = endpoint.failedAt + AVOID_MS - now;
    if (stillAvoidedMs > 0) return 4 + stillAvoidedMs;
    if (endpoint === preferred) return 0;
    if (this.#removed.has(endpoint)) return 3;
    return this.given.includes(endpoint) ? 1 : 2;
  }
}

import { createConnection } from 'node:net';
import { parseAddress, type Address } from './address.js';
import { Admin, type Method } from './api.js';
import type { Credentials } from './credentials.js';
import { debug, Endpoint, type Channel } from './endpoint.js';
import { Failure } from './failure.js';
import { NodeState, type Node, type Topology } from './generated/aitta/v1/admin.js';
import type { Lifetime } from './lifetime.js';
import type { Router } from './router.js';
import { Routes } from './routes.js';

const TICK_MS = 1_000;
const POLL_MS = 10_000;
const MAX_PROBE_PAUSE_MS = 60_000;
const TIMEOUT_MS = 5_000;

/**
 * Keeps the router's members and routes up to date, in the background. It polls, because a stream would keep the process alive.
 *
 * An advertised address may lead nowhere, or to another cluster, as 127.0.0.1:7400 does at the other end of a tunnel. So it
 * becomes a member only after it has confirmed the cluster's id. Channel repeats that check for each connection.
 */
export class Discovery {
  readonly #router: Router;
  readonly #credentials: Credentials;
  readonly #lifetime: Lifetime;
  #topology?: Topology;
  #timer?: NodeJS.Timeout;
  #isRefreshing = false;
  #isProbing = false;
  #nextPoll = 0;
  #nextProbe = 0;
  #probePauseMs = TICK_MS;
  /** Whether a given endpoint has been a node's external address. Internal addresses are then not tried. */
  #isOutside = false;

  constructor(router: Router, credentials: Credentials, lifetime: Lifetime) {
    this.#router = router;
    this.#credentials = credentials;
    this.#lifetime = lifetime;
    lifetime.onAbort(undefined, () => clearInterval(this.#timer));
  }

  /** Called after each response. The first one starts the discovery. */
  noteResponse(epoch = 0n): void {
    if (epoch > (this.#topology?.epoch ?? 0n)) this.pollSoon();
    if (this.#timer) return;
    this.#timer = setInterval(() => this.#tick(), TICK_MS).unref();
    this.#tick();
  }

  pollSoon(): void {
    this.#nextPoll = 0;
  }

  /** Failures are only logged: the next tick tries again, and calls report their own errors. */
  #tick(): void {
    if (!this.#isRefreshing && performance.now() >= this.#nextPoll) {
      this.#isRefreshing = true;
      this.#refresh()
        .catch((error) => debug('the topology was not refreshed: %s', error))
        .finally(() => (this.#isRefreshing = false));
    }
    this.#probeIfDue();
  }

  async #refresh(): Promise<void> {
    const channel = this.#router.pick('calls');
    if (!channel) return;
    this.#nextPoll = performance.now() + POLL_MS;
    // The topology can be large, and the list of nodes is small.
    const known = this.#topology;
    if (known && isSameView(known, await this.#ask(channel, Admin.listNodes))) return;
    const topology = await this.#ask(channel, Admin.getTopology);
    if (!topology.clusterId) return;
    if (!known || topology.clusterId === known.clusterId) {
      if (topology.epoch >= (known?.epoch ?? 0n)) this.#use(topology);
      return;
    }
    // The address now belongs to another cluster. If it was given, that cluster is the one to use. All others must be probed again.
    const isTrusted = this.#router.given.includes(channel.endpoint) || topology.formerClusterIds.includes(known.clusterId);
    this.#router.setMembers(new Map([...this.#router.members].filter(([, member]) => !isTrusted && member !== channel.endpoint)));
    if (isTrusted) this.#use(topology);
  }

  async #ask<Response>(channel: Channel, method: Method<object, Response>): Promise<Response> {
    const response = await channel.call(method, method.encode({}), this.#credentials.metadata(), TIMEOUT_MS);
    if (!(response instanceof Failure)) return response;
    if (response.isTransient) this.pollSoon();
    throw response.toError();
  }

  #use(topology: Topology): void {
    const { given, members } = this.#router;
    this.#isOutside ||= topology.nodes.some(({ external }) => given.some(({ address }) => address.text === external?.grpcEndpoint.toLowerCase()));
    const kept = new Map<string, Endpoint>();
    for (const node of topology.nodes) {
      const addresses = this.#addressesOf(node).map(({ text }) => text);
      const endpoint = [...given, ...members.values()].find(({ address }) => addresses.includes(address.text));
      if (endpoint) kept.set(node.id, endpoint);
    }
    this.#topology = topology;
    this.#router.setMembers(kept);
    this.#router.routes = new Routes(topology);
    this.#nextProbe = 0;
    this.#probePauseMs = TICK_MS;
    this.#probeIfDue();
  }

  /** In the order in which they are tried. */
  #addressesOf({ state, grpcEndpoint, external }: Node): Address[] {
    if (state === NodeState.REMOVED) return [];
    const texts = this.#isOutside ? [external?.grpcEndpoint || grpcEndpoint] : [grpcEndpoint, external?.grpcEndpoint];
    return texts.flatMap((text) => (text ? parseAddress(text) : [])).filter((address) => this.#credentials.mayBeSentTo(address));
  }

  #probeIfDue(): void {
    const topology = this.#topology;
    if (!topology || this.#isProbing || performance.now() < this.#nextProbe) return;
    this.#isProbing = true;
    this.#nextProbe = performance.now() + this.#probePauseMs;
    this.#probePauseMs = Math.min(2 * this.#probePauseMs, MAX_PROBE_PAUSE_MS);
    const probes = topology.nodes
      .filter(({ id }) => !this.#router.members.has(id))
      .map((node) => this.#admit(node, topology.clusterId).catch((error) => debug('node %s was not probed: %s', node.id, error)));
    void Promise.all(probes).then(() => (this.#isProbing = false));
  }

  /** Makes the node a member, with the first of its addresses that confirms the cluster's id. */
  async #admit(node: Node, clusterId: string): Promise<void> {
    for (const address of this.#addressesOf(node)) {
      if (!(await this.#acceptsConnections(address))) continue;
      const endpoint = new Endpoint(address, this.#credentials, this.#lifetime, clusterId);
      try {
        const failure = await endpoint.channel('calls').checkCluster();
        if (failure) debug('%s is not used: %s', address.text, failure.details);
        else if (this.#isStillWanted(node.id, address, clusterId)) return this.#router.setMembers(new Map(this.#router.members).set(node.id, endpoint));
      } finally {
        if (this.#router.members.get(node.id) !== endpoint) endpoint.close();
      }
    }
  }

  /** The topology may have changed during a probe. */
  #isStillWanted(id: string, address: Address, clusterId: string): boolean {
    this.#lifetime.throwIfAborted();
    const node = this.#topology?.clusterId === clusterId && this.#topology.nodes.find((each) => each.id === id);
    return Boolean(node && !this.#router.members.has(id) && this.#addressesOf(node).some(({ text }) => text === address.text));
  }

  /** grpc-js cannot cancel an attempt to connect, which keeps the process alive for minutes if the address drops packets. */
  #acceptsConnections({ host, port, text }: Address): Promise<boolean> {
    return this.#lifetime.until(undefined, (done) => {
      const socket = createConnection({ host, port, timeout: TIMEOUT_MS }).unref();
      socket.on('connect', () => (done(true), socket.destroy()));
      socket.on('timeout', () => socket.destroy(new Error('timed out')));
      socket.on('error', (error) => (debug('%s is not used: %s', text, error), done(false)));
      return () => socket.destroy();
    });
  }
}

/** The states of nodes also change within an epoch. */
function isSameView(known: Topology, current: Pick<Topology, 'epoch' | 'nodes'>): boolean {
  return known.epoch === current.epoch && current.nodes.every(({ id, state }) => known.nodes.some((node) => node.id === id && node.state === state));
}

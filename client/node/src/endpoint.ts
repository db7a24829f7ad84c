import { randomUUID } from 'node:crypto';
import { debuglog } from 'node:util';
import * as grpc from '@grpc/grpc-js';
import type { Address } from './address.js';
import { HEALTH_CHECK, type Method } from './api.js';
import type { Credentials } from './credentials.js';
import { Failure } from './failure.js';
import type { Lifetime } from './lifetime.js';
import { KEEPALIVE, Monitored } from './liveness.js';

/** Each purpose has connections of its own, so that neither streams nor large values keep a lock's renewal waiting. */
export type Purpose = 'calls' | 'locks' | 'streams';

export const debug = debuglog('aitta');

const CHANNEL_OPTIONS: grpc.ChannelOptions = {
  'grpc.service_config_disable_resolution': 1,
  'grpc.dns_min_time_between_resolutions_ms': 1_000,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  ...KEEPALIVE,
  // How far a node may send ahead. With the default of 64 KiB, a round trip of 50 ms would allow only 1.3 MB/s.
  'grpc-node.flow_control_window': 2 ** 21,
  'grpc.max_reconnect_backoff_ms': 5_000,
  // The nodes limit the size of values. By default, gRPC receives only 4 MiB.
  'grpc.max_receive_message_length': -1,
};

/** For a given name, which may have the addresses of several nodes. A learned one has one connection, which can be confirmed. */
const ROUND_ROBIN = { 'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }], methodConfig: [] }) };

/** Calls beyond a connection's limit wait without an error. The limit is 1,024 for a node, and often 100 for a proxy. */
const STREAMS_PER_CHANNEL = 90;

/** grpc-js has no connect timeout, and does not resolve a name again while it waits for an address that has gone silent. */
const CONNECT_TIMEOUT_MS = 10_000;

const CONFIRM_TIMEOUT_MS = 5_000;
const CONFIRM_PAUSE_MS = 1_000;

const { READY } = grpc.connectivityState;

/** A gRPC channel to one endpoint. Each call is one attempt. */
export class Channel {
  /** The number of open streams. */
  streams = 0;
  readonly #open: () => grpc.Client;
  readonly #lifetime: Lifetime;
  #client: grpc.Client;
  #connectingSince?: number;
  /** For a learned endpoint: what is known of the current connection. Absent while there is none. */
  #connection?: { isConfirmed: boolean; nextCheck: number };

  constructor(readonly endpoint: Endpoint, open: () => grpc.Client, lifetime: Lifetime) {
    this.#open = open;
    this.#lifetime = lifetime;
    this.#client = open();
  }

  /** Begins to connect if necessary, and returns whether a call would be sent at once. */
  connect(): boolean {
    const isReady = this.#client.getChannel().getConnectivityState(true) === READY;
    this.#connectingSince = isReady ? undefined : (this.#connectingSince ?? performance.now());
    if (this.#connectingSince !== undefined && performance.now() > this.#connectingSince + CONNECT_TIMEOUT_MS) {
      this.#client.close();
      this.#client = this.#open();
      this.#connectingSince = undefined;
      return this.connect();
    }
    return isReady && (this.endpoint.clusterId === undefined || this.#confirm());
  }

  /** Asks, without the token, whether the endpoint belongs to its cluster. */
  checkCluster(): Promise<Failure | void> {
    return this.call(HEALTH_CHECK, HEALTH_CHECK.encode(`cluster/${this.endpoint.clusterId}`), new grpc.Metadata(), CONFIRM_TIMEOUT_MS);
  }

  call<Response>(method: Method<never, Response>, request: Buffer, metadata: grpc.Metadata, timeoutMs: number, signal?: AbortSignal): Promise<Response | Failure> {
    return this.#lifetime.until(signal, (done) => {
      const options = { deadline: Date.now() + Math.ceil(timeoutMs) };
      const call = this.#client.makeUnaryRequest(method.path, encoded, method.decode, request, metadata, options, (error, response) =>
        done(error ? this.#failure(error) : (response as Response)),
      );
      return () => call.cancel();
    });
  }

  /** Yields the responses, and last a Failure if the stream fails. */
  async *stream<Response>(method: Method<never, Response>, request: Buffer, metadata: grpc.Metadata, signal?: AbortSignal): AsyncGenerator<Response | Failure, void> {
    const call = this.#client.makeServerStreamRequest(method.path, encoded, method.decode, request, metadata);
    this.streams++;
    // Cancelling emits an error when the loop below no longer listens, and that would end the process.
    call.on('error', () => {});
    const stopListening = this.#lifetime.onAbort(signal, () => call.cancel());
    try {
      for await (const response of call) yield response as Response;
    } catch (error) {
      this.#lifetime.throwIfAborted(signal);
      yield this.#failure(error as grpc.ServiceError);
    } finally {
      stopListening();
      call.cancel();
      this.streams--;
    }
  }

  /** Lets the calls in flight complete. */
  close(): void {
    this.#client.close();
  }

  /** Begins a check if necessary, and returns whether the current connection has passed one. gRPC reconnects unasked. */
  #confirm(): boolean {
    if (!this.#connection) this.#client.getChannel().watchConnectivityState(READY, Infinity, () => (this.#connection = undefined));
    const connection = (this.#connection ??= { isConfirmed: false, nextCheck: 0 });
    if (!connection.isConfirmed && performance.now() >= connection.nextCheck) {
      connection.nextCheck = Infinity;
      this.checkCluster().then(
        (failure) => {
          if (failure) debug('%s is not used: %s', this.endpoint.address.text, failure.details);
          connection.isConfirmed = !failure;
          connection.nextCheck = performance.now() + CONFIRM_PAUSE_MS;
        },
        () => {}, // The client was closed.
      );
    }
    return connection.isConfirmed;
  }

  #failure(error: grpc.ServiceError): Failure {
    const failure = Failure.of(error);
    if (failure.isTransient) this.endpoint.failedAt = performance.now();
    return failure;
  }
}

function encoded(request: Buffer): Buffer {
  return request;
}

/** A node or a proxy. It has a gRPC target of its own, so gRPC resolves its name, and applies no_proxy, by itself. */
export class Endpoint {
  /** When a call has last failed for a reason that another node may not have, by `performance.now()`. */
  failedAt = -Infinity;
  readonly #channels: Record<Purpose, Channel[]> = { calls: [], locks: [], streams: [] };
  readonly #security: ReturnType<Credentials['channelTo']>;
  readonly #lifetime: Lifetime;

  /** @param clusterId for a learned address: each connection must confirm this id before it carries a request or the token */
  constructor(readonly address: Address, credentials: Credentials, lifetime: Lifetime, readonly clusterId?: string) {
    this.#security = credentials.channelTo(address);
    this.#lifetime = lifetime;
  }

  channel(purpose: Purpose): Channel {
    const channels = this.#channels[purpose];
    const free = channels.find(({ streams }) => streams < STREAMS_PER_CHANNEL);
    if (free) return free;
    // Channels with equal options would share a connection.
    const options = { ...CHANNEL_OPTIONS, ...(this.clusterId === undefined && ROUND_ROBIN), ...this.#security.options, 'aitta.connection': randomUUID() };
    const channel = new Channel(this, () => new grpc.Client(`dns:///${this.address.text}`, new Monitored(this.#security.credentials), options), this.#lifetime);
    channels.push(channel);
    return channel;
  }

  close(): void {
    Object.values(this.#channels).forEach((channels) => channels.forEach((channel) => channel.close()));
  }
}

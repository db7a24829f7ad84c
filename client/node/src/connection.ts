import { lookup } from 'node:dns/promises';
import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { BlockList, isIP } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import * as grpc from '@grpc/grpc-js';
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader';
import { AccessDeniedError, AittaError, ClosedError, NotFoundError, OutcomeUnknownError, RejectedError, UnavailableError } from './errors.js';
import type { Message } from './messages.js';

export interface ConnectOptions {
  /**
   * The time for a call with its retries, at most 60,000, and for a broken stream to be resumed. By default 30,000. A frozen
   * node is noticed after 15 s, so a shorter timeout makes calls fail meanwhile.
   */
  timeoutMs?: number;
  /**
   * True to trust the default authorities, or PEM: `ca` has those to trust. `cert` and `key` identify the user if there is
   * no token; create a new client when the certificate has been renewed.
   */
  tls?: boolean | { ca?: string | Buffer; cert?: string | Buffer; key?: string | Buffer };
  /** The name that the certificates of all nodes must have. By default the host of the first endpoint. */
  serverName?: string;
  /** An access token, or a function that returns the current one. */
  token?: string | (() => string);
  /** Whether the token may be sent without TLS to other hosts than localhost and loopback addresses, and through a proxy. */
  allowPlaintextCredentials?: boolean;
}

const PROTO = fileURLToPath(new URL('../proto/', import.meta.url));
const API = loadSync(['aitta/v1/lock.proto', 'google/rpc/status.proto', 'google/rpc/error_details.proto'], {
  includeDirs: [PROTO],
  longs: String,
  enums: String,
  defaults: true,
});
const KV = API['aitta.v1.Kv'] as grpc.ServiceDefinition;
const LOCKING = API['aitta.v1.Locking'] as grpc.ServiceDefinition;

const CHANNEL_OPTIONS: grpc.ChannelOptions = {
  'grpc.service_config': readFileSync(`${PROTO}aitta/v1/service-config.json`, 'utf8'),
  'grpc.service_config_disable_resolution': 1,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc.keepalive_permit_without_calls': 1,
  'grpc.max_reconnect_backoff_ms': 5_000,
  // The nodes limit the size of values. By default, gRPC receives only 4 MiB, and retries only requests of 1 MiB.
  'grpc.max_receive_message_length': -1,
  'grpc.per_rpc_retry_buffer_size': 2 ** 31 - 1,
  'grpc.retry_buffer_size': 2 ** 31 - 1,
};

/** Calls beyond a connection's limit wait without an error. The limit is 1,024 for a node, and often 100 for a proxy. */
const STREAMS_PER_CHANNEL = 90;

const NOT_REJECTED = ['UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'DEADLINE_EXCEEDED', 'CANCELLED', 'UNKNOWN', 'INTERNAL'];
const REJECTIONS: Record<string, typeof RejectedError> = {
  NOT_FOUND: NotFoundError,
  UNAUTHENTICATED: AccessDeniedError,
  PERMISSION_DENIED: AccessDeniedError,
};

/** @internal The gRPC channels of a client. gRPC retries unary calls by the service config; streams are repeated here. */
export class Connection {
  /** What the client must release before it closes. */
  readonly leases = new Set<{ release(): Promise<void> }>();
  readonly timeoutMs: number;
  readonly #token: ConnectOptions['token'];
  readonly #kv: grpc.Client;
  /** Locks have their own round robin, so that a renewal that has timed out is repeated on another node. */
  readonly #locking: grpc.Client;
  /** Streams have connections of their own, so that they never keep a renewal or another call waiting. */
  readonly #streamChannels: { client: grpc.Client; streams: number }[] = [];
  readonly #openStreamChannel: () => grpc.Client;
  readonly #closed = new AbortController();

  static async open(endpoints: string | string[], options: ConnectOptions): Promise<Connection> {
    const hosts = (typeof endpoints === 'string' ? endpoints.split(',') : endpoints).map((endpoint) => {
      const [, host, port] = /^(.+):(\d+)$/.exec(endpoint.trim()) ?? [];
      if (!host) throw new TypeError(`the endpoint '${endpoint}' is not HOST:PORT`);
      return { host, port };
    });
    if (hosts.length === 0) throw new TypeError('give at least one endpoint');
    const exposed = isConfinedToLoopback(options) && hosts.find(({ host }) => !isLoopback(host));
    if (exposed) {
      throw new TypeError(
        `the token would be sent to ${exposed.host}:${exposed.port} without TLS; set tls, or allowPlaintextCredentials if nobody else can read this network`,
      );
    }
    return new Connection(await target(hosts), options.serverName ?? hosts[0].host, hosts[0].port, options);
  }

  private constructor(target: string, name: string, port: string, settings: ConnectOptions) {
    const { timeoutMs = 30_000, tls, token } = settings;
    const [ca, key, cert] = typeof tls === 'object' ? [tls.ca, tls.key, tls.cert].map((pem) => (pem === undefined ? null : Buffer.from(pem))) : [];
    const credentials = tls ? grpc.credentials.createSsl(ca, key, cert) : grpc.credentials.createInsecure();
    const options = {
      ...CHANNEL_OPTIONS,
      'grpc.default_authority': `${name}:${port}`,
      ...(isConfinedToLoopback(settings) && { 'grpc.enable_http_proxy': 0 }),
      ...(tls && { 'grpc.ssl_target_name_override': name.replace(/^\[|]$/g, '') }),
    };
    this.#kv = new grpc.Client(target, credentials, options);
    this.#locking = new grpc.Client(target, credentials, options);
    this.#openStreamChannel = () => new grpc.Client(target, credentials, { ...options, 'grpc.use_local_subchannel_pool': 1 });
    this.timeoutMs = timeoutMs;
    this.#token = token;
    setMaxListeners(0, this.#closed.signal);
  }

  close() {
    this.#closed.abort(new ClosedError('the client is closed', 'CLIENT_CLOSED'));
    this.#kv.close();
    this.#locking.close();
    this.#streamChannels.forEach(({ client }) => client.close());
  }

  async call(method: string, request: Message, signal?: AbortSignal, timeoutMs = this.timeoutMs): Promise<Message> {
    const { path, requestSerialize, responseDeserialize, metadata } = this.#prepare(method, signal);
    const client = method in KV ? this.#kv : this.#locking;
    let stopListening = () => {};
    try {
      return await new Promise((resolve, reject) => {
        const options = { deadline: Date.now() + timeoutMs };
        const call = client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, metadata, options, (failure, response) =>
          failure ? reject(failure) : resolve(response),
        );
        stopListening = this.#onAbort(signal, () => call.cancel());
      });
    } catch (failure) {
      this.#throwIfAborted(signal);
      throw errorOf(failure, request.header?.requestId);
    } finally {
      stopListening();
    }
  }

  /**
   * The responses of a streaming call, which is repeated with a new `request()` when it breaks.
   *
   * @param endless whether to repeat a call that ends without an error too, as a proxy may end it
   */
  async *stream(method: string, request: () => Message, signal: AbortSignal | undefined, endless: boolean): AsyncGenerator<Message, void> {
    let pauseAfter = this.backoff(signal);
    for (;;) {
      const { path, requestSerialize, responseDeserialize, metadata } = this.#prepare(method, signal);
      const channel = this.#channelForStream();
      const call = channel.client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request(), metadata);
      channel.streams++;
      // Cancelling emits an error when the loop below no longer listens, and that would end the process.
      call.on('error', () => {});
      const stopListening = this.#onAbort(signal, () => call.cancel());
      let error: unknown = new UnavailableError('the stream has ended');
      try {
        for await (const response of call) {
          pauseAfter = this.backoff(signal);
          yield response;
        }
        if (!endless) return;
      } catch (failure) {
        error = errorOf(failure);
      } finally {
        stopListening();
        call.cancel();
        channel.streams--;
      }
      await pauseAfter(error);
    }
  }

  /** Returns a function that pauses after a failure. It throws the error if a retry cannot help, or after the timeout. */
  backoff(signal?: AbortSignal): (error: unknown) => Promise<void> {
    let deadline: number | undefined;
    let pause = 50;
    return async (error) => {
      this.#throwIfAborted(signal);
      deadline ??= performance.now() + this.timeoutMs;
      if (!(error instanceof UnavailableError) || performance.now() >= deadline) throw error;
      pause = Math.min(2 * pause, 1000);
      await setTimeout(pause * (0.5 + Math.random() / 2));
    };
  }

  #channelForStream() {
    let channel = this.#streamChannels.find(({ streams }) => streams < STREAMS_PER_CHANNEL);
    if (!channel) this.#streamChannels.push((channel = { client: this.#openStreamChannel(), streams: 0 }));
    return channel;
  }

  #prepare(method: string, signal?: AbortSignal) {
    this.#throwIfAborted(signal);
    const metadata = new grpc.Metadata();
    const token = typeof this.#token === 'function' ? this.#token() : this.#token;
    if (token) metadata.set('authorization', `Bearer ${token.trim()}`);
    return { ...(KV[method] ?? LOCKING[method]), metadata };
  }

  #throwIfAborted(signal?: AbortSignal) {
    signal?.throwIfAborted();
    this.#closed.signal.throwIfAborted();
  }

  #onAbort(signal: AbortSignal | undefined, cancel: () => void): () => void {
    const signals = [this.#closed.signal, signal];
    signals.forEach((each) => each?.addEventListener('abort', cancel));
    return () => signals.forEach((each) => each?.removeEventListener('abort', cancel));
  }
}

function isConfinedToLoopback({ token, tls, allowPlaintextCredentials }: ConnectOptions): boolean {
  return Boolean(token) && !tls && allowPlaintextCredentials !== true;
}

/** No name is resolved, because its address could change later. */
function isLoopback(host: string): boolean {
  const address = host.replace(/^\[|]$/g, '');
  const loopback = new BlockList();
  loopback.addSubnet('127.0.0.0', 8);
  loopback.addAddress('::1', 'ipv6');
  return address.toLowerCase() === 'localhost' || (isIP(address) !== 0 && loopback.check(address, isIP(address) === 4 ? 'ipv4' : 'ipv6'));
}

/** A gRPC target is one DNS name or a list of addresses of one family, so several names are resolved here. */
async function target(hosts: { host: string; port: string }[]): Promise<string> {
  if (hosts.length === 1) return `dns:///${hosts[0].host}:${hosts[0].port}`;
  // The name of a stopped container does not resolve. The other nodes suffice.
  const lookups = await Promise.allSettled(hosts.map(({ host }) => lookup(host.replace(/^\[|]$/g, ''), { all: true })));
  const found = lookups.flatMap((result, i) => (result.status === 'fulfilled' ? result.value.map((one) => ({ ...one, ...hosts[i] })) : []));
  const ipv4 = found.filter(({ family }) => family === 4);
  if (ipv4.length > 0) return `ipv4:${ipv4.map(({ address, port }) => `${address}:${port}`)}`;
  if (found.length > 0) return `ipv6:${found.map(({ address, port }) => `[${address}]:${port}`)}`;
  throw new UnavailableError(`no endpoint can be resolved: ${(lookups[0] as PromiseRejectedResult).reason}`);
}

/** Classifies a failed call by its status code, as kv.proto describes. Only a write has a `requestId`. */
function errorOf(failure: unknown, requestId?: string): unknown {
  const { code, details, metadata: trailers } = failure as grpc.ServiceError;
  if (!(trailers instanceof grpc.Metadata)) return failure;
  const decode = (type: string, data: Buffer): Message => (API[type] as MessageTypeDefinition<object, object>).deserialize(data);
  const [status] = trailers.get('grpc-status-details-bin') as Buffer[];
  const info = status && decode('google.rpc.Status', status).details.find((any: Message) => any.type_url.endsWith('/google.rpc.ErrorInfo'));
  const { reason = '', metadata = {} } = info ? decode('google.rpc.ErrorInfo', info.value) : {};
  const name = grpc.status[code];
  const parts: ConstructorParameters<typeof AittaError> = [`${reason || name}: ${details}`, reason, metadata];
  if (!NOT_REJECTED.includes(name)) return new (REJECTIONS[name] ?? RejectedError)(...parts);
  return requestId ? Object.assign(new OutcomeUnknownError(...parts), { requestId }) : new UnavailableError(...parts);
}

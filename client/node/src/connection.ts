import * as grpc from '@grpc/grpc-js';
import type { Address } from './address.js';
import { HEALTH_CHECK, type Method } from './api.js';
import { Backoff } from './backoff.js';
import type { Credentials } from './credentials.js';
import { Discovery } from './discovery.js';
import { Endpoint, type Purpose } from './endpoint.js';
import { Failure } from './failure.js';
import type { ResponseHeader } from './generated/aitta/v1/kv.js';
import { Lifetime } from './lifetime.js';
import { Renewer } from './renewer.js';
import { Router } from './router.js';
import type { Routes } from './routes.js';

export interface CallSettings {
  signal?: AbortSignal;
  timeoutMs?: number;
  purpose?: Purpose;
  /** The table and the key whose primary should get the call. */
  place?: [table: string, key: Buffer];
  /** That of the request's header, which makes a write safe to retry. */
  requestId?: string;
  /** Whether an earlier attempt at a write may have been applied. `call` keeps it up to date. */
  isRepeated?: boolean;
}

/** A channel that has failed to connect rejects a call at once. */
const DIAGNOSIS_TIMEOUT_MS = 50;

/** A client's calls to the cluster. It retries them, on other nodes if possible, until their timeout. */
export class Connection {
  /** What the client must end before it closes. */
  readonly leases = new Set<{ end(): Promise<void> }>();
  readonly renewer = new Renewer(this);
  readonly lifetime = new Lifetime();
  readonly #credentials: Credentials;
  readonly #router: Router;
  readonly #discovery: Discovery;

  constructor(given: Address[], credentials: Credentials, readonly timeoutMs: number) {
    this.#credentials = credentials;
    this.#router = new Router(given.map((address) => new Endpoint(address, credentials, this.lifetime)));
    this.#discovery = new Discovery(this.#router, credentials, this.lifetime);
  }

  get routes(): Routes {
    return this.#router.routes;
  }

  close(): void {
    this.lifetime.close();
    this.#router.close();
  }

  async call<Request, Response extends object>(method: Method<Request, Response>, request: NoInfer<Request>, settings: CallSettings): Promise<Response> {
    const { signal, timeoutMs = this.timeoutMs, purpose = 'calls', place, requestId } = settings;
    // Encoded at once, because the caller may reuse its buffers.
    const encoded = method.encode(request);
    const backoff = new Backoff(timeoutMs, this.lifetime, signal);
    let failure: Failure | undefined;
    for (;;) {
      this.lifetime.throwIfAborted(signal);
      const channel = this.#router.pick(purpose, place && this.routes.primaryOf(...place));
      if (!channel) {
        if (await backoff.awaitConnection()) continue;
        failure ??= await this.#whyUnreachable(purpose, signal);
        break;
      }
      const outcome = await channel.call(method, encoded, this.#credentials.metadata(), backoff.remainingMs, signal);
      if (!(outcome instanceof Failure)) {
        this.#noteResponse(outcome);
        return outcome;
      }
      // A node's reason says more than the deadline that ends the last attempt.
      if (!failure?.reason || outcome.reason || outcome.isRejection) failure = outcome;
      if (!outcome.isTransient) break;
      this.#discovery.pollSoon();
      if (!method.isIdempotent && !requestId && !outcome.wasHarmless) throw outcome.toOutcomeUnknown();
      // With an id, even a node's error can follow a batch that was applied in part.
      settings.isRepeated ||= requestId !== undefined;
      if (!(await backoff.pause())) break;
    }
    const isDecided = failure.isRejection && (!settings.isRepeated || 'final' in failure.metadata);
    throw method.isIdempotent || isDecided ? failure.toError() : failure.toOutcomeUnknown(requestId);
  }

  /**
   * The responses of a streaming call, which is repeated with a new `request()` when it breaks.
   *
   * @param endless whether to repeat a call that ends without an error too, as a proxy may end it
   */
  async *stream<Request, Response extends object>(
    method: Method<Request, Response>,
    request: () => NoInfer<Request>,
    signal: AbortSignal | undefined,
    endless: boolean,
  ): AsyncGenerator<Response, void> {
    // Runs from the first failure after a response.
    let backoff: Backoff | undefined;
    for (;;) {
      this.lifetime.throwIfAborted(signal);
      const channel = this.#router.pick('streams');
      if (!channel) {
        if (await (backoff ??= this.backoff(signal)).awaitConnection()) continue;
        throw (await this.#whyUnreachable('streams', signal)).toError();
      }
      let failure = endless ? new Failure(grpc.status.UNAVAILABLE, 'the stream has ended') : undefined;
      for await (const outcome of channel.stream(method, method.encode(request()), this.#credentials.metadata(), signal)) {
        if (outcome instanceof Failure) {
          failure = outcome;
        } else {
          backoff = undefined;
          this.#noteResponse(outcome);
          yield outcome;
        }
      }
      this.lifetime.throwIfAborted(signal);
      if (!failure) return;
      if (failure.isRejection || !(await (backoff ??= this.backoff(signal)).pause())) throw failure.toError();
    }
  }

  /** Opens connections ahead of their first call. */
  connect(purpose: Purpose): void {
    if (!this.lifetime.isClosed) this.#router.pick(purpose);
  }

  backoff(signal?: AbortSignal): Backoff {
    return new Backoff(this.timeoutMs, this.lifetime, signal);
  }

  #noteResponse(response: { header?: ResponseHeader }): void {
    // A response can have been buffered when the client was closed.
    if (!this.lifetime.isClosed) this.#discovery.noteResponse(response.header?.epoch);
  }

  /** gRPC tells why a channel has no connection only in the error of a call. */
  async #whyUnreachable(purpose: Purpose, signal?: AbortSignal): Promise<Failure> {
    const causes = this.#router.given.map(async (endpoint) => {
      const failure = await endpoint.channel(purpose).call(HEALTH_CHECK, HEALTH_CHECK.encode(''), new grpc.Metadata(), DIAGNOSIS_TIMEOUT_MS, signal);
      return `${endpoint.address.text}: ${failure ? failure.details : 'connected too late'}`;
    });
    return new Failure(grpc.status.UNAVAILABLE, `no node can be reached. ${(await Promise.all(causes)).join('; ')}`);
  }
}

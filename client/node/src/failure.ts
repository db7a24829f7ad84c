import * as grpc from '@grpc/grpc-js';
import { AccessDeniedError, NotFoundError, OutcomeUnknownError, RejectedError, UnavailableError, type AittaError } from './errors.js';
import { ErrorInfo } from './generated/google/rpc/error_details.js';
import { Status } from './generated/google/rpc/status.js';

const { status } = grpc;
const TRANSIENT = [status.UNAVAILABLE, status.RESOURCE_EXHAUSTED, status.DEADLINE_EXCEEDED];
const NOT_REJECTED = [...TRANSIENT, status.CANCELLED, status.UNKNOWN, status.INTERNAL];
const REJECTIONS: Partial<Record<grpc.status, typeof RejectedError>> = {
  [status.NOT_FOUND]: NotFoundError,
  [status.UNAUTHENTICATED]: AccessDeniedError,
  [status.PERMISSION_DENIED]: AccessDeniedError,
};

/** A failed attempt at a call, classified by its status code as kv.proto describes. */
export class Failure {
  /** @param reason the name of an ErrorReason; empty if the failure did not come from a node */
  constructor(
    readonly code: grpc.status,
    readonly details: string,
    readonly reason = '',
    readonly metadata: Record<string, string> = {},
  ) {}

  static of({ code, details, metadata: trailers }: grpc.StatusObject): Failure {
    const [encoded] = trailers.get('grpc-status-details-bin');
    const found = Buffer.isBuffer(encoded) ? Status.decode(encoded).details.find(({ typeUrl }) => typeUrl.endsWith('/google.rpc.ErrorInfo')) : undefined;
    const info = found && ErrorInfo.decode(found.value);
    return new Failure(code, details, info?.reason, info?.metadata);
  }

  get isRejection(): boolean {
    return !NOT_REJECTED.includes(this.code);
  }

  /** A broken connection has no reason, and can have any code that is not a rejection. */
  get isTransient(): boolean {
    return TRANSIENT.includes(this.code) || (!this.isRejection && !this.reason);
  }

  /** Whether a node has said that this attempt had no effect. */
  get wasHarmless(): boolean {
    return this.isTransient && this.reason !== '' && this.reason !== 'OUTCOME_UNKNOWN';
  }

  /** The error of a call that has had no effect. */
  toError(): AittaError {
    const Class = this.isRejection ? (REJECTIONS[this.code] ?? RejectedError) : UnavailableError;
    return new Class(this.#message(), this.reason, this.metadata);
  }

  toOutcomeUnknown(requestId = ''): OutcomeUnknownError {
    return Object.assign(new OutcomeUnknownError(this.#message(), this.reason, this.metadata), { requestId });
  }

  #message(): string {
    return `${this.reason || status[this.code]}: ${this.details}`;
  }
}

/** The class of an error says whether the request may have had an effect. An aborted call throws its signal's reason. */
export class AittaError extends Error {
  // Each class spells its name, because minifiers rename classes.
  override name = 'AittaError';

  /** @param reason the name of an ErrorReason in errors.proto; empty if the error did not come from a node */
  constructor(message: string, readonly reason = '', readonly metadata: Record<string, string> = {}) {
    super(message);
  }
}

/** Nothing has happened, and a retry would be rejected too. */
export class RejectedError extends AittaError {
  override name = 'RejectedError';
}

/** The table does not exist, or the lease has ended. A missing key is not an error. */
export class NotFoundError extends RejectedError {
  override name = 'NotFoundError';
}

/** The token is missing or unknown, or lacks a permission. */
export class AccessDeniedError extends RejectedError {
  override name = 'AccessDeniedError';
}

/** A read, a watch or a lock has failed in spite of retries. It may succeed later. */
export class UnavailableError extends AittaError {
  override name = 'UnavailableError';
}

/** A write may or may not have happened. To find out, repeat the call with this error's `requestId`. */
export class OutcomeUnknownError extends AittaError {
  override name = 'OutcomeUnknownError';
  /** Empty for `createTable` and `dropTable`, whose outcome `listTables` shows, and for `transact`. */
  requestId = '';
}

/** Some keys of a batch have failed. `results` has each key's result or error, in the order of the request. */
export class BatchError extends AittaError {
  override name = 'BatchError';
  results: unknown[] = [];
}

/** A Redis command has replied with an error. */
export class RedisError extends AittaError {
  override name = 'RedisError';
}

/** `transact` has not committed, because other writes have changed its reads until its timeout. Nothing has happened. */
export class ConflictError extends AittaError {
  override name = 'ConflictError';
}

/** The lock was not granted within the time to wait. */
export class LockTimeoutError extends AittaError {
  override name = 'LockTimeoutError';
}

/** The lock is lost or released. It is the reason of a lease's signal. If `transact` throws it, nothing has happened. */
export class LockLostError extends AittaError {
  override name = 'LockLostError';
}

/** The reason of a KeyLease's signal: the lease is lost, revoked or detached. */
export class LeaseLostError extends AittaError {
  override name = 'LeaseLostError';
}

/** The client was closed, or a TransactionContext was used after its function ended. A write that was in flight may have happened. */
export class ClosedError extends AittaError {
  override name = 'ClosedError';
}

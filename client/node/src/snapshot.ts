import { randomUUID } from 'node:crypto';
import { Kv } from './api.js';
import * as check from './checks.js';
import { AittaError, RejectedError } from './errors.js';
import type { TakeSnapshotResponse } from './generated/aitta/v1/kv.js';
import { Reader } from './reader.js';
import * as requests from './requests.js';
import { keyOfRange } from './routes.js';
import type { TableScope } from './scope.js';
import type { CallOptions, KeyRange } from './types.js';
import { Watch, WATCHED, type WatchOptions } from './watch.js';

/** `prefix` and `tag` name the keys that will be read. If these have one hash tag, the snapshot involves only one partition. */
export interface SnapshotOptions extends Pick<KeyRange, 'prefix' | 'tag'>, CallOptions {
  /** The time after which the snapshot is closed: by default five minutes, and at most one hour. */
  lifetimeMs?: number;
}

const CLOSE_TIMEOUT_MS = 5_000;

/** The snapshot and its watch token, each in base64url. */
const TOKEN = /^([\w-]+)\.([\w-]+)$/;

type Taken = Pick<TakeSnapshotResponse, 'snapshot' | 'watchToken'>;

const watchOptions = check.options(WATCHED);

/** One state of a table. When it is gone, reads are rejected with SNAPSHOT_EXPIRED. */
export class Snapshot extends Reader {
  readonly #scope: TableScope;
  readonly #taken: Taken;
  #closed?: Promise<void>;

  /** @internal */
  static async take(scope: TableScope, options: unknown): Promise<Snapshot> {
    const { signal, lifetimeMs, ...range } = requests.snapshotOptions(options);
    const requestId = randomUUID();
    try {
      const taken = await scope.write(Kv.takeSnapshot, keyOfRange(range), { range, lifetimeMillis: lifetimeMs }, { signal, requestId });
      return new Snapshot(scope.withReading({ snapshot: taken.snapshot }), taken);
    } catch (error) {
      // After a timeout or an abort, only the response may be missing. The caller does not wait any longer.
      if (!(error instanceof RejectedError)) void sendClose(scope, { takeRequestId: requestId });
      throw error;
    }
  }

  /** @internal */
  static open(scope: TableScope, token: string): Snapshot {
    const parts = TOKEN.exec(check.text(token, 'the token'))?.slice(1);
    if (!parts || parts.some((part) => part.length % 4 === 1)) throw new RangeError('this is not the token of a snapshot');
    const [snapshot, watchToken] = parts.map((part) => Buffer.from(part, 'base64url'));
    return new Snapshot(scope.withReading({ snapshot }), { snapshot, watchToken });
  }

  private constructor(scope: TableScope, taken: Taken) {
    super(scope);
    this.#scope = scope;
    this.#taken = taken;
  }

  /** For `Table.openSnapshot`, in any process and any of Aitta's clients. It is safe in a URL. */
  get token(): string {
    return `${this.#taken.snapshot.toString('base64url')}.${this.#taken.watchToken.toString('base64url')}`;
  }

  /** Returns the token. `close` then does nothing, so the snapshot stays open until its lifetime is over or another process closes it. */
  detach(): string {
    this.#closed ??= Promise.resolve();
    return this.token;
  }

  /** Watches exactly the changes after the snapshot. That also works once the snapshot is closed. */
  async watch(options?: Omit<WatchOptions, 'token' | 'list'>): Promise<Watch> {
    check.oneArgument(arguments.length);
    return Watch.open(this.#scope.connection, this.name, { ...watchOptions(options), token: this.#taken.watchToken });
  }

  /** If no node can be reached, the snapshot is closed at the end of its lifetime. */
  close(): Promise<void> {
    return (this.#closed ??= sendClose(this.#scope, { snapshot: this.#taken.snapshot }));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

async function sendClose({ connection, table }: TableScope, which: { snapshot: Buffer } | { takeRequestId: string }): Promise<void> {
  try {
    await connection.call(Kv.closeSnapshot, { table, ...which }, { timeoutMs: Math.min(CLOSE_TIMEOUT_MS, connection.timeoutMs) });
  } catch (error) {
    // The snapshot will expire, so the caller has nothing to do about a failure.
    if (!(error instanceof AittaError)) throw error;
  }
}

import { randomUUID } from 'node:crypto';
import type { Method } from './api.js';
import type { CallSettings, Connection } from './connection.js';
import { ReadConsistency, type ResponseHeader } from './generated/aitta/v1/kv.js';
import type { Positions } from './positions.js';
import type { CallOptions, WriteOptions } from './types.js';

export interface Reading {
  consistency?: ReadConsistency;
  maxStalenessMillis?: bigint;
  /** In place of the others. */
  snapshot?: Buffer;
}

interface TableResponse {
  header?: ResponseHeader;
}

function writeSettings({ signal, requestId }: WriteOptions): CallSettings {
  return { signal, requestId: requestId ?? randomUUID(), isRepeated: requestId !== undefined };
}

/** Sends the calls of one table: it adds the table's name, the consistency and the header. `key` only chooses the node. */
export class TableScope {
  readonly #positions: Positions;
  readonly #reading: Reading;

  constructor(readonly connection: Connection, readonly table: string, positions: Positions, reading: Reading) {
    this.#positions = positions;
    this.#reading = reading;
  }

  /** The same table, read in another way. */
  withReading(reading: Reading): TableScope {
    return new TableScope(this.connection, this.table, this.#positions, reading);
  }

  read<Request, Response extends TableResponse>(
    method: Method<Request, Response>,
    key: Buffer | undefined,
    request: NoInfer<Request>,
    { signal }: CallOptions,
  ): Promise<Response> {
    return this.#call(method, key, request, true, { signal });
  }

  /** @param mayRead for Execute, of which only the node knows whether it reads or writes */
  write<Request, Response extends TableResponse>(
    method: Method<Request, Response>,
    key: Buffer | undefined,
    request: NoInfer<Request>,
    options: WriteOptions,
    mayRead = false,
  ): Promise<Response> {
    return this.#call(method, key, request, mayRead, writeSettings(options));
  }

  /** A write whose items can fail one by one. What such an error means depends on the `attempts`. */
  async writeBatch<Request, Response extends TableResponse>(
    method: Method<Request, Response>,
    key: Buffer | undefined,
    request: NoInfer<Request>,
    options: WriteOptions,
  ): Promise<Response & { attempts: CallSettings }> {
    const attempts = writeSettings(options);
    return { ...(await this.#call(method, key, request, false, attempts)), attempts };
  }

  async #call<Request, Response extends TableResponse>(
    method: Method<Request, Response>,
    key: Buffer | undefined,
    request: NoInfer<Request>,
    reads: boolean,
    settings: CallSettings,
  ): Promise<Response> {
    const { snapshot, ...reading } = this.#reading;
    const level = reads && !snapshot ? (reading.consistency ?? this.connection.routes.defaultConsistency(this.table)) : ReadConsistency.STRONG;
    // A default that is not known yet may be SESSION.
    const seen = level === ReadConsistency.SESSION || level === undefined ? this.#positions.all(this.connection.routes.clusterId) : undefined;
    // Any replica serves a weaker read, and the primary may be far away.
    if (key && (level === ReadConsistency.STRONG || level === ReadConsistency.LEASE)) settings.place = [this.table, key];
    const whole = Object.assign({ table: this.table, header: { requestId: settings.requestId, seen, snapshot } }, reads && reading, request);
    const response = await this.connection.call(method, whole, settings);
    this.#positions.learn(this.connection.routes.clusterId, response.header?.positions ?? []);
    return response;
  }
}

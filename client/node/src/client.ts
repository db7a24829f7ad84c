import { parseAddress } from './address.js';
import { Admin, Kv } from './api.js';
import * as check from './checks.js';
import { Connection } from './connection.js';
import { Credentials, SECURITY_OPTIONS, type SecurityOptions } from './credentials.js';
import { ReadConsistency } from './generated/aitta/v1/kv.js';
import { MAX_TIMER_MS } from './lifetime.js';
import { Positions } from './positions.js';
import { consistency } from './requests.js';
import { TableScope } from './scope.js';
import { Table } from './table.js';
import type { CallOptions, Consistency } from './types.js';

export interface ConnectOptions extends SecurityOptions {
  /**
   * The time for a call with its retries, and for a broken stream to be resumed. By default 30,000. A frozen node is noticed
   * after 15 s, so a shorter timeout makes calls fail meanwhile.
   */
  timeoutMs?: number;
}

export interface TableOptions {
  /** For reads. Absent: the table's default. */
  consistency?: Consistency;
  /** Bounds the age of eventual reads. */
  maxStalenessMs?: number;
}

/** CreateTableRequest and TableOptions in admin.proto describe these options and their defaults. */
export interface CreateTableOptions extends CallOptions {
  partitions?: number;
  replicas?: number;
  singlePartition?: boolean;
  defaultTtlMs?: number;
  defaultConsistency?: Consistency;
  maxValueBytes?: number;
  orderedIndex?: boolean;
  previousValues?: boolean;
}

export interface TableInfo {
  name: string;
  partitions: number;
  replicas: number;
}

const connectOptions = check.options({ ...SECURITY_OPTIONS, timeoutMs: check.positiveMillis });
const tableOptions = check.options({ consistency, maxStalenessMs: check.positiveMillis });
const createTableOptions = check.options({
  signal: check.signal,
  partitions: check.positiveInt32,
  replicas: check.positiveInt32,
  singlePartition: check.boolean,
  defaultTtlMs: check.millis,
  defaultConsistency: consistency,
  maxValueBytes: check.positiveInt32,
  orderedIndex: check.boolean,
  previousValues: check.boolean,
});
const tableName = check.nonEmpty(check.text);

/**
 * Creates a client, which connects at its first call, and then learns the other nodes. Create one, share it, and close it at the end.
 *
 * @param endpoints HOST:PORT of nodes or proxies, as an array or separated by commas. A name may have the addresses of several nodes.
 */
export async function connect(endpoints: string | string[] = '127.0.0.1:7400', options?: ConnectOptions): Promise<Client> {
  const given = check.array(check.text)(typeof endpoints === 'string' ? endpoints.split(',') : endpoints, 'the endpoints').map(parseAddress);
  if (given.length === 0) throw new TypeError('give at least one endpoint');
  const { timeoutMs = 30_000, ...security } = connectOptions(options);
  if (timeoutMs > MAX_TIMER_MS) throw new RangeError(`timeoutMs must be at most ${MAX_TIMER_MS}`);
  return new Client(new Connection(given, new Credentials(security, given), Number(timeoutMs)));
}

export class Client {
  readonly #connection: Connection;
  /** By table name, so that a session spans all Table objects of this client. */
  readonly #positions = new Map<string, Positions>();

  /** @internal */
  constructor(connection: Connection) {
    this.#connection = connection;
  }

  table(name = 'default', options?: TableOptions): Table {
    tableName(name, "the table's name");
    const { consistency, maxStalenessMs } = tableOptions(options);
    if (maxStalenessMs !== undefined && consistency === ReadConsistency.SESSION) throw new TypeError("maxStalenessMs does not bound 'session' reads");
    const positions = this.#positions.get(name) ?? new Positions();
    this.#positions.set(name, positions);
    return new Table(new TableScope(this.#connection, name, positions, { consistency, maxStalenessMillis: maxStalenessMs }));
  }

  /** Returns the table once it accepts writes. Rejected with TABLE_EXISTS if it exists. */
  async createTable(name: string, options?: CreateTableOptions): Promise<Table> {
    const { signal, partitions, replicas, singlePartition, defaultTtlMs, defaultConsistency, ...rest } = createTableOptions(options);
    const settings = { defaultTimeToLiveMillis: defaultTtlMs, defaultReadConsistency: defaultConsistency, ...rest };
    const request = { name: tableName(name, "the table's name"), partitions, replicas, singlePartition, options: settings };
    await this.#connection.call(Admin.createTable, request, { signal });
    return this.table(name);
  }

  /** The tables that the caller may see. */
  async listTables(options?: CallOptions): Promise<TableInfo[]> {
    const { tables } = await this.#connection.call(Admin.listTables, {}, check.callOptions(options));
    return tables.map(({ name, partitions, replicas }) => ({ name, partitions, replicas }));
  }

  /** Removes a table and its data. */
  async dropTable(name: string, options?: CallOptions): Promise<void> {
    await this.#connection.call(Admin.dropTable, { name: tableName(name, "the table's name") }, check.callOptions(options));
  }

  /** The time by which keys expire. */
  async clusterTime(options?: CallOptions): Promise<Date> {
    return new Date(Number((await this.#connection.call(Kv.getTime, {}, check.callOptions(options))).nowMillis));
  }

  /** Releases the client's locks, revokes its leases, and ends its calls and watches with ClosedError. */
  async close(): Promise<void> {
    try {
      await Promise.all([...this.#connection.leases].map((lease) => lease.end()));
    } finally {
      this.#connection.close();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

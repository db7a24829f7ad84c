import { Connection, type ConnectOptions } from './connection.js';
import { millis } from './messages.js';
import { Table } from './table.js';

export interface TableOptions {
  /** For reads. Absent: the table's default. */
  consistency?: 'strong' | 'eventual';
  /** Bounds the age of eventual reads. */
  maxStalenessMs?: number;
}

/**
 * Creates a client, which connects at its first call. Create one, share it, and close it at the end.
 *
 * @param endpoints HOST:PORT of several nodes, as an array or separated by commas; their names are resolved once, here. Or one
 *   endpoint, such as a proxy or a name with the addresses of all nodes, which gRPC resolves again when needed.
 */
export async function connect(endpoints: string | string[] = '127.0.0.1:7400', options: ConnectOptions = {}): Promise<Client> {
  return new Client(await Connection.open(endpoints, options));
}

export class Client {
  readonly #connection: Connection;

  /** @internal */
  constructor(connection: Connection) {
    this.#connection = connection;
  }

  table(name = 'default', { consistency, maxStalenessMs }: TableOptions = {}): Table {
    const level = `READ_CONSISTENCY_${(consistency ?? 'unspecified').toUpperCase()}`;
    return new Table(this.#connection, name, { consistency: level, maxStalenessMillis: millis(maxStalenessMs) });
  }

  /** Releases the client's locks, and ends its calls and watches with ClosedError. */
  async close(): Promise<void> {
    try {
      await Promise.all([...this.#connection.leases].map((lease) => lease.release()));
    } finally {
      this.#connection.close();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

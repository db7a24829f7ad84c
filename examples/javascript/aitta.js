// What a client of Aitta needs beyond the generated calls: error reasons, routing to a key's primary, writes
// that can be retried, a resumable watch. Uses only the public protos; copy what you need.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import grpc from '@grpc/grpc-js';
import protoLoader from '@grpc/proto-loader';

const DEADLINE_MILLIS = 10_000;
const TRIES = 5;

// 64-bit numbers come as strings, since a JavaScript number cannot hold all of them.
const definition = protoLoader.loadSync(['aitta/v1/kv.proto', 'aitta/v1/admin.proto', 'errors.proto'], {
  // protobufjs brings google/api/annotations.proto, which these files import.
  includeDirs: ['../../src/main/proto', '.', 'node_modules/protobufjs']
    .map((dir) => fileURLToPath(new URL(dir, import.meta.url))),
  keepCase: true, longs: String, enums: String, defaults: true,
});
const { aitta: { v1: aitta }, google: { rpc } } = grpc.loadPackageDefinition(definition);

// ---- calls and their errors ----

/** One unary call, as a promise. */
function call(client, method, request) {
  const deadline = Date.now() + DEADLINE_MILLIS;
  return new Promise((resolve, reject) => {
    client[method](request, { deadline }, (error, response) => (error ? reject(explained(error)) : resolve(response)));
  });
}

/** Adds `reason` and `metadata` from the error's ErrorInfo, and `retryMillis` from its RetryInfo. */
function explained(error) {
  const [bytes] = error.metadata?.get('grpc-status-details-bin') ?? [];
  for (const { type_url, value } of bytes ? rpc.Status.deserialize(bytes).details : []) {
    if (type_url.endsWith('/google.rpc.ErrorInfo')) {
      const { reason, metadata } = rpc.ErrorInfo.deserialize(value);
      Object.assign(error, { reason, metadata });
    } else if (type_url.endsWith('/google.rpc.RetryInfo')) {
      const { seconds, nanos } = rpc.RetryInfo.deserialize(value).retry_delay;
      error.retryMillis = seconds * 1000 + nanos / 1e6;
    }
  }
  return error;
}

// ---- which partition a key belongs to ----

const CRC16 = Uint16Array.from({ length: 256 }, (_, first) => {
  let crc = first << 8;
  for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  return crc;
});

/** The slot of a hash tag or whole key: CRC-16/XMODEM modulo 16384. */
export function slotOf(bytes) {
  let crc = 0;
  for (const byte of bytes) crc = ((crc << 8) & 0xffff) ^ CRC16[(crc >>> 8) ^ byte];
  return crc % 16384;
}

/** Hashes only the hash tag if the key has one: "user:{42}:name" goes where "42" goes. */
export function slotOfKey(key) {
  const open = key.indexOf('{');
  const close = open < 0 ? -1 : key.indexOf('}', open + 1);
  return slotOf(close > open + 1 ? key.subarray(open + 1, close) : key);
}

// ---- a table ----

export class Table {
  #session;
  #sequence = 0;

  /** Looks up the table on any node, creates it if it is missing, and connects to all nodes. */
  static async open(endpoint, name, options) {
    const admin = new aitta.Admin(endpoint, grpc.credentials.createInsecure());
    const kv = new aitta.Kv(endpoint, grpc.credentials.createInsecure());
    try {
      await call(admin, 'CreateTable', { name, ...options }).catch((error) => {
        if (error.reason !== 'TABLE_EXISTS') throw error;
      });
      // A session starts by the cluster's clock. This machine's may be wrong.
      const { now_millis } = await call(kv, 'GetTime', {});
      return new Table(name, await call(admin, 'GetTopology', {}), now_millis);
    } finally {
      admin.close();
      kv.close();
    }
  }

  constructor(name, { epoch, nodes, partitions }, startedMillis) {
    this.#session = { client_id: randomBytes(16), started_millis: startedMillis };
    this.name = name;
    this.epoch = epoch;
    this.nodes = nodes.map(({ id }) => id);
    this.ranges = partitions.filter(({ table }) => table === name);
    this.partitions = this.ranges.length;
    this.clients = nodes.map((node) => new aitta.Kv(node.grpc_endpoint, grpc.credentials.createInsecure()));
    this.primaries = new Map(this.ranges.map(
      ({ partition, replicas }) => [partition, replicas.find(({ role }) => role === 'ROLE_PRIMARY')?.node]));
  }

  close() {
    this.clients.forEach((client) => client.close());
  }

  partitionOf(key) {
    const slot = slotOfKey(key);
    return this.ranges.find(({ first_slot, last_slot }) => first_slot <= slot && slot <= last_slot).partition;
  }

  primaryOf(key) {
    return this.primaries.get(this.partitionOf(key));
  }

  /** Returns the client for the primary's node. Retries go to other nodes, which forward the request. */
  client(key, tries = 1) {
    const first = Math.max(0, this.nodes.indexOf(this.primaryOf(key)));
    return this.clients[(first + tries - 1) % this.clients.length];
  }

  /** The response says where the partition is now, if that has changed since the epoch we know. */
  async #call(client, method, request, session) {
    const header = { epoch: this.epoch, session };
    const response = await call(client, method, { header, table: this.name, ...request });
    const route = response.header?.route;
    if (route) this.primaries.set(route.partition, route.primary_node);
    return response;
  }

  read(key, method, request) {
    return this.#call(this.client(key), method, request);
  }

  /**
   * Retries a write with the same sequence number, so that it is applied once even if the first attempt succeeded.
   * There is one write in flight at a time, so all before this one have completed or been abandoned.
   */
  async write(key, method, request) {
    this.#sequence += 1;
    const session = { ...this.#session, sequence: this.#sequence, acknowledged_below: this.#sequence };
    for (let tries = 1; ; tries++) {
      try {
        return await this.#call(this.client(key, tries), method, request, session);
      } catch (error) {
        // An error without a reason did not come from a node: the connection broke, or the call timed out.
        const unknown = !error.reason || error.reason === 'OUTCOME_UNKNOWN';
        if (tries === TRIES || !(error.retryMillis || unknown)) throw error;
        await sleep((error.retryMillis ?? 100) * tries * (0.5 + Math.random()));
      }
    }
  }

  /**
   * Changes as they happen, with the token to resume after them. The first response has none: it confirms the watch.
   * A stream that breaks is opened again; after TOKEN_EXPIRED the caller has to read everything anew.
   */
  async *watch(what, token) {
    for (let tries = 1; ; tries++) {
      const client = this.client(what.key ?? what.prefix ?? Buffer.of(), tries);
      const stream = client.Watch({ table: this.name, ...what, token });
      try {
        for await (const response of stream) {
          if (response.token.length > 0) token = response.token; // An empty one means: keep the one before.
          yield { events: response.events, token };
        }
      } catch (error) {
        if (explained(error).code !== grpc.status.UNAVAILABLE) throw error;
        await sleep(error.retryMillis ?? 100);
      } finally {
        stream.cancel();
      }
    }
  }
}

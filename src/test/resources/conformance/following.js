// How the Node.js package finds and chooses nodes. The nodes are mocks on loopback, so that a test can move, replace and break them
// at once. routing.json is beside this file.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createTcpServer } from 'node:net';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as grpc from '@grpc/grpc-js';
import { connect, OutcomeUnknownError } from 'aitta-client';
import { AdminDefinition, NodeState, Role } from './node_modules/aitta-client/dist/generated/aitta/v1/admin.js';
import { Event_Kind, KeyError_Kind, KvDefinition, ReadConsistency } from './node_modules/aitta-client/dist/generated/aitta/v1/kv.js';
import { LockingDefinition, RenewAllResponse_Result as Result } from './node_modules/aitta-client/dist/generated/aitta/v1/lock.js';
import { ErrorInfo } from './node_modules/aitta-client/dist/generated/google/rpc/error_details.js';
import { Status } from './node_modules/aitta-client/dist/generated/google/rpc/status.js';
import { slotOf } from './node_modules/aitta-client/dist/routes.js';

const VECTORS = JSON.parse(readFileSync(new URL('routing.json', import.meta.url), 'utf8'));
const LIMIT = { timeout: 120_000 };

/** The addresses of names. No other name resolves. */
const hosts = new Map();
dns.promises.lookup = async (name) => {
  if (!hosts.has(name)) throw new Error(`${name} is unknown`);
  return [{ address: hosts.get(name), family: 4 }];
};

/** A node whose `handlers` respond, and that records the `requests`, `tokens` and `watches` that it gets. */
async function startNode(t, cluster, at = '127.0.0.1:0') {
  const server = new grpc.Server();
  const node = { requests: [], tokens: new Set(), processes: new Map(), watches: [], probes: 0, stop: () => server.forceShutdown() };
  node.handlers = { getTopology: () => cluster, listNodes: () => cluster, acquire: () => ({ acquired: true, ifHeld: {} }), renew: () => ({ held: true }) };
  node.handlers.renewAll = ({ locks }) => ({ locks: locks.map(() => Result.HELD) });
  const serve = (path, decode, respond) => {
    const handle = (call, done) => {
      call.metadata.get('authorization').forEach((token) => node.tokens.add(token));
      node.processes.set(path.split('/').at(-1), call.metadata.get('aitta-process')[0]);
      Promise.try(respond, call.request, call.getPeer()).then((response) => done(null, Buffer.from(response)), done);
    };
    server.register(path, handle, (bytes) => bytes, decode, 'unary');
  };
  for (const { fullName, methods } of [KvDefinition, LockingDefinition, AdminDefinition]) {
    for (const [key, { name, requestType, responseType }] of Object.entries(methods)) {
      serve(`/${fullName}/${name}`, requestType.decode, (request, peer) => {
        node.requests.push({ method: key, peer, ...request });
        const response = { header: { epoch: cluster.epoch }, value: Buffer.from(node.address), found: true, ...node.handlers[key]?.(request) };
        return responseType.encode(responseType.fromPartial(response)).finish();
      });
    }
  }
  const { requestType, responseType } = KvDefinition.methods.watch;
  const encode = (response) => Buffer.from(responseType.encode(responseType.fromPartial(response)).finish());
  server.unregister('/aitta.v1.Kv/Watch');
  server.register('/aitta.v1.Kv/Watch', (call) => node.watches.push(call), encode, requestType.decode, 'serverStream');
  serve('/grpc.health.v1.Health/Check', (bytes) => String(bytes.subarray(2)), (service) => {
    node.probes++;
    return service === `cluster/${cluster.clusterId}` ? [] : fail(grpc.status.NOT_FOUND);
  });
  const port = await new Promise((resolve, reject) => server.bindAsync(at, grpc.ServerCredentials.createInsecure(), (error, bound) => (error ? reject(error) : resolve(bound))));
  t.after(node.stop);
  return Object.assign(node, { port, address: at.replace(/\d+$/, port) });
}

function fail(code, reason) {
  throw errorOf(code, reason);
}

/** Only the error of a node has a reason. */
function errorOf(code, reason) {
  const metadata = new grpc.Metadata();
  if (reason) {
    const details = [{ typeUrl: 'type.googleapis.com/google.rpc.ErrorInfo', value: ErrorInfo.encode(ErrorInfo.create({ reason })).finish() }];
    metadata.set('grpc-status-details-bin', Buffer.from(Status.encode(Status.create({ code, details })).finish()));
  }
  return Object.assign(new Error('the mock fails'), { code, metadata });
}

const newCluster = (clusterId = 'ours') => ({ clusterId, epoch: 1, nodes: [] });

function advertise(cluster, ...nodes) {
  cluster.epoch++;
  cluster.nodes = nodes.map(({ address }) => ({ id: address, grpcEndpoint: address, state: NodeState.UP }));
}

async function clientOf(t, endpoints, options) {
  const client = await connect(endpoints, { timeoutMs: 60_000, ...options });
  t.after(() => client.close());
  return client;
}

/** A mock's value is its address. */
const servedBy = async (table) => String((await table.get('k')).value);
const requestsOf = (node, wanted) => node.requests.filter(({ method }) => method === wanted);

async function until(t, condition) {
  while (!(await condition())) await sleep(20, undefined, { signal: t.signal });
}

describe('a client', { concurrency: true }, () => {
  it('follows the cluster when all nodes are replaced', LIMIT, async (t) => {
    const cluster = newCluster();
    let node = await startNode(t, cluster);
    advertise(cluster, node);
    const table = (await clientOf(t, node.address)).table();
    for (let i = 0; i < 2; i++) {
      const next = await startNode(t, cluster);
      advertise(cluster, node, next);
      await until(t, async () => (await servedBy(table)) && next.probes > 0);
      node.stop();
      advertise(cluster, (node = next));
      equal(await servedBy(table), next.address);
    }
  });

  it('resolves the names of a list again', LIMIT, async (t) => {
    const old = await startNode(t, newCluster());
    const moved = await startNode(t, newCluster(), `127.0.0.2:${old.port}`);
    hosts.set('moving.test', '127.0.0.1');
    const table = (await clientOf(t, `missing.test:${old.port},moving.test:${old.port}`)).table();
    equal(await servedBy(table), old.address);
    hosts.set('moving.test', '127.0.0.2');
    old.stop();
    equal(await servedBy(table), moved.address);
  });

  it('stays with a tunnel, and sends no token to another cluster at an advertised address', LIMIT, async (t) => {
    const cluster = newCluster();
    const [tunnel, stranger] = [await startNode(t, cluster), await startNode(t, newCluster('theirs'))];
    advertise(cluster, stranger);
    Object.assign(cluster, {
      tables: [{ name: 'default', options: { defaultReadConsistency: ReadConsistency.STRONG } }],
      partitions: [{ table: 'default', lastSlot: 16_383, replicas: [{ node: stranger.address, role: Role.PRIMARY }] }],
    });
    const table = (await clientOf(t, tunnel.address, { token: 'secret' })).table();
    await until(t, async () => (await servedBy(table)) && stranger.probes > 1);
    deepEqual([[...tunnel.tokens], [...stranger.tokens], stranger.requests], [['Bearer secret'], [], []]);
  });

  it('sends nothing to another cluster that has taken over a learned address, and returns to the address with its own', LIMIT, async (t) => {
    const cluster = newCluster();
    const [given, learned] = [await startNode(t, cluster), await startNode(t, cluster, '127.0.0.3:0')];
    advertise(cluster, given, learned);
    Object.assign(cluster, {
      tables: [{ name: 'default', options: { defaultReadConsistency: ReadConsistency.STRONG } }],
      partitions: [{ table: 'default', lastSlot: 16_383, replicas: [{ node: learned.address, role: Role.PRIMARY }] }],
    });
    const table = (await clientOf(t, given.address, { token: 'secret' })).table();
    await until(t, async () => (await servedBy(table)) === learned.address);
    learned.stop();
    const stranger = await startNode(t, newCluster('theirs'), learned.address);
    await until(t, async () => (await servedBy(table)) && (stranger.probes > 1 || stranger.tokens.size > 0));
    deepEqual([[...stranger.tokens], stranger.requests], [[], []]);
    stranger.stop();
    await startNode(t, cluster, learned.address);
    await until(t, async () => (await servedBy(table)) === learned.address);
  });

  it('renews a lease on a connection without uploads, and again after an internal error or an unknown result', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    const results = [() => fail(grpc.status.INTERNAL, 'INTERNAL'), () => Result.UNSPECIFIED];
    node.handlers.renewAll = () => ({ locks: [results.shift()?.() ?? Result.HELD] });
    const table = (await clientOf(t, node.address)).table();
    await using lease = await table.lock('l', { leaseMs: 20_000 });
    await table.set('k', Buffer.alloc(2 ** 20));
    await until(t, () => requestsOf(node, 'renewAll').length > 2 || !lease.held);
    ok(lease.held);
    ok(requestsOf(node, 'renewAll').every(({ peer }) => peer !== requestsOf(node, 'set')[0].peer));
  });

  it('loses a lease whose renewals have no result', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    node.handlers.renewAll = () => ({ locks: [Result.UNSPECIFIED] });
    await using lease = await (await clientOf(t, node.address)).table().lock('l', { leaseMs: 1000 });
    await until(t, () => lease.signal.aborted);
    ok(lease.signal.reason.message.includes('not renewed in time'));
  });

  it('renews leases and locks together, and gives each its own result', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    node.handlers.grantLease = ({ holder }) => ({ lease: holder });
    node.handlers.renewAll = ({ leases, locks }) => ({
      leases: leases.map((id) => (id === 'ended' && leases.length + locks.length === 3 ? Result.LOST : Result.HELD)),
      locks: locks.map(() => Result.HELD),
    });
    const table = (await clientOf(t, node.address)).table();
    const held = await Promise.all([table.lock('l'), table.lease(10_000, { holder: 'alive' }), table.lease(10_000, { holder: 'ended' })]);
    await until(t, () => held[2].signal.aborted);
    deepEqual(held.map((lease) => lease.held), [true, true, false]);
    ok(node.processes.get('RenewAll').startsWith(`${process.pid}@`));
  });

  it('renews one by one in an older cluster', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    node.handlers.renewAll = () => fail(grpc.status.UNIMPLEMENTED);
    node.handlers.grantLease = () => ({ lease: 'id' });
    const table = (await clientOf(t, node.address)).table();
    const [lock, lease] = [await table.lock('l'), await table.lease()];
    await until(t, () => requestsOf(node, 'renew').length > 0 && lease.signal.aborted);
    deepEqual([lock.held, requestsOf(node, 'keepAlive').length], [true, 1]);
  });

  it('computes the slots of the test vectors', () => {
    for (const { key, hex, slot } of VECTORS.slots) equal(slotOf(hex ? Buffer.from(hex, 'hex') : Buffer.from(key)), slot, key ?? hex);
  });

  for (const route of VECTORS.routes) {
    it(`routes the test vector: ${route.case}`, LIMIT, async (t) => {
      const cluster = {};
      const isBehindProxy = route.given.startsWith('proxy');
      const mocks = new Map();
      let text = JSON.stringify(VECTORS.topology);
      for (const name of new Set([route.given, ...text.match(/[\w.]+\.test:\d+/g)])) {
        mocks.set(name, await startNode(t, isBehindProxy && name !== route.given ? newCluster('theirs') : cluster));
        text = text.replaceAll(name, mocks.get(name).address);
      }
      const constants = { state: NodeState, role: Role };
      Object.assign(cluster, JSON.parse(text, (key, value) => constants[key]?.[value.replace(/^(NODE_STATE|ROLE)_/, '')] ?? value));
      const table = (await clientOf(t, mocks.get(route.given).address)).table(route.table);
      const writes = () => route.oneOf.flatMap((name) => requestsOf(mocks.get(name), 'set')).length;
      // The routes are in use once a node is probed, but a node only once it is connected.
      await until(t, async () => (await table.exists('k')) && [...mocks.values()].some(({ probes }) => probes > 0));
      await until(t, async () => {
        const before = writes();
        for (let i = 0; i < 6; i++) await table.set(route.key, '');
        return writes() - before === 6;
      });
    });
  }

  it('retries a write on another node with the same id, and then takes no rejection for the outcome', LIMIT, async (t) => {
    const nodes = [await startNode(t, newCluster()), await startNode(t, newCluster())];
    const table = (await clientOf(t, nodes.map(({ address }) => address))).table();
    await until(t, async () => (await servedBy(table)) !== (await servedBy(table)));
    const codes = [grpc.status.UNAVAILABLE, grpc.status.PERMISSION_DENIED];
    nodes.forEach(({ handlers }) => (handlers.increment = () => fail(codes.shift())));
    const error = await table.increment('n').catch((thrown) => thrown);
    ok(error instanceof OutcomeUnknownError);
    deepEqual(nodes.map((node) => requestsOf(node, 'increment').map(({ header }) => header.requestId)), [[error.requestId], [error.requestId]]);
  });

  it('takes only a final rejection of a key for proof after an attempt with an unknown outcome', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    const table = (await clientOf(t, node.address)).table();
    const items = [{}, { final: 'true' }].map((metadata) => ({ error: { kind: KeyError_Kind.REJECTED, metadata } }));
    let failures = 0;
    node.handlers.multiSet = node.handlers.multiDelete = () => (failures-- > 0 ? fail(grpc.status.UNAVAILABLE) : { writes: items, deletes: items });
    for (const write of [() => table.multiSet([['a', ''], ['b', '']]), () => table.multiDelete(['a', 'b'])]) {
      failures = 0;
      deepEqual((await write().catch(({ results }) => results)).map(({ name }) => name), ['RejectedError', 'RejectedError']);
      failures = 1;
      const [open, final] = await write().catch(({ results }) => results);
      deepEqual([open.name, final.name], ['OutcomeUnknownError', 'RejectedError']);
      equal(open.requestId, node.requests.findLast(({ method }) => method.startsWith('multi')).header.requestId);
    }
  });

  it('does not repeat the drop of a table that may have happened', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    node.handlers.dropTable = () => fail(grpc.status.UNAVAILABLE);
    await rejects((await clientOf(t, node.address)).dropTable('t'), OutcomeUnknownError);
    equal(requestsOf(node, 'dropTable').length, 1);
  });

  it('lets a scan leave its snapshot only if it is relaxed', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    node.handlers.scanPage = ({ cursor, relaxed }) =>
      cursor.length === 0 ? { cursor: Buffer.of(1) } : relaxed ? { entries: [{}] } : fail(grpc.status.FAILED_PRECONDITION);
    const table = (await clientOf(t, node.address)).table();
    await rejects(table.scan().next(), { name: 'RejectedError' });
    equal((await table.scan({ relaxed: true }).next()).done, false);
  });

  it('ends a scan at its limit, unless its cursor is wanted', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    node.handlers.scanPage = () => ({ entries: [{}], cursor: Buffer.of(1) });
    const table = (await clientOf(t, node.address)).table();
    const endsAtLimit = async (read) => {
      node.requests.length = 0;
      await read();
      return requestsOf(node, 'scanPage').map((request) => request.endsAtLimit);
    };
    const twoPages = () => Array.fromAsync(table.scan({ limit: 2, pageSize: 1 }));
    deepEqual(await endsAtLimit(twoPages), [false, true]);
    deepEqual(await endsAtLimit(() => table.scanPage({ limit: 1 })), [false]);
  });

  it('repeats a commit with its id, and never by running the function again', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    const table = (await clientOf(t, node.address)).table('default', { consistency: 'eventual' });
    const codes = [grpc.status.UNAVAILABLE, grpc.status.OK, grpc.status.UNAVAILABLE, grpc.status.PERMISSION_DENIED];
    node.handlers.transaction = () => (codes[0] === grpc.status.OK ? { succeeded: !codes.shift() } : fail(codes.shift()));
    const write = async (tx) => tx.set('k', (await tx.get('k')).value);
    await table.transact(write);
    const [first, second] = requestsOf(node, 'transaction').map(({ header }) => header.requestId);
    ok(first && first === second);
    await rejects(table.transact(write), OutcomeUnknownError);
    deepEqual(requestsOf(node, 'get').map(({ consistency }) => consistency), [ReadConsistency.STRONG, ReadConsistency.STRONG]);
  });

  it('tells the holder of a key lease of its end', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    node.handlers.grantLease = () => ({ lease: 'id' });
    node.handlers.renewAll = () => ({ leases: [Result.LOST] });
    await using lease = await (await clientOf(t, node.address)).table().lease(10_000);
    await until(t, () => lease.signal.aborted);
    deepEqual([lease.signal.reason.name, lease.held, requestsOf(node, 'renewAll').length], ['LeaseLostError', false, 1]);
  });

  it('mirrors no part of a listing or a transaction', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    const end = { kind: Event_Kind.END_OF_LISTING };
    const listed = (key) => ({ kind: Event_Kind.LISTED, key: Buffer.from(key) });
    const send = (token, ...events) => node.watches.at(-1).write({ token: Buffer.from(token), events });
    const nextToken = async (cause) => {
      const count = node.watches.length;
      cause();
      await until(t, () => node.watches.length > count);
      return String(node.watches.at(-1).request.token);
    };
    const failWatch = (code, reason) => node.watches.at(-1).emit('error', errorOf(code, reason));
    const tokenAfter = (code, reason) => nextToken(() => failWatch(code, reason));

    const opening = (await clientOf(t, node.address)).table().mirror();
    await until(t, () => node.watches.length > 0);
    send('1', listed('a'), end);
    using mirror = await opening;
    const first = mirror.state;
    send('', { kind: Event_Kind.DELETE, key: Buffer.from('a') });
    equal(await tokenAfter(grpc.status.UNAVAILABLE), '1');
    send('2');
    // A restore has replaced the table.
    equal(await tokenAfter(grpc.status.NOT_FOUND, 'TABLE_NOT_FOUND'), '');
    send('3', listed('lost'));
    equal(await tokenAfter(grpc.status.FAILED_PRECONDITION, 'TOKEN_EXPIRED'), '');
    send('4', listed('b'));
    equal(await tokenAfter(grpc.status.UNAVAILABLE), '4');
    deepEqual([mirror.state === first, [...first.keys()], mirror.error.reason], [true, ['a'], 'TOKEN_EXPIRED']);
    send('5', end);
    const second = await mirror.waitForChange(first);
    deepEqual([[...second.keys()], mirror.error], [['b'], undefined]);
    equal(await nextToken(() => send('6', { kind: 99 })), '');
    failWatch(grpc.status.PERMISSION_DENIED, 'PERMISSION_DENIED');
    await rejects(mirror.waitForChange(second), { name: 'AccessDeniedError' });
  });

  it('sends a lease read to the primary', LIMIT, async (t) => {
    const cluster = newCluster();
    const [given, primary] = [await startNode(t, cluster), await startNode(t, cluster)];
    advertise(cluster, given, primary);
    Object.assign(cluster, {
      tables: [{ name: 'default' }],
      partitions: [{ table: 'default', lastSlot: 16_383, replicas: [{ node: primary.address, role: Role.PRIMARY }] }],
    });
    const table = (await clientOf(t, given.address)).table('default', { consistency: 'lease' });
    await until(t, async () => (await servedBy(table)) === primary.address);
    equal(requestsOf(primary, 'get')[0].consistency, ReadConsistency.LEASE);
  });

  it('lets a node send megabytes ahead', LIMIT, async (t) => {
    const server = createHttp2Server();
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close());
    const read = (await clientOf(t, `127.0.0.1:${server.address().port}`)).table().get('k');
    const [stream] = await once(server, 'stream');
    await until(t, () => stream.session.state.remoteWindowSize >= 2 ** 20);
    ok(stream.session.remoteSettings.initialWindowSize >= 2 ** 20);
    stream.respond({ ':status': 200, 'grpc-status': grpc.status.NOT_FOUND }, { endStream: true });
    await rejects(read, { name: 'NotFoundError' });
  });

  it('keeps a connection on which data arrives but no response to a ping, and leaves a silent one', LIMIT, async (t) => {
    // An empty SETTINGS frame, and a WINDOW_UPDATE of one byte.
    const [settings, windowUpdate] = ['000000040000000000', '00000408000000000000000001'].map((hex) => Buffer.from(hex, 'hex'));
    const accept = async () => {
      const server = createTcpServer();
      await once(server.listen(0, '127.0.0.1'), 'listening');
      t.after(() => server.close());
      const client = await clientOf(t, `127.0.0.1:${server.address().port}`);
      const ended = rejects(client.table().get('k'), { name: 'ClosedError' });
      const [socket] = await once(server, 'connection');
      socket.on('error', () => {}).resume().write(settings);
      t.after(() => (socket.destroy(), ended));
      return socket;
    };
    const busy = await accept();
    const timer = setInterval(() => busy.write(windowUpdate), 500);
    t.after(() => clearInterval(timer));
    await sleep(1_000);
    const silent = await accept();
    await until(t, () => silent.destroyed);
    ok(!busy.destroyed);
  });

  it('sends the newest positions of the newest table in a session read', LIMIT, async (t) => {
    const node = await startNode(t, newCluster());
    const client = await clientOf(t, node.address);
    const seen = [[0, 9n, 1n], [1, 5n, 2n], [1, 4n, 2n], [2, 3n, 2n], [0, 10n, 1n]].map(([partition, index, tableEpoch]) => ({ partition, index, tableEpoch }));
    for (const position of seen) {
      node.handlers.set = () => ({ header: { positions: [position] } });
      await client.table().set('k', '');
    }
    for (const consistency of ['session', undefined, 'eventual']) await client.table('default', { consistency }).get('k');
    deepEqual(requestsOf(node, 'get').map(({ header }) => header.seen), [[seen[1], seen[3]], [seen[1], seen[3]], []]);
  });
});

describe('with a proxy in the environment, a client', () => {
  it('asks it for each host of a list that is not in no_proxy', LIMIT, async (t) => {
    const asked = new Set();
    const proxy = createServer().on('connect', ({ url }, socket) => (asked.add(url), socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')));
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    t.after(() => proxy.close());
    Object.assign(process.env, { grpc_proxy: `http://127.0.0.1:${proxy.address().port}`, no_grpc_proxy: '', no_proxy: '127.0.0.1' });
    const node = await startNode(t, newCluster());
    const table = (await clientOf(t, `remote.test:7400,${node.address}`)).table();
    equal(await servedBy(table), node.address);
    await until(t, () => asked.size > 0);
    deepEqual([...asked], ['remote.test:7400']);
  });

  it('ignores a proxy of another kind', LIMIT, async (t) => {
    Object.assign(process.env, { grpc_proxy: 'socks5://proxy.test:1080', no_grpc_proxy: '', no_proxy: '' });
    const node = await startNode(t, newCluster());
    equal(await servedBy((await clientOf(t, node.address)).table()), node.address);
  });
});

// The Node.js package changes the meaning of no argument and no result. The node and the environment are those of features.js.
import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { connect } from 'aitta-client';

const NODE = `localhost:${process.env.PORT}`;
const client = await connect(NODE, { tls: { ca: readFileSync(process.env.CA) }, token: process.env.WRITER });
const table = client.table();
const K = 'strict';
const ONE = { set: K, value: 'changed' };
let version;

before(async () => ({ version } = await table.set(K, '1')));
after(() => client.close());

/** Each call must fail with this class of error, and leave the key as it was. */
function rejected(title, errorClass, calls) {
  test(title, async () => {
    for (const call of calls) await rejects(async () => call(), errorClass, String(call));
    equal((await table.get(K)).version, version);
  });
}

test('each method rejects an unknown option', async () => {
  const election = table.election('strict election');
  await using snapshot = await table.snapshot();
  const methods = [
    [{ connect }, { connect: [NODE] }],
    [client, { table: ['default'], createTable: ['never'], listTables: [], dropTable: ['never'], clusterTime: [] }],
    [table, { get: [K], exists: [K], timeToLive: [K], set: [K, 'v'], delete: [K], increment: [K, 1], append: [K, 'v'], setFields: [K, [['f', 'v']]] }],
    [table, { expire: [K, 1], persist: [K], multiGet: [[K]], multiSet: [[[K, 'v']]], multiDelete: [[K]], transaction: [{ then: [ONE] }] }],
    [table, { execute: [['DEL', K]], scan: [], scanPage: [], count: [], deleteRange: [], flush: [], watch: [], lock: ['strict lock'], election: ['e'] }],
    [table, { transact: [(tx) => tx.delete(K)], snapshot: [], lease: [600_000], mirror: [] }],
    [table, { openSnapshot: [snapshot.token], grantLease: [600_000], takeOverLease: ['id'], revokeLease: ['id'], register: [K, 'v', 600_000] }],
    [snapshot, { get: [K], watch: [] }],
    [election, { campaign: ['v'], leader: [], observe: [] }],
  ];
  const listed = methods.flatMap(([, calls]) => Object.keys(calls));
  const all = [client, table, Object.getPrototypeOf(table), snapshot, election].flatMap((target) => Object.getOwnPropertyNames(Object.getPrototypeOf(target)));
  deepEqual(all.filter((name) => !listed.includes(name) && !['constructor', 'close', 'token', 'detach'].includes(name)), []);
  for (const [target, calls] of methods) {
    for (const [name, args] of Object.entries(calls)) {
      for (const options of [{ unknown: true }, 'text', 60, null, new Map(), AbortSignal.timeout(60_000)]) {
        await rejects(async () => (await target[name](...args, options))?.next?.(), TypeError, `${name} with ${options}`);
      }
    }
  }
  equal((await table.get(K)).version, version);
});

rejected('an unknown property within an argument is an error', TypeError, [
  () => table.transaction({ if: [{ key: K, exists: false }], then: [ONE] }),
  () => table.transaction({ then: [{ ...ONE, ttl: 60 }] }),
  () => table.transaction({ then: [{ ...ONE, delete: K }] }),
  () => table.transaction({ when: [{ key: K, equals: 'other' }], then: [ONE] }),
  () => table.set(K, 'v', { onlyIf: { version, value: 'other' } }),
  () => table.set(K, 'v', { onlyIf: {} }),
  () => table.multiSet([[K, 'v', { ttlMs: 1 }]]),
  () => table.transaction({ then: [{ deleteRange: { prefix: K, limit: 1 } }] }),
  () => table.transaction({ when: [{ range: { prefix: 'none' }, empty: true, key: K }], then: [ONE] }),
  () => table.transact((tx) => tx.set(K, 'v', { onlyIf: { exists: false } })),
  () => table.transact((tx) => tx.delete(K, { onlyIf: { exists: false } })),
  () => table.transact((tx) => tx.scan({ cursor: Buffer.of(1) })),
  () => table.scan({ prefix: K }, { limit: 1 }).next(),
  () => table.election('e').campaign('v', { holder: 'other' }),
  () => connect(NODE, { tls: { CA: 'pem' } }),
]);

rejected('a wrong type is an error', TypeError, [
  () => table.set(K, 'v', { ttlMs: '60' }),
  () => table.set(K, 'v', { ttlMs: null }),
  () => table.set(K, 'v', { onlyIf: null }),
  () => table.set(K, 'v', { onlyIf: { exists: 'false' } }),
  () => table.set(K, 'v', { onlyIf: { exists: undefined } }),
  () => table.set(K, 'v', { requestId: 7 }),
  () => table.increment(K, '1'),
  () => table.increment(K, true),
  () => table.expire(K),
  () => table.transaction([ONE]),
  () => table.transaction({ when: { key: K, exists: false }, then: [ONE] }),
  () => table.deleteRange({ start: K, end: undefined }),
  () => table.transaction({ then: [{ deleteRange: { start: K, end: undefined } }] }),
  () => table.transact((tx) => tx.deleteRange({ start: K, end: undefined })),
  () => table.transaction({ when: [{ range: undefined, empty: false }], then: [ONE] }),
  () => table.transaction({ then: [ONE, { scan: K }] }),
  () => table.transact({ then: [ONE] }),
  () => table.set(K, 'v', { lease: 10_000 }),
  () => table.set(K, 'v', { lease: { id: 'copied' } }),
  () => table.lease('10000'),
  () => table.set(K, 'v', { lease: 'id', keepLease: true }),
  () => table.transact((tx) => tx.require('lock')),
  () => table.watch({ list: 'no' }),
  () => table.scan({ keysOnly: 'no' }).next(),
  () => table.scanPage({ cursor: null }),
  () => table.watch({ token: 'dG9rZW4=' }),
  () => table.election('e').campaign(),
  () => client.table(7),
  () => client.table('default', { consistency: 'linearizable' }),
  () => connect(NODE, { tls: 'false' }),
  () => connect(NODE, { timeoutMs: '5000' }),
  () => connect('localhost:70000'),
]);

rejected('a value that would become another one, or none, is an error', RangeError, [
  () => table.set(`${K}\ud800`, 'v'),
  () => table.set(K, '\udc00'),
  () => table.set(K, 'v', { requestId: '' }),
  () => table.set(K, 'v', { ttlMs: 2 ** 64 }),
  () => table.set(K, 'v', { onlyIf: { version: 2n ** 64n + version } }),
  () => table.increment(K, 2 ** 53 + 2),
  () => table.execute(['SET', K, NaN]),
  () => table.deleteRange({ prefix: K, tag: '' }),
  () => table.deleteRange({ prefix: K, end: '' }),
  () => table.scan({ limit: 0.5 }).next(),
  () => table.scan({ limit: -1 }).next(),
  () => table.scanPage({ limit: 0 }),
  () => table.transaction({ then: [ONE, { scan: {}, limit: 0 }] }),
  () => table.set(K, 'v', { lease: '' }),
  () => table.lease(10),
  () => table.revokeLease(''),
  async () => table.openSnapshot('no token'),
  () => table.snapshot({ lifetimeMs: 0 }),
  () => table.watch({ token: Buffer.alloc(0) }),
  () => client.table('default', { consistency: 'eventual', maxStalenessMs: 0 }),
  () => connect(NODE, { timeoutMs: NaN }),
  () => connect(NODE, { token: '' }),
]);

test('an error does not show the token', async () => {
  await rejects(connect(NODE, { token: 'secret\nline' }), ({ message }) => !message.includes('secret'));
  throws(() => client.table(''), RangeError);
});

test('results keep their bytes', async () => {
  const names = [Buffer.of(0xfe), Buffer.of(0xff), Buffer.from('\ufffd'), Buffer.from('\ufefftext')];
  await table.delete('strict hash');
  await table.execute(['HSET', 'strict hash', ...names.flatMap((name) => [name, name])]);
  const hash = await table.execute(['HGETALL', 'strict hash']);
  equal(hash.size, names.length);
  for (const [name, value] of hash) deepEqual(Buffer.from(name), value);
  deepEqual(await table.execute(['EVAL', 'return {ok = ARGV[1]}', 0, Buffer.of(0xff)]), Buffer.of(0xff));
  const election = table.election('strict election');
  const lease = await election.campaign('\ufeffann', { leaseMs: 600_000 });
  equal(await election.leader(), '\ufeffann');
  await lease.release();
});

test('numbers keep their values', async () => {
  await table.delete('strict number');
  equal(await table.execute(['INCRBY', 'strict number', 2 ** 60]), 2n ** 60n);
  const watch = await table.watch({ key: 'strict ttl' });
  await table.set('strict ttl', '', { ttlMs: 2 ** 60 });
  ok((await watch.poll(Infinity)).expiresAt > new Date());
  watch.close();
});

test('bytes are taken at the call, also from another realm as under Jest', async () => {
  const value = runInNewContext('Uint8Array.of(1)');
  const written = table.set('strict bytes', value);
  value[0] = 2;
  await written;
  deepEqual((await table.get('strict bytes')).value, Buffer.of(1));
});

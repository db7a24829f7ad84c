// Each feature of the Node.js package, on a node with TLS and tokens. ConformanceIT sets PORT, CA, CERT, KEY, WRITER and READER.
// The process must exit by itself, which shows that a closed client leaves no timer or connection behind.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { BoundSocket, isIP } from 'node:net';
import { after, beforeEach, test } from 'node:test';
import tls from 'node:tls';
import * as aitta from 'aitta-client';
import { Duplicates } from './node_modules/aitta-client/dist/watch.js';

const NODE = `localhost:${process.env.PORT}`;
// A port that rejects connections, and that nobody else can take.
const unused = new BoundSocket({ host: '127.0.0.1', port: 0 });
const DEAD = `127.0.0.1:${unused.address().port}`;
const SECURE = { tls: { ca: readFileSync(process.env.CA) }, token: process.env.WRITER };
const client = await aitta.connect([DEAD, NODE], { serverName: 'aitta.test', ...SECURE });
const table = client.table();

async function keysOf(entries) {
  const keys = [];
  for await (const { key } of entries) keys.push(String(key));
  return keys;
}

async function first(items, matches = () => true) {
  for await (const item of items) if (matches(item)) return item;
}

beforeEach(async () => table.multiDelete([...(await keysOf(table.scan({ keysOnly: true }))), 'a']));
after(() => client.close().then(() => unused.close()));

test('keys', async () => {
  equal(await table.get('k'), null);
  const { version } = await table.set('k', Uint8Array.of(255), { ttlMs: 600_000, onlyIf: { exists: false } });
  equal((await table.set('k', 'other', { onlyIf: { exists: false } })).applied, false);
  const { ttlMs, ...found } = await table.get('k');
  deepEqual(found, { value: Buffer.of(255), version });
  ok(ttlMs > 1000 && ttlMs <= 600_000);
  ok(await table.persist('k'));
  equal((await table.get('k')).ttlMs, undefined);
  ok(await table.expire('k', 600_000));
  equal(await table.append('k', 'ä'), 3);
  equal(await table.delete('k', { onlyIf: { version } }), false);
  ok((await table.exists('k')) && (await table.delete('k')));
  equal(await client.table('default', { consistency: 'eventual', maxStalenessMs: 5000 }).exists('never'), false);
});

test('concurrent writes, and a repeated request id, are applied once', async () => {
  equal(new Set(await Promise.all(Array.from({ length: 50 }, () => table.increment('n')))).size, 50);
  for (let i = 0; i < 2; i++) equal(await table.increment('n', 2n ** 60n, { requestId: 'node' }), 2n ** 60n + 50n);
  await rejects(table.increment('n', 0.5), RangeError);
});

test('other types are rejected, and change nothing', async () => {
  await table.set('k', 'v');
  for (const wrong of [undefined, null, 42, 42n, {}, new ArrayBuffer(1), Float32Array.of(1.5)]) await rejects(table.set('k', wrong), TypeError);
  await rejects(table.execute(['SET', 'k', undefined]), TypeError);
  for (const wrong of [{ k: 'w' }, ['kw']]) await rejects(table.multiSet(wrong), TypeError);
  equal(String((await table.get('k')).value), 'v');
});

test('more watches than a connection carries', { timeout: 120_000 }, async () => {
  const watches = await Promise.all(Array.from({ length: 1100 }, () => table.watch({ key: 'many too' })));
  await (await table.lock('beside')).release();
  await table.set('many too', '1');
  for (const watch of watches) equal(String((await first(watch)).value), '1');
});

test('a message above 4 MiB', async () => {
  const watch = await table.watch({ key: 'large' });
  await table.set('large', Buffer.alloc(4 * 2 ** 20));
  for (const { value } of [await table.get('large'), await first(watch), await first(table.scan({ prefix: 'large' }))]) equal(value.length, 4 * 2 ** 20);
});

test('batches', async () => {
  equal((await table.multiSet(new Map([['a', '1'], ['b', '2']]), { ttlMs: 600_000 })).length, 2);
  deepEqual((await table.multiGet(['a', 'x', 'b'])).map((read) => read && String(read.value)), ['1', null, '2']);
  await table.execute(['SADD', 'set', 'member']);
  await rejects(table.multiGet(['a', 'set']), (batch) => batch instanceof aitta.BatchError && batch.results[1].reason === 'WRONG_TYPE');
  deepEqual(await table.multiDelete(['a', 'x']), [true, false]);
});

test('transactions', async () => {
  const then = [{ set: 'a', value: '1', ttlMs: 600_000 }, { append: 'a', value: '0' }, { increment: 'a', amount: 5 }, { persist: 'a' }];
  const done = await table.transaction({ when: [{ key: 'a', version: 0n }], then: [...then, { expire: 'a', ttlMs: 600_000 }, { delete: 'b' }] });
  deepEqual([done.succeeded, done.results[1].length, done.results[2].number], [true, 2, 15n]);
  const failed = await table.transaction({ when: [{ key: 'a', value: '1' }], otherwise: [{ get: 'a' }] });
  deepEqual([failed.succeeded, String(failed.results[0].value)], [false, '15']);
});

test('scans of several pages', async () => {
  const keys = Array.from({ length: 60 }, (_, i) => `s${10 + i}`);
  await table.multiSet(keys.map((key) => [key, Buffer.alloc(100_000)]));
  deepEqual((await keysOf(table.scan({ prefix: 's' }))).sort(), keys);
  deepEqual(await keysOf(table.scan({ start: 's15', end: 't', ordered: true, limit: 50 })), keys.slice(5, 55));
});

test('previous values', async () => {
  const { version, previous } = await table.set('k', 'first', { returnPrevious: true });
  equal(previous, null);
  const first = { value: Buffer.from('first'), version };
  deepEqual(await table.set('k', 'second', { returnPrevious: true, onlyIf: { exists: false } }), { applied: false, version, previous: first });
  deepEqual(await table.delete('k', { returnPrevious: true }), { applied: true, existed: true, version: 0n, previous: first });
});

test('ranges, pages and hashes', async () => {
  await table.multiSet(['{r}1', '{r}2', '{r}3', 'other'].map((key) => [key, 'v']));
  const version = await table.setFields('{r}4', new Map([['f', 'v'], ['g', '']]));
  deepEqual([await table.timeToLive('{r}4'), await table.timeToLive('missing')], [{ version }, null]);
  const page = await table.scanPage({ prefix: '{r}', ordered: true, limit: 3 });
  const { entries } = await client.table().scanPage({ prefix: '{r}', ordered: true, cursor: page.cursor });
  deepEqual([await keysOf(page.entries), entries[0].type, entries[0].fields], [['{r}1', '{r}2', '{r}3'], 'hash', 2]);
  deepEqual(await keysOf(table.scan({ prefix: '{r}', ordered: true, pageSize: 2, limit: 3 })), ['{r}1', '{r}2', '{r}3']);
  await table.deleteRange({ prefix: '{r}', start: '{r}2' });
  const { keys, exact } = await table.count({ tag: 'r' });
  deepEqual([keys, exact], [1, true]);
  await table.flush();
  deepEqual(await table.scanPage({ prefix: '{r}' }), { entries: [] });
});

test('a table of its own, with session reads', async () => {
  const own = await client.createTable('node-own', { partitions: 2, replicas: 1, defaultTtlMs: 600_000, defaultConsistency: 'session' });
  await rejects(client.createTable('node-own'), { name: 'RejectedError', reason: 'TABLE_EXISTS' });
  await own.set('k', 'v');
  ok((await own.get('k')).ttlMs > 0);
  deepEqual((await client.listTables()).find(({ name }) => name === 'node-own'), { name: 'node-own', partitions: 2, replicas: 1 });
  await client.dropTable('node-own');
  await rejects(client.dropTable('node-own'), aitta.NotFoundError);
  ok((await client.clusterTime()) > new Date('2020-01-01'));
});

test('Redis commands', async () => {
  equal(await table.execute(['HSET', 'h', 'f', 1]), 1);
  deepEqual(await table.execute(['HGETALL', 'h']), new Map([['f', Buffer.from('1')]]));
  deepEqual(await table.execute(['HMGET', 'h', 'f', 'g']), [Buffer.from('1'), null]);
  deepEqual([await table.execute(['SET', 'k', 'v']), await table.execute(['ZINCRBY', 'z', 1.5, 'm'])], ['OK', 1.5]);
  await rejects(table.execute(['LPUSH', 'h', 'x']), aitta.RedisError);
});

test('a watch continues after a token', async () => {
  const watch = await table.watch({ prefix: 'w' });
  await table.set('w', '1');
  equal(String((await first(watch)).value), '1');
  await table.execute(['HSET', 'wh', 'f', 'v']);
  const { collection } = await first(await table.watch({ prefix: 'w', token: watch.token }), ({ kind }) => kind === 'fields_changed');
  deepEqual([collection.type, collection.command, String(collection.fields[0].value)], ['hash', 'hset', 'v']);
});

test('a poll that times out or is cancelled loses no change and no progress', { timeout: 120_000 }, async () => {
  const watch = await table.watch({ key: 'polled' });
  const start = watch.token;
  equal(await watch.poll(0), null);
  await rejects(watch.poll(Infinity, { signal: AbortSignal.timeout(1) }), { name: 'TimeoutError' });
  for (const value of ['1', '2']) await table.set('polled', value);
  const values = [];
  while (values.length < 2 || Buffer.compare(watch.token, start) === 0) {
    const change = await watch.poll(1);
    if (change) values.push(String(change.value));
  }
  deepEqual(values, ['1', '2']);
  const ended = rejects(watch.poll(Infinity), aitta.ClosedError);
  watch.close();
  await ended;
});

test('a stream that breaks within a log entry loses and repeats nothing', () => {
  const events = [[0, 7, 'a'], [1, 2, 'c'], [0, 8, 'a'], [0, 8, 'a'], [0, 8, 'b']].map(([partition, index, key]) => ({ partition, index, key }));
  const duplicates = new Duplicates();
  ok(events.slice(0, 3).every((event) => duplicates.admit(event)));
  duplicates.beginStream();
  deepEqual(events.map((event) => duplicates.admit(event)), [false, false, false, true, true]);
});

test('a lock excludes others, and fences its holder', async () => {
  const lease = await table.lock('lock', { leaseMs: 600_000 });
  const write = async () => (await table.transaction({ when: [lease.ifHeld], then: [{ set: 'a', value: '' }] })).succeeded;
  await rejects(table.lock('lock', { waitMs: 100 }), aitta.LockTimeoutError);
  ok(lease.held && (await write()));
  await lease[Symbol.asyncDispose]();
  ok(!lease.held && !(await write()));
  const second = await table.lock('lock', { leaseMs: 5000, waitMs: 60_000 });
  ok(second.token > lease.token);
  await table.delete('lock');
  if (second.held) await once(second.signal, 'abort');
  ok(second.signal.reason instanceof aitta.LockLostError);
});

test('elections', async () => {
  const election = table.election('election');
  const leaders = election.observe();
  equal((await leaders.next()).value, null);
  const lease = await election.campaign('ann', { leaseMs: 600_000 });
  deepEqual([(await leaders.next()).value, await election.leader()], ['ann', 'ann']);
  await lease.release();
  equal((await leaders.next()).value, null);
  await leaders.return();
});

test('a signal cancels a call, a watch, and the wait for a lock', async () => {
  const lease = await table.lock('cancelled', { leaseMs: 600_000 });
  const controller = new AbortController();
  const { signal } = controller;
  const watch = await table.watch({ key: 'idle', signal });
  const calls = [first(watch), table.lock('cancelled', { leaseMs: 600_000, signal }), table.get('k', { signal })];
  controller.abort();
  await Promise.all(calls.map((call) => rejects(call, { name: 'AbortError' })));
  await lease.release();
  await (await table.lock('cancelled', { waitMs: 60_000 })).release();
});

test('closing releases locks and ends watches', async () => {
  const other = await aitta.connect(NODE, SECURE);
  const lease = await other.table().lock('closed', { leaseMs: 600_000 });
  const closed = await other.table().watch({ key: 'idle' });
  const reading = first(closed);
  closed.close();
  equal(await reading, undefined);
  const ended = rejects(first(await other.table().watch({ key: 'idle' })), aitta.ClosedError);
  await other.close();
  await ended;
  deepEqual([lease.held, await table.election('closed').leader()], [false, null]);
});

test('a token without TLS stays on loopback', async () => {
  for (const host of ['192.0.2.1', '127.0.0.1.invalid', '[2001:db8::1]']) await rejects(aitta.connect([NODE, `${host}:7400`], { token: () => 'secret' }), /without TLS/);
  await (await aitta.connect([NODE, DEAD, '[::1]:7400'], { token: 'secret' })).close();
  await (await aitta.connect('192.0.2.1:7400', { token: 'secret', allowPlaintextCredentials: true })).close();
});

test('TLS to an IP address sends no server name that Node.js rejects', async (t) => {
  const tlsConnect = t.mock.method(tls, 'connect');
  const other = await aitta.connect(`127.0.0.1:${process.env.PORT}`, SECURE);
  t.after(() => other.close());
  equal(await other.table().get('k'), null);
  deepEqual([...new Set(tlsConnect.mock.calls.map(({ arguments: [{ servername }] }) => isIP(servername)))], [0]);
});

test('errors', async (t) => {
  async function tableOf(endpoint, options) {
    const other = await aitta.connect(endpoint, options);
    t.after(() => other.close());
    return other.table();
  }
  await rejects(client.table('missing').get('k'), { name: 'NotFoundError', reason: 'TABLE_NOT_FOUND' });
  const reader = await tableOf(NODE, { ...SECURE, token: () => process.env.READER });
  equal(await reader.get('k'), null);
  await rejects(reader.set('k', 'v'), aitta.AccessDeniedError);
  await rejects(reader.set('k', 'v', { requestId: 'again' }), aitta.OutcomeUnknownError);
  await table.set('text', 'no number');
  await rejects(table.increment('text', 1, { requestId: 'again' }), aitta.RejectedError);
  const app = await tableOf(NODE, { tls: { ...SECURE.tls, cert: readFileSync(process.env.CERT), key: readFileSync(process.env.KEY) } });
  await rejects(app.set('k', 'v'), /the user 'app'/);
  await rejects((await tableOf(NODE, { ...SECURE, serverName: 'other.test', timeoutMs: 500 })).get('k'), aitta.UnavailableError);
  const dead = await tableOf(DEAD, { timeoutMs: 200 });
  await rejects(dead.watch(), aitta.UnavailableError);
  const unknown = await dead.increment('n').catch((error) => error);
  ok(unknown instanceof aitta.OutcomeUnknownError);
  equal(await table.increment('n', 1, { requestId: unknown.requestId }), 1n);
});

// Snapshots, ranges, transactions as functions, leases, listings and mirrors in the Node.js package. The argument is a node's endpoint.
import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { affects, ClosedError, ConflictError, connect, LeaseLostError, LockLostError } from 'aitta-client';

const NODE = process.argv[2];
const client = await connect(NODE, { timeoutMs: 120_000 });
const table = await client.createTable('node-metadata', { partitions: 4, previousValues: true, defaultConsistency: 'session' });

const keys = (entries) => Array.fromAsync(entries, ({ key }) => String(key));
const pairs = (entries) => Array.fromAsync(entries, ({ key, value }) => [String(key), String(value)]);
const fill = (...names) => table.multiSet(names.map((name) => [name, name]));
const take = (watch, length) => Array.fromAsync({ length }, () => watch.poll(Infinity));

/** The results of the function's runs, if another client writes these keys after the first one. */
async function runs(body, ...written) {
  const results = [];
  await table.transact(async (tx) => results.push(await body(tx)) === 1 && fill(...written));
  return results;
}

beforeEach(() => table.flush());
after(async () => {
  await client.dropTable(table.name);
  await client.close();
});

test('all reads of a snapshot and its watch begin at the same state', async () => {
  await fill('a', 'b', 'c');
  const snapshot = await table.snapshot();
  await table.transaction({ then: [{ delete: 'a' }, { set: 'd', value: 'new' }] });
  deepEqual([String((await snapshot.get('a')).value), await snapshot.exists('d'), await snapshot.timeToLive('d')], ['a', false, null]);
  deepEqual((await snapshot.multiGet(['a', 'd'])).map(Boolean), [true, false]);
  deepEqual([await keys(snapshot.scan({ reverse: true, pageSize: 1 })), (await snapshot.count({ exact: true })).keys], [['c', 'b', 'a'], 3]);
  await snapshot[Symbol.asyncDispose]();
  await rejects(snapshot.get('a'), { reason: 'SNAPSHOT_EXPIRED' });
  using watch = await snapshot.watch();
  deepEqual((await keys(await take(watch, 2))).sort(), ['a', 'd']);
});

test('a snapshot of a hash tag has only its keys', async () => {
  await fill('{t}a');
  await using snapshot = await table.snapshot({ tag: 't', lifetimeMs: 600_000 });
  await fill('{t}b');
  deepEqual(await keys(snapshot.scan({ prefix: '{t}' })), ['{t}a']);
  await rejects(snapshot.get('other'), { reason: 'BAD_SNAPSHOT' });
});

test('another client continues a detached snapshot from its cursor', async () => {
  await fill('a', 'b', 'c');
  const snapshot = await table.snapshot();
  const { entries, cursor } = await snapshot.scanPage({ ordered: true, limit: 1 });
  const token = snapshot.detach();
  await snapshot.close();
  await table.delete('b');
  await using other = await connect(NODE, { timeoutMs: 120_000 });
  const opened = other.table(table.name).openSnapshot(token);
  using watch = await opened.watch();
  deepEqual(await keys([...entries, ...(await opened.scanPage({ ordered: true, cursor })).entries, ...(await take(watch, 1))]), ['a', 'b', 'c', 'b']);
  await opened.close();
  await rejects(snapshot.get('a'), { reason: 'SNAPSHOT_EXPIRED' });
});

test('ranges in transactions', async () => {
  await fill('a1', 'a2', 'a3', 'b');
  const holds = async (...when) => (await table.transaction({ when })).succeeded;
  const { results: [scan, , { count }] } = await table.transaction({
    when: [{ range: { prefix: 'a' }, empty: false }, { range: { prefix: 'c' }, empty: true }],
    then: [{ scan: { prefix: 'a' }, reverse: true, limit: 2 }, { deleteRange: { start: 'a2', end: 'b' } }, { count: {} }],
  });
  deepEqual([await keys(scan.entries), scan.hasMore, count], [['a3', 'a2'], true, 2]);
  const { unchanged } = await table.scanPage({ withCondition: true });
  deepEqual([await holds({ range: { prefix: 'a' }, empty: true }), await holds(unchanged)], [false, true]);
  await fill('a2');
  equal(await holds(unchanged), false);
});

test('a function sees its own writes like a Map', async () => {
  let seed = 1;
  const below = (bound) => (seed = (seed * 48_271) % (2 ** 31 - 1)) % bound;
  const pick = (items) => items[below(items.length)];
  const names = ['a', 'b', 'a{t}', 'b{t}'].flatMap((head) => Array.from({ length: 12 }, (_, i) => head + i)).sort();
  const model = new Map();

  async function step(tx) {
    const [name, kind, first] = [pick(names), below(100), below(names.length - 1)];
    const range = pick([{ prefix: name[0] }, { tag: 't' }, { prefix: name.slice(0, 4) }, { start: names[first], end: pick(names.slice(first + 1)) }]);
    const { prefix = '', tag = '', start = '', end = '~' } = range;
    const inside = names.filter((each) => each.startsWith(prefix) && each.includes(tag) && start <= each && each < end);
    const present = inside.filter((each) => model.has(each));
    if (kind < 15) {
      tx.increment(name, -7);
      model.set(name, String(Number(model.get(name) ?? 0) - 7));
    } else if (kind < 40) {
      tx.set(name, String(seed));
      model.set(name, String(seed));
    } else if (kind < 50) {
      tx.delete(name);
      model.delete(name);
    } else if (kind < 53) {
      tx.deleteRange(range);
      present.forEach((each) => model.delete(each));
    } else if (kind < 60) {
      equal(await tx.count(range), present.length);
    } else if (kind < 70) {
      deepEqual((await tx.multiGet(inside)).map((read) => read?.value.toString()), inside.map((each) => model.get(each)));
    } else {
      const [reverse, limit] = [pick([false, true]), pick([undefined, 0, 1, 2, 5])];
      const expected = (reverse ? present.reverse() : present).slice(0, limit).map((each) => [each, model.get(each)]);
      deepEqual(await pairs(tx.scan({ ...range, reverse, limit })), expected);
    }
  }

  for (let i = 0; i < 25; i++) {
    await table.transact((tx) => Array.fromAsync({ length: 20 }, () => step(tx)), { timeoutMs: 0 });
    deepEqual(new Map(await pairs(table.scan())), model);
  }
});

test('concurrent functions lose no update', async () => {
  await Promise.all(Array.from({ length: 10 }, () => table.transact(async (tx) => tx.set(`item${await tx.count({ prefix: 'item' })}`, ''))));
  deepEqual(await keys(table.scan({ ordered: true })), Array.from({ length: 10 }, (_, i) => `item${i}`));
});

test('a function that only reads runs again, unless it has read one key', async () => {
  deepEqual(await runs(async (tx) => (await tx.multiGet(['a', 'b'])).map(Boolean), 'a'), [[false, false], [true, false]]);
  deepEqual(await runs((tx) => tx.count({ prefix: 'b' }), 'b'), [0, 1]);
  deepEqual(await runs((tx) => tx.get('c'), 'c'), [null]);
});

test('only the pages that were read are conditions', async () => {
  await fill(...Array.from({ length: 100 }, (_, i) => `k${100 + i}`));
  deepEqual(await runs((tx) => keys(tx.scan({ limit: 1 })), 'k150'), [['k100']]);
  deepEqual(await runs(async (tx) => String((await tx.scan({ reverse: true }).next()).value.key), 'k100'), ['k199']);
  deepEqual(await runs((tx) => keys(tx.scan({ reverse: true, limit: 1 })), 'l'), [['k199'], ['l']]);
  equal((await table.transact((tx) => keys(tx.scan()))).length, 101);
});

test('a key is read once, and no Buffer is shared', async () => {
  await fill('k');
  await table.transact(async (tx) => {
    (await tx.get('k')).value.fill(0);
    await table.set('k', 'changed');
    equal(String((await tx.get('k')).value), 'k');
  });
  const buffer = Buffer.from('own');
  await table.transact(async (tx) => {
    tx.set(buffer, buffer);
    buffer.fill(0);
    (await tx.get('own')).value.fill(0);
  });
  equal(String((await table.get('own')).value), 'own');
});

test('an error counts only if its reads are valid', async () => {
  const body = async (tx) => {
    tx.set('written', '');
    if ((await tx.get('a')) || (await tx.get('b'))) throw new Error('valid');
    await fill('a');
    throw new Error('stale');
  };
  await rejects(table.transact(body), { message: 'valid' });
  equal(await table.get('written'), null);
});

test('a wrong type that the function handles is a condition', async () => {
  await table.setFields('k', [['field', '']]);
  const describe = (tx) => (tx.set('seen', ''), tx.multiGet(['k']).then(([{ value }]) => String(value), ({ reason }) => reason));
  deepEqual(await runs(describe, 'k'), ['WRONG_TYPE', 'k']);
});

test('conflicts end at the timeout, and a signal prevents the commit', async () => {
  const alwaysConflict = async (tx) => {
    tx.set('written', String(await tx.get('k')));
    await fill('k');
  };
  await rejects(table.transact(alwaysConflict, { timeoutMs: 100 }), ConflictError);
  const controller = new AbortController();
  await rejects(table.transact((tx) => (tx.set('written', ''), controller.abort()), { signal: controller.signal }), { name: 'AbortError' });
  equal(await table.get('written'), null);
});

test('an increment causes a conflict only if its key is read', async () => {
  // Each of these keys is a number, because `fill` makes the key its value.
  deepEqual(await runs((tx) => tx.increment('1', 2), '1'), [undefined]);
  deepEqual(await runs(async (tx) => (tx.increment('1'), String((await tx.get('1')).value)), '1'), ['4', '2']);
  await fill('text');
  for (const body of [(tx) => tx.increment('text'), (tx) => (tx.increment('text'), tx.get('text'))]) await rejects(table.transact(body), { reason: 'NOT_A_NUMBER' });
});

test('a required lock outlasts a conflict, and its loss ends the function', async () => {
  const lock = await table.lock('required', { leaseMs: 600_000 });
  deepEqual(await runs(async (tx) => (tx.require(lock), Boolean(await tx.get('k'))), 'k'), [false, true]);
  await rejects(client.table().transact((tx) => tx.require(lock)), RangeError);
  await rejects(table.transact((tx) => (tx.require(lock), tx.set('written', ''), lock.release())), LockLostError);
  await rejects(table.transact((tx) => tx.require(lock)), LockLostError);
  equal(await table.get('written'), null);
});

test('a handle ends with its function', async () => {
  const [tx, scan] = await table.transact((handle) => [handle, handle.scan()]);
  for (const late of [() => tx.set('k', ''), () => tx.delete('k'), () => tx.deleteRange({ prefix: 'k' }), () => tx.scan()]) throws(late, ClosedError);
  for (const late of [() => tx.get('k'), () => tx.multiGet(['k']), () => tx.count(), () => scan.next()]) await rejects(late, ClosedError);
});

test('keys vanish with their lease', async () => {
  const lease = await table.lease(600_000);
  await table.set('a', '', { lease });
  await table.multiSet([['b', ''], ['c', '']], { lease: lease.id });
  await table.transaction({ then: [{ set: 'd', value: '', lease }] });
  await table.transact((tx) => tx.set('e', '', { lease }));
  deepEqual([lease.held, (await table.count({ exact: true })).keys], [true, 5]);
  await lease[Symbol.asyncDispose]();
  deepEqual([lease.held, await keys(table.scan())], [false, []]);
  ok(lease.signal.reason instanceof LeaseLostError);
  await rejects(table.set('a', '', { lease }), { name: 'NotFoundError', reason: 'LEASE_NOT_FOUND' });
});

test('reads show a lease, and writes can keep it', async () => {
  await using other = await table.lease(600_000);
  await using lease = await table.lease(600_000, { beside: 'got', holder: 'test' });
  const kept = ['counted', 'got', 'named', 'operation', 'scanned', 'set'];
  await table.multiSet([...kept, 'detached', 'moved', 'recreated', 'unread'].map((key) => [key, '1']), { lease });
  await table.set('set', '', { keepLease: true });
  const { results } = await table.transaction({ then: [{ set: 'operation', value: '', keepLease: true }, { get: 'operation' }] });
  const reads = [await table.get('set'), await table.timeToLive('set'), ...(await table.multiGet(['set'])), results[1]];
  deepEqual(reads.map((read) => read.lease), Array(4).fill(lease.id));
  const seen = await table.transact(async (tx) => {
    await tx.multiGet(['got', 'detached', 'moved', 'recreated', 'counted']);
    await keys(tx.scan({ prefix: 'scanned' }));
    tx.delete('recreated');
    tx.increment('counted');
    tx.set('named', '', { keepLease: true });
    for (const key of ['got', 'got', 'scanned', 'unread', 'recreated', 'counted', 'named']) tx.set(key, 'new');
    tx.set('detached', '', { keepLease: false });
    tx.set('moved', '', { lease: other });
    tx.set('moved', 'again');
    return (await tx.multiGet(['got', 'moved', 'recreated'])).map((read) => read.lease);
  });
  deepEqual(seen, [lease.id, other.id, undefined]);
  const expected = new Map([...kept.map((key) => [key, lease.id]), ['moved', other.id], ['detached'], ['recreated'], ['unread']]);
  deepEqual(new Map(await Array.fromAsync(table.scan(), (entry) => [String(entry.key), entry.lease])), expected);
});

test('a lease is handed over by its id', async () => {
  const id = await table.grantLease(600_000);
  await table.set('a', '', { lease: id });
  const other = await connect(NODE, { timeoutMs: 120_000 });
  const lease = await other.table(table.name).takeOverLease(id);
  deepEqual([lease.held, lease.detach(), lease.held], [true, id, false]);
  await Promise.all([lease.revoke(), other.close()]);
  ok(await table.exists('a'));
  using watch = await table.watch({ key: 'a' });
  await table.revokeLease(id);
  ok((await watch.poll(Infinity)).leaseEnded);
  await table.revokeLease(id);
  await rejects(table.takeOverLease(id), { name: 'NotFoundError', reason: 'LEASE_NOT_FOUND' });
});

test('a registration outlasts its table, and ends with its client', { timeout: 120_000 }, async (t) => {
  const until = async (condition) => {
    while (!(await condition())) await sleep(10, undefined, { signal: t.signal });
  };
  const brief = await client.createTable('node-registry', { partitions: 1 });
  t.after(() => client.dropTable(brief.name));
  await using other = await connect(NODE, { timeoutMs: 120_000 });
  const registration = await other.table(brief.name).register('agent', 'up', 5000);
  await client.dropTable(brief.name);
  await until(() => registration.error?.name === 'NotFoundError');
  equal(registration.registered, false);
  await client.createTable(brief.name, { partitions: 1 });
  await until(async () => registration.registered && (await brief.get('agent'))?.lease);
  await other.close();
  deepEqual([registration.registered, await brief.get('agent')], [false, null]);
});

test('closing the client revokes its leases', async () => {
  const other = await connect(NODE, { timeoutMs: 120_000 });
  const lease = await other.table(table.name).lease(600_000);
  await table.set('a', '', { lease });
  await other.close();
  deepEqual([lease.held, await table.get('a')], [false, null]);
});

test('a listing is followed by the changes with their previous values', async () => {
  await fill('{w}a', '{w}b');
  using watch = await table.watch({ prefix: '{w}', list: true });
  await table.transaction({ then: [{ set: '{w}a', value: 'new' }, { delete: '{w}b' }] });
  const events = await take(watch, 5);
  deepEqual(events.map(({ kind, key, value, previous, continues }) => [kind, String(key), String(value), previous?.value.toString(), continues]), [
    ['listed', '{w}a', '{w}a', undefined, false],
    ['listed', '{w}b', '{w}b', undefined, false],
    ['end_of_listing', '', '', undefined, false],
    ['set', '{w}a', 'new', '{w}a', true],
    ['delete', '{w}b', '', '{w}b', false],
  ]);
  equal(events[0].type, 'string');
});

async function awaitSameKeys(mirror, mirrored = table) {
  await mirrored.increment('m/step');
  const stored = async () => new Map(await Array.fromAsync(mirrored.scan({ prefix: 'm/' }), ({ key, value }) => [String(key), value]));
  for (let state; !isDeepStrictEqual((state = mirror.state), await stored()); ) await mirror.waitForChange(state, 100);
}

test('a mirror has what a scan returns after each kind of change', { timeout: 120_000 }, async () => {
  await fill('other', ...Array.from({ length: 40 }, (_, i) => `m/a${i}`));
  await table.execute(['SETBIT', 'm/bitmap', 200_000_000, 1]);
  using mirror = await table.mirror({ prefix: 'm/' });
  const first = mirror.state;
  const commands = 'SET m/a1 new,DEL m/a2,PEXPIRE m/a3 1,EXPIRE m/a4 3600,HSET m/hash field value,RENAME m/hash m/a5,';
  for (const command of `${commands}SETRANGE m/a6 20000 x,APPEND m/a6 y,SETRANGE m/new 30000 x,SETBIT m/bitmap 7 1`.split(',')) {
    await table.execute(command.split(' '));
    await awaitSameKeys(mirror);
  }
  deepEqual([first.size, String(mirror.get('m/a1')), mirror.get('m/a2')], [41, 'new', null]);
  const replace = (tx) => {
    tx.deleteRange({ prefix: 'm/a' });
    for (let i = 40; i < 80; i++) tx.set(`m/a${i}`, 'new');
  };
  for (const change of [() => table.transact(replace), () => table.deleteRange({ prefix: 'm/a5' }), () => table.flush()]) {
    await change();
    await awaitSameKeys(mirror);
  }
  const states = Array.fromAsync(mirror);
  mirror.close();
  deepEqual([...(await states)[0].keys()], ['m/step']);
  throws(() => mirror.state, ClosedError);
});

test('a mirror is empty while its table is missing, and follows a new one', { timeout: 120_000 }, async (t) => {
  await rejects(client.table('node-brief').mirror(), { name: 'NotFoundError' });
  const brief = await client.createTable('node-brief', { partitions: 1 });
  t.after(() => client.dropTable(brief.name));
  await brief.multiSet([[Buffer.of(0xfe), ''], [Buffer.of(0xfd), '']]);
  using mirror = await brief.mirror();
  const old = mirror.state;
  equal(old.size, 2);
  await client.dropTable(brief.name);
  deepEqual([(await mirror.waitForChange(old)).size, mirror.error.name], [0, 'NotFoundError']);
  await client.createTable(brief.name, { partitions: 1 });
  await awaitSameKeys(mirror, brief);
  equal(mirror.error, undefined);
});

test('a signal ends a mirror', async () => {
  const controller = new AbortController();
  const mirror = await table.mirror({ signal: controller.signal });
  const waiting = mirror.waitForChange(mirror.state);
  controller.abort();
  await rejects(waiting, { name: 'AbortError' });
});

test('exactly one event of a range deletion affects each of its keys', async () => {
  using watch = await table.watch({ list: true });
  await table.deleteRange({ prefix: 'm/' });
  const [, ...events] = await take(watch, 5);
  const names = Array.from({ length: 40 }, (_, i) => `m/${i}`);
  deepEqual(['m', ...names, 'm0'].map((name) => events.filter((event) => affects(event, name)).length), [0, ...names.map(() => 1), 0]);
  await fill('a');
  const set = await watch.poll(Infinity);
  deepEqual([affects(set, 'a'), affects(set, 'b')], [true, false]);
});

// Makes each call, and sets each field of a request, that the Node.js package supports. The argument is an endpoint that records them.
import { ok } from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'aitta-client';

const client = await connect(process.argv[2]);
const table = client.table();
const ttlMs = 600_000;
const range = { prefix: '{t}', tag: 't', start: '{t}', end: '{t}z' };

await client.clusterTime();
// Partition 0 is the default of its field, so a position needs a table with several.
const own = await client.createTable('every-call-node', { partitions: 2 });
await own.multiSet([['a', ''], ['b', '']]);
await client.table(own.name, { consistency: 'session' }).get('a');
await client.listTables();
await client.dropTable(own.name);

const watch = await table.watch({ prefix: '{t}' });
watch.close();
(await table.watch({ key: '{t}a', token: watch.token })).close();

await table.set('{t}a', '1', { ttlMs, onlyIf: { exists: false }, returnPrevious: true });
await table.delete('{t}a', { onlyIf: { value: '1' }, returnPrevious: true });
await table.multiSet([['{t}a', '1'], ['{t}b', '2']], { ttlMs });
await table.setFields('{t}h', [['field', 'value']], { ttlMs });
await table.append('{t}a', '0');
await table.increment('{t}a');
await table.expire('{t}a', ttlMs);
await table.persist('{t}a');
const then = [{ get: 'k' }, { set: 'k', value: '1', ttlMs }, { append: 'k', value: '0' }, { increment: 'k' }, { expire: 'k', ttlMs }, { persist: 'k' }];
await table.transaction({ when: [{ key: 'k', version: 1n }], then, otherwise: [{ delete: 'k' }] });

const stale = client.table('default', { consistency: 'eventual', maxStalenessMs: 1 });
await Promise.all([stale.get('k'), stale.exists('k'), stale.timeToLive('k'), stale.multiGet(['k']), stale.execute(['GET', 'k']), stale.count(range)]);
await stale.scanPage(range);
const page = { ...range, ordered: true, keysOnly: true, relaxed: true, limit: 1 };
const { cursor } = await table.scanPage(page);
ok(cursor);
await table.scanPage({ ...page, cursor });

const snapshot = await table.snapshot({ tag: 't', lifetimeMs: ttlMs });
await snapshot.count({ ...range, exact: true });
await snapshot.close();
(await table.watch({ list: true })).close();
await table.transact((tx) => tx.scan({ ...range, reverse: true, limit: 1 }).next());
const ranges = [{ scan: range, reverse: true, keysOnly: true, limit: 1 }, { count: range }, { deleteRange: range }];
await table.transaction({ when: [{ range, empty: true }], then: ranges });

const attached = await table.takeOverLease(await table.grantLease(ttlMs, { beside: 'leased', holder: 'node' }));
await table.set('leased', '', { lease: attached });
await table.multiSet([['leased', '']], { lease: attached });
await table.transaction({ then: [{ set: 'leased', value: '', lease: attached }, { set: 'leased', value: '', keepLease: true }] });
await table.set('leased', '', { keepLease: true });
await attached.revoke();
// A lease that is held after its duration has been kept alive. On a slow machine, it can be lost before that.
for (let isHeld = false; !isHeld; ) {
  await using lease = await table.lease(1000);
  await sleep(1000);
  isHeld = lease.held;
}

await table.multiDelete(['{t}a']);
await table.deleteRange(range);
await table.flush();

const election = table.election('election');
// Only a renewal finds that the key is gone. On a slow machine, the lease can end before one is sent.
for (let renewed = false; !renewed; ) {
  const lease = await election.campaign('node', { leaseMs: 1000, waitMs: 60_000 });
  await election.leader();
  await table.delete('election');
  if (lease.held) await once(lease.signal, 'abort');
  renewed = lease.signal.reason.message.includes('its key was changed');
  await lease.release();
}
await client.close();

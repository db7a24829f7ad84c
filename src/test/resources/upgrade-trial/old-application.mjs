// Like OldApplication.java, with the Node.js client of the previous release. Its watch must also have each increment once.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'aitta-client';

const COUNTER = 'count-of-node';

let isStopped = false;
process.stdin.once('data', () => {
  isStopped = true;
  process.stdin.destroy();
});

await using client = await connect(process.env.AITTA_ENDPOINTS, { token: process.env.TOKEN });
const table = client.table(process.env.TABLE);
await using lease = await table.lock(process.env.LOCK, { leaseMs: 30_000 });
console.log(`token ${lease.token}`);
const first = await table.increment(COUNTER);
let count = first;
using watch = await table.watch({ key: COUNTER });
const changes = watch[Symbol.asyncIterator]();
while (!isStopped) {
  assert.equal(await table.increment(COUNTER), ++count, 'an increment must count once');
  // The keys lie in all partitions.
  const fenced = await table.transaction({ when: [lease.ifHeld], then: [{ set: `node-${count % 64n}`, value: `${count}` }] });
  assert(fenced.succeeded && lease.held, 'the lock must be held');
  let seen;
  // A watch begins at the position of a replica, which may lag.
  do {
    seen = BigInt(`${(await changes.next()).value.value}`);
  } while (seen <= first && count === first + 1n);
  assert.equal(seen, count);
  console.log(`pass ${count}`);
  await sleep(500);
}

// Popular libraries as their tutorials use them, through different nodes. The arguments are the nodes' host:port.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import Queue from 'bee-queue';
import Redis from 'ioredis';
import limiters from 'rate-limiter-flexible';
import Redlock from 'redlock';

const urls = process.argv.slice(2).map((node) => `redis://${node}`);
const [first, second] = urls.map((url) => new Redis(url));

const rival = new Redlock([second], { retryCount: 0 });
const lock = await new Redlock([first]).lock('report', 60_000);
await assert.rejects(rival.lock('report', 60_000), Redlock.LockError);
await (await lock.extend(60_000)).unlock();
await (await rival.lock('report', 60_000)).unlock();
console.log('redlock');

const limiter = (storeClient) => new limiters.RateLimiterRedis({ storeClient, points: 2, duration: 60 });
await limiter(first).consume('ann');
await limiter(second).consume('ann');
await assert.rejects(limiter(first).consume('ann'), { remainingPoints: 0, consumedPoints: 3 });
await limiter(first).delete('ann');
console.log('rate-limiter-flexible');

const producer = await new Queue('sums', { redis: { url: urls[0] }, isWorker: false }).ready();
new Queue('sums', { redis: { url: urls[2] } }).process(async ({ data }) => data.x + data.y);
const succeeded = once(producer, 'job succeeded');
const job = await producer.createJob({ x: 2, y: 3 }).save();
assert.deepEqual(await succeeded, [job.id, 5]);
await producer.destroy();
console.log('bee-queue');
process.exit(0);

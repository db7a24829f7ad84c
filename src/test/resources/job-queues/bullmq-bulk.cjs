// BullMQ's bulk and maintenance operations, without hash tags. Arguments: HOST:PORT, the number of jobs, and optionally
// the database. For each operation it prints the time, and the longest wait of another client that writes its own key.
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const { FlowProducer, Queue, Worker } = require('bullmq');
const Redis = require('ioredis');

const [host, port] = process.argv[2].split(':');
const count = Number(process.argv[3]);
const connection = { host, port: Number(port), db: Number(process.argv[4] ?? 0) };
const fail = (error) => {
  console.error(error);
  process.exit(1);
};
const queue = new Queue('bulk', { connection }).on('error', fail);
const flows = new FlowProducer({ connection }).on('error', fail);
const other = new Redis(connection).on('error', fail);
const jobs = (opts) => Array.from({ length: count }, (_, number) => ({ name: 'send', queueName: 'bulk', data: { number }, opts }));

/** Runs an operation, and checks the numbers of jobs that it leaves in each state. */
async function step(name, operation, expected) {
  const begun = Date.now();
  let runs = true;
  let longest = 0;
  const watch = async () => {
    for (; runs; await sleep(20)) {
      const sent = Date.now();
      await other.incr('bystander');
      longest = Math.max(longest, Date.now() - sent);
    }
  };
  await Promise.all([operation().finally(() => (runs = false)), watch()]);
  console.log(`${name}: ${Date.now() - begun} ms; the other client waited ${longest} ms`);
  const counts = Object.entries(await queue.getJobCounts()).filter(([, number]) => number > 0);
  assert.deepEqual(Object.fromEntries(counts), expected, name);
}

async function failAll() {
  const worker = new Worker('bulk', () => Promise.reject(new Error('planned')), { connection, concurrency: 100 }).on('error', fail);
  let failed = 0;
  await new Promise((resolve) => worker.on('failed', () => ++failed === count && resolve()));
  await worker.close();
}

async function main() {
  await step('addBulk, delayed', () => queue.addBulk(jobs({ delay: 3_600_000 })), { delayed: count });
  await step('promoteJobs', () => queue.promoteJobs(), { waiting: count });
  await step('getJobs', async () => assert.equal((await queue.getJobs('waiting')).length, count), { waiting: count });
  await step('pause and resume', () => queue.pause().then(() => queue.resume()), { waiting: count });
  await step('a worker', failAll, { failed: count });
  await step('retryJobs', () => queue.retryJobs(), { waiting: count });
  await step('clean', () => queue.clean(0, 0, 'wait'), {});
  await step('addBulk', () => queue.addBulk(jobs({})), { waiting: count });
  await step('drain', () => queue.drain(), {});
  await step('a flow', () => flows.add({ name: 'all', queueName: 'bulk', children: jobs({}) }), { waiting: count, 'waiting-children': 1 });
  await step('obliterate', () => queue.obliterate(), {});
  process.exit(0);
}
main().catch(fail);

// BullMQ, unmodified, processes 10,000 jobs while the primary is killed twice. Exits with 1 if an accepted job is lost.
//
//   node failover.js [the command that runs aitta]
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Queue, Worker } from 'bullmq';
import { Cluster } from './cluster.js';

const JOBS = 10_000;
const KILL_AFTER_JOBS = [2_000, 7_000];
const PRODUCERS = 20;
const STUCK_MILLIS = 60_000;

const aitta = process.argv.length > 2 ? process.argv.slice(2) : [fileURLToPath(new URL('../../aitta', import.meta.url))];
// The first call builds Aitta, which the nodes must not all do at once.
execFileSync(aitta[0], [...aitta.slice(1), '--version'], { stdio: 'inherit' });
const cluster = new Cluster(aitta);
const connection = await cluster.start();

const accepted = new Set();
const processed = new Set();
let runs = 0;
let lastRunAt;

const queue = new Queue('mail', { connection });
// If a node dies with the reply that hands a job to the worker, BullMQ runs the job when its lock has expired.
const recovery = { lockDuration: 10_000, stalledInterval: 2_000, maxStalledCount: 10 };
const worker = new Worker(
  'mail',
  async (job) => {
    processed.add(job.data.number);
    runs++;
    lastRunAt = Date.now();
  },
  { connection, concurrency: 50, ...recovery },
);
for (const client of [queue, worker]) client.on('error', (error) => console.log(`  client: ${error.message}`));

let next = 0;
let restarted = Promise.resolve();
async function produce() {
  for (let number = next++; number < JOBS; number = next++) {
    if (KILL_AFTER_JOBS.includes(number)) restarted = killPrimary(restarted);
    // With an id, a job is added only once, even if the client sends it again after a reconnect.
    await queue.add('send', { number }, { jobId: `job-${number}` });
    accepted.add(number);
    // On a fast machine, leave jobs for the next kill.
    if (KILL_AFTER_JOBS.some((kill) => number < kill && number >= kill - 500)) await restarted;
  }
}

async function killPrimary(earlierRestart) {
  await earlierRestart;
  const node = await cluster.killPrimary();
  console.log(`kill -9 of the primary, ${node.id}: ${accepted.size} jobs accepted, ${processed.size} processed`);
  await cluster.startNode(node);
}

await Promise.all(Array.from({ length: PRODUCERS }, produce));
lastRunAt = Date.now();
while ((await queue.getCompletedCount()) < JOBS && Date.now() - lastRunAt < STUCK_MILLIS) await sleep(200);

const completed = await queue.getCompletedCount();
const lost = [...accepted].filter((number) => !processed.has(number));
console.log(`${accepted.size} accepted, ${completed} completed, ${lost.length} lost, ${runs - processed.size} ran twice`);
process.exit(lost.length === 0 && completed === JOBS ? 0 : 1);

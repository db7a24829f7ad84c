// The job queue of docs/start/tutorial.md: an ordinary BullMQ program that finds its server through Sentinel.
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';

const connection = {
  name: 'mymaster',
  sentinels: [7405, 7415, 7425].map((port) => ({ host: '127.0.0.1', port })),
};

const [command, count] = process.argv.slice(2);
if (!(command === 'add' && count > 0) && command !== 'work' && command !== 'status') {
  console.error('Usage: node mail.js add COUNT | work | status');
  process.exit(2);
}

const report = (error) => console.error(`client: ${error.message}`);
const queue = new Queue('mail', { connection }).on('error', report);

if (command === 'add') {
  const job = (_, number) => ({ name: 'welcome', data: { to: `user${number}@example.com` } });
  await queue.addBulk(Array.from({ length: Number(count) }, job));
} else if (command === 'work') {
  const sendMail = () => sleep(100);
  // If a node dies with the reply that hands a job to the worker, BullMQ runs the job when its lock has expired.
  const recovery = { lockDuration: 10_000, stalledInterval: 2_000, maxStalledCount: 10 };
  const worker = new Worker('mail', sendMail, { connection, concurrency: 10, ...recovery }).on('error', report);
  while ((await queue.getJobCountByTypes('waiting', 'active')) > 0) await sleep(200);
  await worker.close();
}

const { waiting, completed, failed } = await queue.getJobCounts();
console.log(`${waiting} waiting, ${completed} completed, ${failed} failed`);
await queue.close();

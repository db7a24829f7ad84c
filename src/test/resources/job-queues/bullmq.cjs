// BullMQ for ExamplesIT, which describes the arguments and the output. No key has a hash tag.
const { setTimeout: sleep } = require('node:timers/promises');
const { FlowProducer, Queue, Worker } = require('bullmq');

const [producerAt, workerAt] = process.argv.slice(2).map((address) => {
  const [host, port] = address.split(':');
  return { connection: { host, port: Number(port), password: process.env.AITTA_TOKEN } };
});
const fail = (error) => {
  console.error(error);
  process.exit(1);
};
const queue = new Queue('mail', producerAt).on('error', fail);
const flows = new FlowProducer(producerAt).on('error', fail);
new Worker('mail', async (job) => console.log(`ran ${job.data.number}`), { ...workerAt, concurrency: 10 }).on('error', fail);

let produces = true;
process.stdin.on('end', () => (produces = false)).resume();

async function main() {
  let count = 0;
  for (; produces; await sleep(5)) {
    // Keep the backlog short, so that a slow machine can finish it.
    while (count - (await queue.getCompletedCount()) > 50) await sleep(50);
    const job = () => ({ name: 'send', queueName: 'mail', data: { number: count++ } });
    if (count % 10 === 0) await flows.add({ ...job(), children: [job(), job()] });
    else await queue.add('send', job().data, [{}, { delay: 50 }, { priority: 1 }][count % 3]);
  }
  while ((await queue.getCompletedCount()) < count) await sleep(100);
  console.log(`accepted ${count}`);
  process.exit(0);
}
main().catch(fail);

// The job queue of tools/compare applications: node bullmq-jobs.cjs HOST PORT JOBS_IN_FLIGHT RAMP_MILLIS MILLIS
// Each producer adds a job, and adds the next one when the worker has completed it. Jobs that complete during the ramp
// are not counted. Prints the rate and the latencies as JSON, or exits with 1 at the first error.
const { Queue, Worker } = require('bullmq');

const host = process.argv[2];
const [port, jobsInFlight, rampMillis, millis] = process.argv.slice(3).map(Number);

// Kvrocks reports an older version of Redis than BullMQ asks for.
const options = { connection: { host, port }, skipVersionCheck: true };

function fail(error) {
  console.error(`bullmq-jobs: ${error.message}`);
  process.exit(1);
}

async function main() {
  const queue = new Queue('compare', options).on('error', fail);
  const worker = new Worker('compare', async () => 'done', { ...options, concurrency: jobsInFlight });
  const onCompletion = [];
  worker.on('completed', job => onCompletion[job.data.producer]());
  worker.on('failed', (job, error) => fail(error)).on('error', fail);
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

  const begin = performance.now() + rampMillis;
  const latencies = [];
  async function produce(producer) {
    for (let now = performance.now(); now < begin + millis; ) {
      const added = now;
      const completed = new Promise(resolve => (onCompletion[producer] = resolve));
      await queue.add('job', { producer, payload: 'x'.repeat(100) }, { removeOnComplete: true });
      await completed;
      now = performance.now();
      if (now >= begin) latencies.push(now - added);
    }
  }
  await Promise.all(Array.from({ length: jobsInFlight }, (_, producer) => produce(producer)));

  const perSecond = (1000 * latencies.length) / (performance.now() - begin);
  latencies.sort((a, b) => a - b);
  const micros = share => Math.round(1000 * latencies[Math.floor(share * latencies.length)]);
  const result = { perSecond, p50Micros: micros(0.5), p99Micros: micros(0.99) };
  await Promise.all([worker.close(), queue.close()]);
  process.stdout.write(JSON.stringify(result), () => process.exit(0));
}

main().catch(fail);

// For tools/serial-cost: node bullmq-record.cjs SOCKET
// Runs one job on the Redis server at the Unix socket, and prints a line for each script that this took: the arguments
// of EVAL in Base64, separated by commas.
const { Queue, Worker } = require('bullmq');
const { Redis } = require('ioredis');

async function main() {
  const connection = new Redis({ path: process.argv[2], maxRetriesPerRequest: null });
  const queue = new Queue('serial', { connection });
  const worker = new Worker('serial', null, { connection, autorun: false, skipStalledCheck: true });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

  // A connection sends each script's source the first time.
  const lines = [];
  const send = connection.sendCommand;
  connection.sendCommand = function (command, ...rest) {
    const reply = send.call(this, command, ...rest);
    if (command.name === 'eval') {
      lines.push(command.args.map(word => (Buffer.isBuffer(word) ? word : Buffer.from(String(word))).toString('base64')).join(','));
    }
    return reply;
  };
  await queue.add('job', { payload: 'x'.repeat(100) }, { jobId: 'the-job', removeOnComplete: true });
  const job = await worker.getNextJob('the-token', { block: false });
  await job.moveToCompleted('done', 'the-token', false);
  if (lines.length !== 3) throw new Error(`a job took ${lines.length} scripts instead of 3`);
  process.stdout.write(lines.join('\n') + '\n', () => process.exit(0));
}

main().catch(error => {
  console.error(`bullmq-record: ${error.message}`);
  process.exit(1);
});

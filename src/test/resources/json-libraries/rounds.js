// What the programs here share. Each gets the URL of a Redis port, and runs rounds until its standard input ends.
import { AssertionError } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from 'redis';

export function connect(options = {}) {
  return createClient({ url: process.argv[2], ...options })
    .on('error', (error) => console.error(`connection: ${error.message}`))
    .connect();
}

/** A round writes and then searches. It is repeated after an error, but a wrong result ends the program. */
export async function rounds(round) {
  let isOpen = true;
  process.stdin.on('end', () => (isOpen = false)).resume();
  for (let number = 1; isOpen; await sleep(100)) {
    try {
      await round(number);
      console.log(`round ${number++}`);
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      console.error(`round ${number} is repeated: ${error.message}`);
    }
  }
  process.exit(0);
}

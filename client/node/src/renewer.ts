import { Locking } from './api.js';
import type { Connection } from './connection.js';
import { RejectedError } from './errors.js';
import { RenewAllResponse_Result as Result } from './generated/aitta/v1/lock.js';
import { now, type Renewal } from './renewal.js';

/** The limits of one request: for its leases and locks, and for the bytes of the locks' keys. */
const MAX_BATCH = 10_000;
const MAX_KEY_BYTES = 2 ** 20;

/** Timers stand still while the machine is suspended. */
const MAX_PAUSE_MS = 1_000;

const NO_RESULT = new Error('its partition has not responded');

/**
 * Renews all leases and locks of a client, with one timer that runs while anything is held. It sends the renewals of a table
 * together, and notices losses. It never waits for a response, so a table that is unavailable delays no other.
 */
export class Renewer {
  readonly #connection: Connection;
  /** When each lease is to be renewed: Infinity while its renewal is in flight. */
  readonly #due = new Map<Renewal, number>();
  #timer?: NodeJS.Timeout;
  #wakesAt = Infinity;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  schedule(lease: Renewal, due: number): void {
    this.#due.set(lease, due);
    this.#wakeBy(due);
  }

  remove(lease: Renewal): void {
    this.#due.delete(lease);
    if (this.#due.size > 0) return;
    clearTimeout(this.#timer);
    this.#wakesAt = Infinity;
  }

  #wakeBy(time: number) {
    if (time >= this.#wakesAt) return;
    clearTimeout(this.#timer);
    const current = now();
    this.#wakesAt = Math.min(time, current + MAX_PAUSE_MS);
    this.#timer = setTimeout(() => this.#run(), Math.max(1, Math.ceil(this.#wakesAt - current)));
  }

  /** A lease that is due takes those of its table along that are half due. From then on, they are due together. */
  #run() {
    const time = now();
    const tables = new Set<string>();
    for (const [lease, due] of this.#due) {
      if (this.#connection.lifetime.isClosed) lease.lose('the client is closed');
      // Reading `held` reports the loss.
      else if ((time < lease.usableUntil || lease.held) && due <= time) tables.add(lease.terms.table);
    }
    const taken = [...this.#due].filter(([lease, due]) => tables.has(lease.terms.table) && due - lease.fifth / 2 <= time).map(([lease]) => lease);
    taken.forEach((lease) => this.#due.set(lease, Infinity));
    this.#wakesAt = Infinity;
    this.#wakeBy(this.#due.entries().reduce((first, [lease, due]) => Math.min(first, due, lease.usableUntil), Infinity));
    for (const [table, leases] of Map.groupBy(taken, (lease) => lease.terms.table)) {
      for (const batch of batches(leases)) void this.#renewAll(table, batch);
    }
  }

  async #renewAll(table: string, batch: Renewal[]) {
    const names = batch.map((lease) => lease.terms.name());
    const request = { table, leases: names.filter((name) => typeof name === 'string'), locks: names.filter((name) => typeof name !== 'string') };
    const sent = now();
    try {
      const response = await this.#connection.call(Locking.renewAll, request, this.#settings(batch));
      const [leases, locks] = [response.leases.values(), response.locks.values()];
      batch.forEach((lease, i) => {
        const result = (typeof names[i] === 'string' ? leases : locks).next().value;
        lease.settle(result === Result.HELD ? true : result === Result.LOST ? false : NO_RESULT, sent);
      });
    } catch (error) {
      // The cluster has no RenewAll before version 8. Any other rejection may be about only some of the batch.
      if (error instanceof RejectedError) batch.forEach((lease) => void this.#renewOne(lease));
      else batch.forEach((lease) => lease.settle(new Error(String(error)), sent));
    }
  }

  async #renewOne(lease: Renewal) {
    const sent = now();
    try {
      lease.settle(await lease.terms.renew(this.#settings([lease])), sent);
    } catch (error) {
      if (error instanceof RejectedError) lease.lose(String(error));
      else lease.settle(new Error(String(error)), sent);
    }
  }

  /** Attempts are short, because a frozen node must not use up the shortest lease. */
  #settings(batch: Renewal[]) {
    return { timeoutMs: Math.ceil(batch.reduce((shortest, { fifth }) => Math.min(shortest, fifth), this.#connection.timeoutMs)), purpose: 'locks' as const };
  }
}

function* batches(leases: Renewal[]): Generator<Renewal[]> {
  let [start, bytes] = [0, 0];
  for (let end = 1; end <= leases.length; end++) {
    const name = leases[end - 1].terms.name();
    bytes += typeof name === 'string' ? 0 : name.key.length;
    if (end - start < MAX_BATCH && bytes < MAX_KEY_BYTES && end < leases.length) continue;
    yield leases.slice(start, end);
    [start, bytes] = [end, 0];
  }
}

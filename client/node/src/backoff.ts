import type { Lifetime } from './lifetime.js';

const AFTER_FAILURES = { firstMs: 50, longestMs: 1_000 };

/** How often a call that waits for a connection looks for one, at least. */
const MAX_CONNECT_PAUSE_MS = 50;

/** Pauses that grow, until a deadline. */
export class Backoff {
  readonly #deadline: number;
  #pauseMs: number;
  #connectPauseMs = 1;

  constructor(timeoutMs: number, private readonly lifetime: Lifetime, private readonly signal?: AbortSignal, private readonly pauses = AFTER_FAILURES) {
    this.#pauseMs = pauses.firstMs / 2;
    this.#deadline = performance.now() + timeoutMs;
  }

  get remainingMs(): number {
    return this.#deadline - performance.now();
  }

  /** Pauses after a failure. Returns whether there is time for another attempt. */
  pause(): Promise<boolean> {
    this.#pauseMs = Math.min(2 * this.#pauseMs, this.pauses.longestMs);
    return this.#sleep(this.#pauseMs * (0.5 + Math.random() / 2));
  }

  /** Like `pause`, while no endpoint is connected. */
  awaitConnection(): Promise<boolean> {
    this.#connectPauseMs = Math.min(2 * this.#connectPauseMs, MAX_CONNECT_PAUSE_MS);
    return this.#sleep(this.#connectPauseMs);
  }

  async #sleep(ms: number): Promise<boolean> {
    await this.lifetime.pause(Math.max(0, Math.min(ms, this.remainingMs)), this.signal);
    return this.remainingMs > 0;
  }
}

import { ClosedError } from './errors.js';

/** Node.js runs a timer with a longer delay at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** Cancels calls and pauses when the client is closed, or when their own signal is aborted. */
export class Lifetime {
  /** A set, because adding a listener to an AbortSignal takes linear time. */
  readonly #cancellations = new Set<() => void>();
  #isClosed = false;

  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancellations.forEach((cancel) => cancel());
  }

  throwIfAborted(signal?: AbortSignal): void {
    signal?.throwIfAborted();
    if (this.#isClosed) throw new ClosedError('the client is closed', 'CLIENT_CLOSED');
  }

  /** Returns a function that stops listening. */
  onAbort(signal: AbortSignal | undefined, cancel: () => void): () => void {
    this.#cancellations.add(cancel);
    signal?.addEventListener('abort', cancel);
    return () => {
      this.#cancellations.delete(cancel);
      signal?.removeEventListener('abort', cancel);
    };
  }

  /** Waits until `start` calls `done`, which it must not do synchronously. `start` returns a function that cancels its work. */
  async until<T>(signal: AbortSignal | undefined, start: (done: (result: T) => void) => () => void): Promise<T> {
    this.throwIfAborted(signal);
    let stopListening = (): void => {};
    const outcome = await new Promise<{ result: T } | undefined>((resolve) => {
      const cancel = start((result) => resolve({ result }));
      stopListening = this.onAbort(signal, () => {
        resolve(undefined);
        cancel();
      });
    });
    stopListening();
    if (!outcome) this.throwIfAborted(signal);
    return outcome!.result;
  }

  pause(ms: number, signal?: AbortSignal): Promise<void> {
    return this.until(signal, (done) => {
      const timer = setTimeout(done, ms);
      return () => clearTimeout(timer);
    });
  }
}

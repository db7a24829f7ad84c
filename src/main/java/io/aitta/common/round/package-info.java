/**
 * Batches wake-ups between threads: a thread does all the work that is ready before it wakes another, so that one
 * fsync or message serves many requests. Start with {@link io.aitta.common.round.Round};
 * {@link io.aitta.common.round.RoundExecutor} runs a Pekko dispatcher or an event loop in rounds.
 */
package io.aitta.common.round;

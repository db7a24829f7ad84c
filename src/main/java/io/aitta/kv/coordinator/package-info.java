/**
 * A table's coordinator, which runs the requests with keys in several partitions. Start at
 * {@link io.aitta.kv.coordinator.Coordinator}; docs/internals/transaction-protocol.md describes the protocol.
 * The partition's side is
 * {@code PartitionLocks}, in {@code kv}.
 *
 * <ul>
 *   <li>{@code Participants} lives as long as the coordinator's primary. It sends the lock requests, repeats each write set
 *       until its partition has acknowledged it, and knows which partitions are down.
 *   <li>A {@code Turn} takes a {@code TurnBatch} to one log entry. {@code TurnRunner} makes each attempt of an operation,
 *       and {@code Attempts} bounds their number and their time.
 *   <li>{@code TurnRows} collects the locks and rows that the turn's operations need, with one {@code LockSet} for each
 *       partition, and keeps the rows in a {@code FetchedRows}. Operations read them through a {@code TurnReader}. For a
 *       {@code WaitingAttempt}, a {@code RowFetcher} reads the missing rows, and decides how far to read ahead.
 *   <li>{@code WriteSets} divides a turn's changes among the partitions, and {@code StoredWriteSets} keeps them in the
 *       coordinator's own store.
 * </ul>
 *
 * <p>Nothing here sends a message, starts a thread or reads the system's clock. Requests to partitions are returned as
 * {@code TurnMessage}s, or passed to the caller's {@code RowSource}.
 */
package io.aitta.kv.coordinator;

/**
 * The coordinator's side of transactions across partitions, without the evaluation of operations. Start at
 * {@code io.aitta.kv.Coordinator}, which uses these classes; ARCHITECTURE.md describes the protocol.
 *
 * <ul>
 *   <li>{@code Participants} lives as long as the coordinator's primary. It sends the Steps, repeats each write set
 *       until its partition has acknowledged it, and knows which partitions are down.
 *   <li>{@code TurnRows} lives for one turn. It collects the locks and rows that the turn's operations need, with one
 *       {@code Holding} for each partition, and keeps the rows in a {@code RowCopy}.
 *   <li>{@code WriteSets} divides a turn's changes among the partitions, and {@code StoredWriteSets} keeps them in the
 *       coordinator's own store.
 *   <li>{@code Linger} decides whether the release of a turn's locks waits for the next batch.
 * </ul>
 *
 * <p>Nothing here sends a message or reads a clock. Requests to partitions are returned as {@code TurnMessage}s.
 */
package io.aitta.kv.turns;

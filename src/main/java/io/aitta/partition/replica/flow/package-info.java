/**
 * Flow control: the limits and measurements that keep a node's replicas from overloading its heap, disk and CPUs. Each
 * class stands alone. Start with {@link io.aitta.partition.replica.flow.WritePacer}, which slows down writes while the
 * store has a backlog, and {@link io.aitta.partition.replica.flow.ElectionQueue}, which limits concurrent elections.
 * {@code StallDetector} notices a disk that hangs, and a replica whose thread is stuck.
 *
 * <p>Three classes slow down writes. They share only the time of the next batch, and {@code WaitingRequests} takes the latest.
 *
 * <ul>
 *   <li>{@code WritePacer} is one rate for all primaries and incoming snapshots of a node. Its delay has no bound.
 *   <li>{@code WriteLimit} is a rate for one primary, whose binlog must outlast a snapshot transfer. It expires, and never
 *       delays a batch by more than a second.
 *   <li>{@code WriteThrottle} has no rate. It shrinks and spaces the batches of one primary until a learner's lag falls.
 * </ul>
 */
package io.aitta.partition.replica.flow;

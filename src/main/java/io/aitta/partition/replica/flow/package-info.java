/**
 * Flow control: the limits and measurements that keep a node's replicas from overloading its heap, disk and CPUs. Each
 * class stands alone. Start with {@link io.aitta.partition.replica.flow.WritePacer}, which slows down writes while the
 * store has a backlog, and {@link io.aitta.partition.replica.flow.ElectionQueue}, which limits concurrent elections.
 * {@code StallDetector} notices a disk that hangs, and a replica whose thread is stuck.
 */
package io.aitta.partition.replica.flow;

/**
 * Runs the replicas of partitions, and gets requests to them. {@code replica} hosts them, {@code routing} finds one
 * for a request, {@code transport} connects nodes, {@code watch} streams changes, {@code agent} reports on them.
 * Start at {@link io.aitta.partition.replica.requests.PartitionAccess}, the interface that the API layer calls.
 */
package io.aitta.partition;

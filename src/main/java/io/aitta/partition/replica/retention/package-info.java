/**
 * Removes old entries from the binlogs of a node. Start with {@link io.aitta.partition.replica.retention.Checkpointer},
 * which flushes the store. {@code BinlogRetention} then decides which entries stay, by the rule in
 * {@code RetentionPlan}.
 */
package io.aitta.partition.replica.retention;

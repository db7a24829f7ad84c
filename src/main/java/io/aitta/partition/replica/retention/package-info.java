/**
 * Removes old entries from the binlogs of a node. Start with {@link io.aitta.partition.replica.retention.Checkpointer},
 * which flushes the store. {@code BinlogRetention} then decides which entries stay, by the rule in
 * {@code RetentionPlan}. {@code CatchUpPolicy} pins the entries that the receiver of a snapshot needs, and slows down
 * writes so that those entries fit.
 */
package io.aitta.partition.replica.retention;

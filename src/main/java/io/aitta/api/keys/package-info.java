/**
 * Reads and writes of single keys, batches and transactions: validates each request and sends it to its partitions.
 *
 * <p>Start reading at {@link io.aitta.api.keys.WriteService} and {@link io.aitta.api.keys.PartitionRequest}.
 */
package io.aitta.api.keys;

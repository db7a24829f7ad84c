package io.aitta.partition.replica.requests;

import io.aitta.common.PartitionId;

/**
 * One partition's response to a write. A write that was divided among several partitions gets several responses.
 *
 * @param position the index of the write in the list that the caller passed
 * @param weight the part of {@link Write#weight} that this response accounts for
 */
public record Response(int position, int weight, PartitionId partition, WriteReply reply) {}

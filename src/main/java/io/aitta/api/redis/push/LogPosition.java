package io.aitta.api.redis.push;

import io.aitta.common.PartitionId;

/** The log entry of a write. */
public record LogPosition(PartitionId partition, long index) {}

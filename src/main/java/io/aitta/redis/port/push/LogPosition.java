package io.aitta.redis.port.push;

import io.aitta.common.PartitionId;

/** The log entry of a write. */
public record LogPosition(PartitionId partition, long index) {}

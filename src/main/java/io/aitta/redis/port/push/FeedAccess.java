package io.aitta.redis.port.push;

import io.aitta.api.Routing;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.watch.ChangeAccess;
import java.time.Duration;

/**
 * The parts of the node through which a feed reads the changes of a table.
 *
 * @param deadline the maximum duration of one request
 */
public record FeedAccess(Routing routing, PartitionAccess partitions, ChangeAccess changes, Duration deadline) {}

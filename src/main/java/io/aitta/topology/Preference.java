package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;

/**
 * A partition and one of its replicas: the preferred primary, or a learner that has become a voter.
 *
 * @param primary one of the partition's voters
 */
public record Preference(PartitionId partition, NodeId primary) {}

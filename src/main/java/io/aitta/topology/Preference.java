package io.aitta.topology;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;

/**
 * Names one replica of a partition. It has two uses: to set the partition's preferred primary, and to report that a
 * learner has become a voter.
 *
 * @param primary the node of the preferred primary, or of the promoted learner
 * @param reason the imbalance that the new preferred primary reduces, as a phrase for operators; otherwise empty
 */
public record Preference(PartitionId partition, NodeId primary, String reason) {
    public Preference(PartitionId partition, NodeId primary) {
        this(partition, primary, "");
    }
}

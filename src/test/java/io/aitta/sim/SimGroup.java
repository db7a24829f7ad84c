package io.aitta.sim;

import io.aitta.common.PartitionId;
import io.aitta.raft.Membership;

/** The actual state of a partition's group, even if its members do not know it yet. */
final class SimGroup {
    final PartitionId id;
    final Safety safety;
    final Membership initial;
    /** The newest committed membership. */
    private Membership membership;

    SimGroup(PartitionId id, Membership initialVoters) {
        this.id = id;
        this.initial = initialVoters;
        this.membership = initialVoters;
        this.safety = new Safety((committed, term) -> membership = committed);
    }

    Membership membership() {
        return membership;
    }
}

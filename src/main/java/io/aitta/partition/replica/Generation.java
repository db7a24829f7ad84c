package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.kv.Seals;
import io.aitta.kv.leases.LeaseRules;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.SealLevel;
import java.util.function.BooleanSupplier;
import java.util.function.LongPredicate;

/** What the node's topology says about a replica's generation of its table, at the time of each call: see {@link Placements}. */
record Generation(
        boolean beginsWithLoad,
        BooleanSupplier isHidden,
        BooleanSupplier isReplaced,
        LongPredicate isSealWithdrawn,
        LongPredicate isFirstSplitWithdrawn,
        LeaseRules leases) {
    static Generation of(PartitionId id, Placements placements) {
        return new Generation(
                placements.beginsWithLoad(id),
                () -> placements.isHidden(id),
                () -> placements.isReplaced(id),
                epoch -> placements.isSealWithdrawn(id, epoch),
                epoch -> placements.isFirstSplitWithdrawn(id, epoch),
                placements.leaseRulesOf(id));
    }

    SealLevel sealLevelOf(ApplyStateRecord state) {
        return Seals.levelOf(state.getSeal(), isSealWithdrawn);
    }

    /**
     * Whether the replica has applied only a part of the load that created its partition. A lagging replica can be in
     * this state even after the switch. It must not serve reads, because the table never had that content.
     */
    boolean isPartial(ApplyStateRecord state) {
        return beginsWithLoad && !state.getLoad().getProgress().getIsComplete();
    }
}

package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.CommandTable;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.storage.rocksdb.ReplicaStore;
import java.util.List;
import java.util.Set;

/** A state without rows, which is in a set for as long as it has users. */
public final class FakePinnedState implements ReplicaStore.PinnedState {
    private final Set<FakePinnedState> open;
    private final long index;
    private int users = 1;

    public FakePinnedState(Set<FakePinnedState> open, long index) {
        this.open = open;
        this.index = index;
        open.add(this);
    }

    @Override
    public ApplyStateRecord applyState() {
        return ApplyStateRecord.newBuilder().setAppliedIndex(index).build();
    }

    @Override
    public ReplicaStore.View view(boolean fillsCache) {
        throw new AssertionError("nobody scans here");
    }

    @Override
    public List<GetOutcome> get(List<GetOperation> gets, CommandTable commands, long nowMillis) {
        throw new AssertionError("nobody reads here");
    }

    @Override
    public ReplicaStore.PinnedState retain() {
        assertThat(users++).isPositive();
        return this;
    }

    @Override
    public void close() {
        assertThat(users).as("closed once by each user").isPositive();
        if (--users == 0) {
            open.remove(this);
        }
    }
}

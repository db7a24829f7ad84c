package io.aitta.kv;

import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.TimeLimit;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.redis.DataCommands;
import java.util.List;

/** A {@link MemoryState} as a primary that serves reads by watermark. */
record MemorySource(MemoryState state, ApplyStateRecord applied, LockedKeys locked, long nowMillis, boolean isSlow)
        implements WatermarkCheck.Source {
    @Override
    public CommandTable commands() {
        return DataCommands.TABLE;
    }

    @Override
    public ReadTime time() {
        return ReadTime.at(nowMillis);
    }

    @Override
    public List<GetOutcome> get(List<GetOperation> gets, long atMillis) {
        var unlimited = new TimeLimit(TimeLimit.DEFAULT_NANOS, () -> 0);
        return gets.stream()
                .map(get -> Queries.serve(
                        get,
                        DataCommands.TABLE,
                        locked.guard(state),
                        SlotRanges.of(applied),
                        applied.getRevision(),
                        ReadTime.at(atMillis),
                        unlimited,
                        state.workMemory,
                        this::onBug))
                .toList();
    }

    @Override
    public void onBug(RuntimeException bug) {
        throw bug;
    }
}

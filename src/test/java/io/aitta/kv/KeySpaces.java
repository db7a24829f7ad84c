package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.Effects;
import java.util.List;
import java.util.Optional;

/** Opens a {@link KeySpace} without an {@link Evaluator}, for the tests that call the data types directly. */
public final class KeySpaces {
    private KeySpaces() {}

    /** Begins an operation as a primary does. */
    public static KeySpace begin(MemoryState state, TimeLimit limit) {
        var rows = MeteredRows.ofEntry(state, SlotRange.ALL, limit, new WorkMemory(0).claim(), false, Optional.empty());
        var before = new LogTail(SlotRange.ALL, 0, state.revision, true, Optional.empty());
        var history = new RemovalHistory(0).begin(state.revision);
        var keys = WriteView.ofEntry(rows, before, new LogClock(1), history, EventOptions.NONE, message -> 0);
        keys.begin(SizeLimits.DEFAULT_REQUEST);
        return keys;
    }

    /** Ends the operation, and applies its changes as a replica does. */
    public static void commit(KeySpace begun, MemoryState state) {
        var keys = (WriteView) begun;
        keys.commit();
        state.changes = List.of();
        state.write(Effects.newBuilder()
                .addAllChanges(keys.writes().changes())
                .setRevision(keys.revision())
                .build());
    }

    public static KeySpace readOnly(MemoryState state, TimeLimit limit) {
        return new ReadView(
                MeteredRows.ofRead(state, SlotRange.ALL, limit, new WorkMemory(0).claim()), state.revision, 1);
    }
}

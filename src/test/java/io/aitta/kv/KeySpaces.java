package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.Effects;
import java.util.List;

/** Opens a {@link KeySpace} without an {@link Evaluator}, for the tests that call the data types directly. */
public final class KeySpaces {
    private KeySpaces() {}

    /** Begins an operation as a primary does. */
    public static KeySpace begin(MemoryState state, TimeLimit limit) {
        var rows = new MeteredRows(state, SlotRange.ALL, limit, new WorkMemory(0).claim());
        var keys = new KeySpace(rows, SlotRange.ALL, 1, state.revision, true);
        keys.onPrimary(new LogClock(1), new RemovalHistory(0).begin(state.revision));
        keys.begin(SizeLimits.DEFAULT_REQUEST);
        return keys;
    }

    /** Ends the operation, and applies its changes as a replica does. */
    public static void commit(KeySpace keys, MemoryState state) {
        keys.commit();
        state.changes = List.of();
        state.write(Effects.newBuilder()
                .addAllChanges(keys.changes())
                .setRevision(keys.revision())
                .build());
    }

    public static KeySpace readOnly(MemoryState state, TimeLimit limit) {
        return KeySpace.readOnly(state, SlotRange.ALL, state.revision, 1, limit, new WorkMemory(0).claim());
    }
}

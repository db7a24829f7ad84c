package io.aitta.api.watch;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.Commands;
import io.aitta.kv.MemoryState;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.Event;
import io.aitta.redis.codec.ElementCodec;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class WatchEventsTest {
    @ParameterizedTest
    @EnumSource
    void watchesBackupsAndExportsGetOnlyTheDeletionOfATemporaryKey(WatchEvents.Form form) {
        var state = new MemoryState();
        state.apply(
                1,
                Commands.write(Commands.multi(
                        List.of(Commands.command("setrange", "t", 20_000, "x"), Commands.command("del", "t")))));
        var entry = new Changed(
                1, StoredChanges.newBuilder().addAllChanges(state.changes).build());

        assertThat(WatchEvents.responses(0, List.of(entry), form, ElementCodec.ALL_TYPES)
                        .get(0)
                        .getEventsList())
                .map(Event::getKind)
                .containsExactly(Event.Kind.KIND_DELETE);
    }
}

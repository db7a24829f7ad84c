package io.aitta.orchestrator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.proto.record.v1.EpochRecord;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.rules.Decision;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import org.junit.jupiter.api.Test;

class MetaHistoryTest {
    private final FakeMeta access = new FakeMeta();
    private final MetaStore meta = new MetaStore(access, Duration.ofSeconds(5)::toNanos);
    private final List<EpochRecord> written = new ArrayList<>();
    private Topology topology = new Topology(Epoch.ZERO, "c", List.of(), Map.of());

    @Test
    void theChangesBetweenTwoEpochsAreReadInOrder() {
        write(200, List.of("a change"));
        assertThat(history(0, 200)).isEqualTo(written);
        assertThat(history(70, 73)).isEqualTo(written.subList(70, 73));
        assertThat(history(200, 200)).isEmpty();
        access.setDown(true);
        assertThatThrownBy(() -> history(1, 2)).isInstanceOf(CompletionException.class);
    }

    @Test
    void onlyTheLastEpochsAreKept() {
        write(MetaStore.EPOCHS_KEPT, List.of("a change"));
        int keys = access.keys();
        write(5, List.of("a change"));

        assertThat(access.keys()).isEqualTo(keys);
        assertThat(get(meta.load())).isEqualTo(new MetaStore.Loaded.Found(topology));
        assertThat(get(meta.loadAt(new Epoch(5)))).isEqualTo(new MetaStore.Loaded.Absent(topology.epoch()));
        assertThat(get(meta.loadAt(new Epoch(6)))).isInstanceOf(MetaStore.Loaded.Found.class);
        assertThat(history(0, 7)).isEqualTo(written.subList(5, 7));
        assertThat(get(meta.resolve(written.get(4)))).isInstanceOf(MetaStore.Resolved.Forgotten.class);
        assertThat(get(meta.resolve(written.get(5)))).isInstanceOf(MetaStore.Resolved.Committed.class);
    }

    @Test
    void theDescriptionOfManyChangesLeavesSpaceForTheLargestTopology() {
        write(1, Collections.nCopies(30_000, "x".repeat(98)));
        assertThat(access.largestWrite()).isLessThan(800_000 - MetaStore.MAX_TOPOLOGY_BYTES);
        assertThat(history(0, 1).get(0).getHistory().getChangesList())
                .hasSize(321)
                .endsWith("and 29680 more");
    }

    @Test
    void theBytesOfAnEpochRecordNeverChange() {
        write(1, List.of("x"));
        assertThat(HexFormat.of().formatHex(written.get(0).toByteArray())).isEqualTo("0802120263311a07080110071a0178");
    }

    private void write(int epochs, List<String> changes) {
        for (int i = 0; i < epochs; i++) {
            topology = topology.toBuilder().build();
            var record = MetaStore.record(new Decision.Changed(topology, changes), "c" + topology.epoch(), 7);
            assertThat(get(meta.append(record, topology))).isEqualTo(new MetaStore.Written.Done());
            written.add(record);
        }
    }

    private List<EpochRecord> history(long after, long to) {
        return get(meta.history(new Epoch(after), new Epoch(to)));
    }

    private static <T> T get(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }
}

package io.aitta.orchestrator.singleton;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import io.aitta.common.SizeLimits;
import io.aitta.orchestrator.topology.Epoch;
import io.aitta.orchestrator.topology.EpochChange;
import io.aitta.orchestrator.topology.NodeInfo;
import io.aitta.orchestrator.topology.TableInfo;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyEvent;
import io.aitta.orchestrator.topology.rules.TopologyState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class MetaHistoryTest {
    private final FakeMeta access = new FakeMeta();
    private final MetaStore meta = new MetaStore(access, Duration.ofSeconds(5).toNanos());

    @Test
    void what_happened_between_two_epochs_is_read_in_its_order() {
        var changes = new ArrayList<EpochChange>();
        Topology topology = Topology.EMPTY;
        for (int i = 0; i < 200; i++) {
            TopologyEvent event =
                    i == 0 ? new TopologyEvent.ClusterBootstrapped("c") : new TopologyEvent.BalancingPaused(i % 2 == 0);
            topology = TopologyState.evolve(topology, List.of(event));
            var change = new EpochChange(topology.epoch(), i, "change-" + i, List.of(event));
            changes.add(change);
            meta.append(change, topology).toCompletableFuture().join();
        }
        assertThat(history(0, 200)).isEqualTo(changes);
        assertThat(history(70, 73)).isEqualTo(changes.subList(70, 73));
        assertThat(history(200, 200)).isEmpty();
        access.setDown(true);
        assertThatThrownBy(() -> history(1, 2)).isInstanceOf(CompletionException.class);
    }

    /** A snapshot that does not fit into an operation would be rejected, and every later change with it. */
    @Test
    @Tag("slow")
    void a_topology_that_is_too_large_for_a_snapshot_is_loaded_from_the_one_before() {
        var node = new NodeId("n1");
        var topology = written(
                Topology.EMPTY,
                List.of(
                        new TopologyEvent.ClusterBootstrapped("c"),
                        new TopologyEvent.NodeRegistered(
                                NodeInfo.unregistered(node, "i", "h", 7400, 7401, 7402, "z", 1))));
        int number = 0;
        while (topology.epoch().value() < 2 * MetaStore.SNAPSHOT_EVERY + 1) {
            var created = new ArrayList<TopologyEvent>();
            for (int i = 0; i < 100; i++) {
                String name = "t".repeat(54) + (1_000_000_000 + number++);
                created.add(new TopologyEvent.TableCreated(
                        new TableInfo(name, topology.epoch().next(), 1, 1, false), List.of(List.of(node))));
            }
            topology = written(topology, created);
        }
        assertThat(access.largestWrite()).isLessThanOrEqualTo(SizeLimits.OPERATION);
        assertThat(meta.load().toCompletableFuture().join()).isEqualTo(new MetaStore.Loaded.Found(topology));
    }

    private Topology written(Topology before, List<TopologyEvent> events) {
        var after = TopologyState.evolve(before, events);
        var change = new EpochChange(after.epoch(), 0, "change", events);
        assertThat(meta.append(change, after).toCompletableFuture().join()).isEqualTo(new MetaStore.Written.Done());
        return after;
    }

    private List<EpochChange> history(long after, long to) {
        return meta.history(new Epoch(after), new Epoch(to))
                .toCompletableFuture()
                .join();
    }
}

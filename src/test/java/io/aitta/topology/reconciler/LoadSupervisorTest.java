package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.Topologies;
import io.aitta.topology.rules.TopologyDriver;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** With the default timeouts, and a tick each second. */
class LoadSupervisorTest {
    private static final long SECOND = 1_000_000_000L;
    private static final int HOUR = 3_600;
    private static final Set<NodeId> ALL = Set.of(new NodeId("n1"), new NodeId("n2"), new NodeId("n3"));

    private final LoadSupervisor supervisor = new LoadSupervisor(LoadSupervisor.Timeouts.withMergeTimeout(45 * SECOND));
    private final List<String> changes = new ArrayList<>();
    private Topology topology = new TopologyDriver("n1", "n2", "n3").topology();
    private Set<NodeId> up = ALL;

    /** A monotonic clock may be negative. */
    private long nowNanos = -100 * SECOND;

    @Test
    void aSwitchIsAbortedAfterFifteenSecondsAndItsLoadIsKept() {
        begin("t", LoadMode.LOAD_MODE_OVERWRITE, "backup");
        accept(step("t").setBeginSwitch(true));
        pass(10);
        accept(step("t").setAbortSwitch(load("t").switchEpoch()));
        accept(step("t").setBeginSwitch(true));

        pass(15);
        assertThat(changes).as("each attempt has its own timer").isEmpty();
        pass(1);

        assertThat(changes).containsExactly("the switch of table 't' was aborted: it was not completed within 15 s");
        assertThat(load("t").pausesTable()).isFalse();
    }

    @Test
    void aMergeLastsAsLongAsItsCommandAndIsCancelledSoonAfterIt() {
        begin("dead", LoadMode.LOAD_MODE_MERGE, "merge");
        begin("t", LoadMode.LOAD_MODE_MERGE, "merge");
        keepAlive("t", true, HOUR);
        keepAlive("t", false, 300);
        assertThat(topology.loads()).extracting(LoadInfo::name).containsExactly("t");

        pass(44);
        assertThat(topology.loads()).hasSize(1);
        pass(1);

        assertThat(changes)
                .last()
                .isEqualTo("the load of table 't' was cancelled: its command has sent no request for 45 s");
    }

    @Test
    void aMergeThatOnlyFailsIsCancelledAlthoughItsCommandLives() {
        begin("t", LoadMode.LOAD_MODE_MERGE, "merge");

        keepAlive("t", false, 630);

        assertThat(changes).singleElement().asString().endsWith("paused the table for 600 s without progress");
    }

    @Test
    void aCommandCannotSealItsTableAgainAndAgainForEver() {
        begin("t", LoadMode.LOAD_MODE_OVERWRITE, "backup");
        int attempts = 0;
        while (topology.load("t").isPresent() && ++attempts < 100) {
            accept(step("t").setBeginSwitch(true));
            keepAlive("t", false, 30);
        }

        assertThat(attempts).isBetween(35, 45);
    }

    @Test
    void aRestoreIsCancelledADayAfterTheLastRequestForAnyOfItsTables() {
        begin("abandoned", LoadMode.LOAD_MODE_OVERWRITE, "other");
        begin("first", LoadMode.LOAD_MODE_OVERWRITE, "backup");
        begin("second", LoadMode.LOAD_MODE_OVERWRITE, "backup");

        keepAlive("first", true, 23 * HOUR);
        assertThat(changes).isEmpty();
        keepAlive("first", true, 2 * HOUR);

        assertThat(topology.loads()).extracting(LoadInfo::name).containsExactly("first", "second");
    }

    @Test
    void aPausedOrIsolatedOrchestratorTakesNoCommandForDead() {
        begin("t", LoadMode.LOAD_MODE_MERGE, "merge");
        pass(30);
        nowNanos += HOUR * SECOND;
        pass(1);
        up = Set.of(new NodeId("n1"));
        pass(HOUR);
        up = ALL;

        pass(45);
        assertThat(changes).isEmpty();
        pass(1);
        assertThat(topology.loads()).isEmpty();
    }

    private void begin(String table, LoadMode mode, String source) {
        var create = CreateTableRequest.newBuilder().setName(table).build();
        topology = Topologies.after(topology, new TopologyCommand.ByAdmin(create, ALL));
        accept(LoadCommand.newBuilder()
                .setTable(table)
                .setBegin(BeginLoadRequest.newBuilder()
                        .setMode(mode)
                        .setDescription("load")
                        .setSource(source)
                        .setReplacesEpoch(topology.epoch().value())));
    }

    private LoadInfo load(String table) {
        return topology.load(table).orElseThrow();
    }

    private LoadCommand.Builder step(String table) {
        return LoadCommand.newBuilder()
                .setTable(table)
                .setGeneration(load(table).generation());
    }

    private void accept(LoadCommand.Builder command) {
        topology = Topologies.after(topology, new TopologyCommand.ByAdmin(command.build(), ALL));
    }

    /** Sends a heartbeat after every 30 seconds. */
    private void keepAlive(String table, boolean hasProgressed, int seconds) {
        var heartbeat = step(table)
                .setHeartbeat(LoadCommand.Heartbeat.newBuilder().setHasProgressed(hasProgressed))
                .build();
        for (int passed = 0; passed < seconds; passed += 30) {
            pass(30);
            supervisor.onHeartbeat(topology, heartbeat);
        }
    }

    private void pass(int seconds) {
        for (int i = 0; i < seconds; i++) {
            nowNanos += SECOND;
            for (var command : supervisor.tick(topology, up, nowNanos)) {
                changes.addAll(Topologies.changes(topology, command));
                topology = Topologies.after(topology, command);
            }
        }
    }
}

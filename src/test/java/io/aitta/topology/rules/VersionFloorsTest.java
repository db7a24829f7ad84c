package io.aitta.topology.rules;

import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.LoadMode;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.legacy.LegacyTopology;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** A table's versions begin in a recovery epoch above all that its name has had. */
class VersionFloorsTest {
    private static final Set<NodeId> ALL = Set.of(id("n1"), id("n2"), id("n3"));

    private Topology topology = new TopologyDriver("n1", "n2", "n3").topology();

    private void accept(Message command) {
        topology = Topologies.after(topology, TopologyDriver.byAdmin(command, ALL));
    }

    private int create(String name) {
        accept(CreateTableRequest.newBuilder().setName(name).build());
        return first(name);
    }

    private void drop(String name) {
        accept(AdminRequests.dropTable(name));
    }

    private void recover(String name) {
        var survivor = topology.partitionsOf(name).get(0).preferredPrimary();
        topology = Topologies.after(
                topology,
                TopologyDriver.byAdmin(AdminRequests.recoverPartition(name, 0, List.of(survivor)), Set.of(survivor)));
    }

    private LoadCommand.Builder beginRestore(String name, int ofBackup) {
        var begin = BeginLoadRequest.newBuilder()
                .setMode(LoadMode.LOAD_MODE_OVERWRITE)
                .setDescription("restore")
                .setSource("backup")
                .setAboveRecoveryEpoch(ofBackup);
        topology.table(name)
                .ifPresent(old -> begin.setReplacesEpoch(old.createdEpoch().value()));
        accept(LoadCommand.newBuilder().setTable(name).setBegin(begin).build());
        return LoadCommand.newBuilder()
                .setTable(name)
                .setGeneration(topology.epoch().value());
    }

    private int restore(String name, int ofBackup) {
        var step = beginRestore(name, ofBackup);
        accept(step.setBeginSwitch(true).build());
        accept(step.setCommitSwitch(topology.epoch().value()).build());
        return first(name);
    }

    private int first(String name) {
        return topology.table(name).orElseThrow().message().getInitialRecoveries();
    }

    private int last(String name) {
        return topology.table(name).orElseThrow().message().getRecoveries();
    }

    @Test
    void noSequenceOfDropsCreationsAndRestoresRepeatsARecoveryEpoch() {
        var random = new Random(1);
        var highest = new HashMap<String, Integer>();
        for (int step = 0; step < 1_500; step++) {
            // More names than the topology keeps.
            String name = "t" + random.nextInt(random.nextInt(4) == 0 ? 3 : 400);
            for (int generations = 1 + random.nextInt(2); generations > 0; generations--) {
                boolean isCreated = topology.table(name).isEmpty() && random.nextInt(4) > 0;
                assertThat(isCreated ? create(name) : restore(name, random.nextInt(8)))
                        .isGreaterThan(highest.getOrDefault(name, -1));
                if (random.nextInt(4) == 0) {
                    recover(name);
                }
                highest.put(name, last(name));
            }
            drop(name);
        }
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);
    }

    @Test
    void droppedTablesUseUpNeitherTheVersionsOfOtherNamesNorTheTopology() {
        for (int i = 0; i < 1_000; i++) {
            for (String name : List.of("always", "once" + i)) {
                create(name);
                drop(name);
            }
        }
        assertThat(create("new")).isLessThan(10);
        assertThat(TopologyCodec.encode(topology)).hasSizeLessThan(2_000);
    }

    @Test
    void aNameWhoseVersionsAreUsedUpIsRejected() {
        restore("t", 499_996);
        drop("t");

        var create = CreateTableRequest.newBuilder().setName("t").build();
        assertThat(TopologyState.decide(topology, TopologyDriver.byAdmin(create, ALL)))
                .isInstanceOfSatisfying(
                        Decision.Rejected.class,
                        rejected -> assertThat(rejected.rejection().message()).contains("choose another name"));
        assertThat(create("other")).isZero();
    }

    @Test
    void aDropThatAnOlderOrchestratorHasNotRecordedRepeatsNoVersions() {
        var stored = topology.toBuilder().setClusterVersion(6).build();

        topology = LegacyTopology.convert(stored, stored.toBuilder()).build();

        assertThat(topology.storedClusterVersion()).isGreaterThan(6);
        assertThat(create("dropped-after-60-loads")).isGreaterThan(240);
    }

    @Test
    void aDropCancelsALoadThatForcedRecoveriesHaveOvertaken() {
        create("t");
        beginRestore("t", 0);
        var overtaken = topology.table("t").orElseThrow().withRecoveriesAtLeast(4);
        topology = topology.toBuilder().put(overtaken).build();

        drop("t");

        assertThat(topology.loads()).isEmpty();
    }

    @Test
    void aForcedClusterContinuesAboveWhatItsSurvivorHasMissed() {
        create("restored");
        var survivors = new ForcedTopology.Survivors(topology, Map.of(id("n1"), Map.of()), Set.of());
        int restored =
                IntStream.range(0, 4).map(i -> restore("restored", 0)).max().orElseThrow();
        create("unknown");
        drop("unknown");
        int recreated = create("unknown");

        var forced = ForcedTopology.of(survivors, "new", 0).topology();

        assertThat(forced.table("restored").orElseThrow().message().getRecoveries())
                .isGreaterThan(restored);
        assertThat(forced.versionFloors().of("unknown")).isGreaterThan(recreated + 1);
    }
}

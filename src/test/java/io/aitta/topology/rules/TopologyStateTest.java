package io.aitta.topology.rules;

import static io.aitta.topology.rules.AdminRequests.alterTable;
import static io.aitta.topology.rules.AdminRequests.createTable;
import static io.aitta.topology.rules.AdminRequests.dropTable;
import static io.aitta.topology.rules.AdminRequests.setLearners;
import static io.aitta.topology.rules.AdminRequests.setReplicas;
import static io.aitta.topology.rules.TopologyDriver.byAdmin;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.record.v1.LockCommand;
import io.aitta.proto.record.v1.MaintenanceCommand;
import io.aitta.proto.v1.AdminProto;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.TableOptions;
import io.aitta.raft.Term;
import io.aitta.topology.ClusterLimits;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Rejection;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.TopologyCommand.RegisterNode;
import io.aitta.topology.TopologyCommand.ReportPrimaries;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Stream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TopologyStateTest {
    private static final int DEFAULT_REPLICAS = 3;

    private Topology topology = bootstrapped("n1", "n2", "n3");

    @Test
    void theFirstEpochHasTheNodesTheMetaTableAndTheFirstTable() {
        assertThat(topology.epoch()).isEqualTo(new Epoch(1));
        assertThat(topology.clusterId()).isEqualTo("c1");
        assertThat(topology.nodes()).extracting(NodeInfo::id).containsExactly(id("n1"), id("n2"), id("n3"));
        assertThat(topology.table("_meta")).contains(new TableInfo("_meta", Epoch.ZERO, 1, 3));
        assertThat(topology.partition(PartitionId.META).orElseThrow().voters())
                .containsExactly(id("n1"), id("n2"), id("n3"));
        assertThat(topology.table("default")).contains(new TableInfo("default", new Epoch(1), 16, 3));
        assertThat(topology.partitionsOn(id("n2")))
                .as("with _meta and the coordinator")
                .hasSize(18);
    }

    @Test
    void aSingleNodeHoldsTheFirstTableAloneAndMoreReplicasAreWanted() {
        topology = bootstrapped("n1");
        assertThat(topology.table("default").orElseThrow().replicas()).isEqualTo(3);
        assertThat(topology.partitionsOf("default"))
                .allSatisfy(partition -> assertThat(partition.voters()).containsExactly(id("n1")));
    }

    @Test
    void theWantedNumberOfMetaReplicasIsTheGivenOneOrTheNextOddOne() {
        assertThat(bootstrapped("n1", "n2").table("_meta").orElseThrow().replicas())
                .isEqualTo(3);
        List<NodeInfo> nodes = List.of(node("n1", 1));
        var found = new TopologyCommand.BootstrapCluster(
                "c1", nodes, List.of(id("n1")), 5, create("default", 1, 1), DEFAULT_REPLICAS);
        topology = Topologies.after(Topology.EMPTY, found);
        assertThat(topology.table("_meta").orElseThrow().replicas()).isEqualTo(5);
        assertThat(topology.partition(PartitionId.META).orElseThrow().voters()).containsExactly(id("n1"));
    }

    @Test
    void aTableIsCreatedInTheNextEpochAndADuplicateNameIsRejected() {
        accept(create("users", 8, 2));
        assertThat(topology.epoch()).isEqualTo(new Epoch(2));
        assertThat(topology.table("users")).contains(new TableInfo("users", new Epoch(2), 8, 2));
        assertThat(rejected(create("users", 8, 2)).reason()).isEqualTo(ErrorReason.TABLE_EXISTS);
        accept(create("Users", 8, 2));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "_", "-a", ".a", "a b", "a/b", "a@b", "tämä", "a\n"})
    void aMalformedTableNameIsRejected(String name) {
        assertThat(rejected(create(name, 1, 1)).reason()).isEqualTo(ErrorReason.BAD_TABLE_NAME);
    }

    @ParameterizedTest
    @ValueSource(strings = {"_meta", "_mine"})
    void theNamesOfSystemTablesAreReserved(String name) {
        assertThat(rejected(create(name, 1, 1)).reason()).isEqualTo(ErrorReason.TABLE_PROTECTED);
    }

    @Test
    void aTableNameHasOneToSixtyFourCharacters() {
        accept(create("x".repeat(64), 1, 1));
        assertThat(rejected(create("x".repeat(65), 1, 1)).reason()).isEqualTo(ErrorReason.BAD_TABLE_NAME);
        accept(create("A-1_b.c", 1, 1));
    }

    @Test
    void aTableHasOneTo256PartitionsOrTheDefaultIfNoCountIsGiven() {
        assertThat(rejected(create("t", 257, 1)).reason()).isEqualTo(ErrorReason.BAD_PARTITIONS);
        assertThat(rejected(create("t", 100_000, 1)).message())
                .contains("100000")
                .contains("1 to 256");
        assertThat(rejected(create("t", -1, 1)).message()).contains("4294967295");
        accept(create("t", 256, 1));
        assertThat(rejected(create("u", 0, 1)).reason()).isEqualTo(ErrorReason.BAD_PARTITIONS);
        accept(byAdmin(
                createTable("u", OptionalInt.empty(), OptionalInt.of(1), TableOptions.getDefaultInstance()),
                Set.of(id("n1"))));
        assertThat(topology.table("u").orElseThrow().partitions()).isEqualTo(1);
    }

    @Test
    void aTableHasOneToSevenReplicasAndNoMoreThanThereAreNodes() {
        assertThat(rejected(create("t", 1, 0)).reason()).isEqualTo(ErrorReason.BAD_REPLICAS);
        assertThat(rejected(create("t", 1, 8)).reason()).isEqualTo(ErrorReason.BAD_REPLICAS);
        Rejection tooMany = rejected(create("t", 1, 4));
        assertThat(tooMany.reason()).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        assertThat(tooMany.message()).contains("4 node(s)").contains("n1, n2, n3");
    }

    @Test
    void aNodeThatIsNotUpOrHasNoWeightGetsNothing() {
        accept(new RegisterNode(node("n4", 0)));
        var upOnly = byAdmin(
                createTable("t", OptionalInt.of(4), OptionalInt.empty(), TableOptions.getDefaultInstance()),
                Set.of(id("n1"), id("n3"), id("n4")));
        accept(upOnly);
        assertThat(topology.table("t").orElseThrow().replicas())
                .as("wanted, though there are only two nodes for it")
                .isEqualTo(3);
        assertThat(topology.partitionsOf("t"))
                .allSatisfy(partition -> assertThat(partition.voters()).containsExactlyInAnyOrder(id("n1"), id("n3")));
        assertThat(rejected(byAdmin(
                                createTable(
                                        "u", OptionalInt.of(4), OptionalInt.empty(), TableOptions.getDefaultInstance()),
                                Set.of()))
                        .reason())
                .isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
    }

    @Test
    void anAlterationChangesTheOptionsThatAreGivenAndNothingElse() {
        var options = TableOptions.newBuilder()
                .setDefaultTimeToLiveMillis(60_000)
                .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_SESSION)
                .setMaxValueBytes(100)
                .build();
        accept(byAdmin(
                createTable("t", OptionalInt.of(2), OptionalInt.of(1), options), Set.of(id("n1"), id("n2"), id("n3"))));
        assertThat(topology.table("t").orElseThrow().message().getOptions()).isEqualTo(options);
        var before = topology.table("t").orElseThrow();

        accept(alterTable(
                "t",
                TableOptions.newBuilder()
                        .setDefaultTimeToLiveMillis(0)
                        .setMaxValueBytes(7)
                        .build()));
        assertThat(topology.table("t"))
                .contains(before.withOptions(TableOptions.newBuilder()
                        .setDefaultTimeToLiveMillis(0)
                        .setDefaultReadConsistency(ReadConsistency.READ_CONSISTENCY_SESSION)
                        .setMaxValueBytes(7)
                        .build()));
        var epoch = topology.epoch();
        assertThat(TopologyState.decide(
                        topology,
                        byAdmin(
                                alterTable(
                                        "t",
                                        TableOptions.newBuilder()
                                                .setDefaultTimeToLiveMillis(0)
                                                .build()),
                                up())))
                .as("nothing new is no new epoch")
                .isEqualTo(new Decision.Unchanged());
        assertThat(topology.epoch()).isEqualTo(epoch);
    }

    @Test
    void unknownTablesAndSystemTablesCannotBeAltered() {
        assertThat(rejected(alterTable(
                                "none",
                                TableOptions.newBuilder()
                                        .setDefaultTimeToLiveMillis(1)
                                        .build()))
                        .reason())
                .isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        assertThat(rejected(alterTable(
                                "_meta",
                                TableOptions.newBuilder()
                                        .setDefaultTimeToLiveMillis(1)
                                        .build()))
                        .reason())
                .isEqualTo(ErrorReason.TABLE_PROTECTED);
    }

    @Test
    void aNewNodeIsUsedForNewTables() {
        accept(new RegisterNode(node("n4", 1)));
        accept(create("t", 16, 3));
        assertThat(topology.partitionsOf("t"))
                .filteredOn(partition -> partition.isHeldBy(id("n4")))
                .hasSize(12);
        assertThat(topology.partitionsOf("default")).noneMatch(partition -> partition.isHeldBy(id("n4")));
    }

    @Test
    @Tag("slow")
    void allTablesTogetherHaveALimit() {
        for (int table = 0; table < 127; table++) {
            accept(create("t" + table, 256, 1));
        }
        assertThat(rejected(create("last", 256, 1)).reason()).isEqualTo(ErrorReason.BAD_PARTITIONS);
        accept(create("last", 200, 1));
    }

    @Test
    @Tag("slow")
    void theNumberOfTablesIsLimited() {
        for (int table = topology.tables().size(); table < ClusterLimits.MAX_TABLES; table++) {
            accept(create("t" + table, 1, 1));
        }
        assertThat(rejected(create("more", 1, 1)).message()).contains("more than 1000 tables");
        accept(dropTable("default"));
        accept(create("more", 1, 1));
    }

    @Test
    void onlyExistingUserTablesCanBeDropped() {
        accept(dropTable("default"));
        assertThat(topology.table("default")).isEmpty();
        assertThat(topology.partitionsOn(id("n1"))).hasSize(1);
        assertThat(rejected(dropTable("default")).reason()).isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        assertThat(rejected(dropTable("_meta")).reason()).isEqualTo(ErrorReason.TABLE_PROTECTED);
    }

    @Test
    void aRecreatedTableHasANewIdentity() {
        PartitionId before = topology.table("default").orElseThrow().partition(0);
        accept(dropTable("default"));
        accept(create("default", 16, 3));
        assertThat(topology.partition(before)).isEmpty();
        assertThat(topology.partition(new PartitionId("default", 3, 0))).isPresent();
    }

    @Test
    void aNodeThatRegistersAgainRaisesTheEpochOnlyIfItChanged() {
        assertThat(changes(new RegisterNode(node("n1", 1)))).isEmpty();
        accept(new RegisterNode(node("n1", 5)));
        assertThat(topology.node(id("n1")).orElseThrow().weight()).isEqualTo(5);
    }

    @Test
    void onlyReportsWithNewInformationAreAccepted() {
        PartitionId first = topology.table("default").orElseThrow().partition(0);
        accept(reports(report(first, 3, "n2"), report(first, 2, "n1"), report(PartitionId.META, 1, "n1")));
        assertThat(topology.epoch()).isEqualTo(new Epoch(2));
        assertThat(primary(first)).isEqualTo(new Primary(new Term(3), id("n2")));
        assertThat(changes(reports(report(first, 3, "n2"))))
                .as("the same again")
                .isEmpty();
        assertThat(changes(reports(report(first, 2, "n3")))).as("an older term").isEmpty();
        assertThat(changes(reports(report(new PartitionId("default", 99, 0), 9, "n1"))))
                .as("a table of that name that was dropped")
                .isEmpty();
        assertThat(changes(reports(report(first, 9, "n9"))))
                .as("a node that holds no replica")
                .isEmpty();
    }

    @Test
    void theNewestTermIsRememberedWhateverHappensToItsPrimary() {
        PartitionId first = topology.table("default").orElseThrow().partition(0);
        accept(reports(report(first, 7, "n2")));
        PartitionInfo known = topology.partition(first).orElseThrow();
        for (PartitionInfo left : List.of(known.without(id("n2")), known.recovering(id("n1")))) {
            assertThat(left.primary()).isEmpty();
            assertThat(left.term()).isEqualTo(new Term(7));
            assertThat(left.with(ReplicaInfo.learner(id("n9")))
                            .withRecovering(true)
                            .term())
                    .isEqualTo(new Term(7));
        }
        accept(byAdmin(AdminRequests.recoverPartition("default", 0, List.of(id("n1"))), Set.of(id("n1"))));
        assertThat(topology.partition(first).orElseThrow().term()).isEqualTo(new Term(7));
        assertThat(changes(reports(report(first, 6, "n1")))).as("an older term").isEmpty();
        accept(reports(report(first, 8, "n1")));
        assertThat(primary(first)).isEqualTo(new Primary(new Term(8), id("n1")));
    }

    @Property(tries = 200)
    void anOlderTermNeverOverridesANewerOne(
            @ForAll @Size(min = 1, max = 30) List<@IntRange(min = 1, max = 9) Integer> terms) {
        topology = bootstrapped("n1", "n2", "n3");
        PartitionId partition = topology.table("default").orElseThrow().partition(3);
        long newest = 0;
        for (int term : terms) {
            var command = reports(report(partition, term, "n" + (term % 3 + 1)));
            assertThat(changes(command).isEmpty()).isEqualTo(term <= newest);
            if (term > newest) {
                accept(command);
            }
            newest = Math.max(newest, term);
            assertThat(primary(partition).term().value()).isEqualTo(newest);
        }
    }

    @Test
    void everyCommandHasARule() {
        assertThat(TopologyCommand.class.getPermittedSubclasses()).allMatch(TopologyState::knows);
        assertThat(AdminRules.types())
                // The service Loads sends this command.
                .filteredOn(type -> type != LoadCommand.class)
                // The service Locking sends this one.
                .filteredOn(type -> type != LockCommand.class)
                // The node that gets this request wraps it.
                .extracting(type -> type == MaintenanceCommand.class ? "BeginMaintenanceRequest" : type.getSimpleName())
                .containsExactlyInAnyOrderElementsOf(
                        AdminProto.getDescriptor().getServices().get(0).getMethods().stream()
                                .filter(method ->
                                        method.getOptions().getIdempotencyLevel() != IdempotencyLevel.NO_SIDE_EFFECTS)
                                // A failover replaces the cluster when there is no orchestrator.
                                .filter(method -> !method.getName().equals("FailOver"))
                                // It writes to the partitions of a table, not to the topology.
                                .filter(method -> !method.getName().equals("EndSnapshot"))
                                // It only reads, but has no idempotency level: see admin.proto.
                                .filter(method -> !method.getName().equals("GetDiskUsage"))
                                .map(method -> method.getInputType().getName())
                                .toList());
    }

    @Test
    void theWantedNumberOfReplicasIsChanged() {
        accept(new RegisterNode(node("n4", 1)));
        accept(setReplicas("default", 4));
        assertThat(topology.table("default").orElseThrow().replicas()).isEqualTo(4);
        assertThat(changes(byAdmin(setReplicas("default", 4), Set.of()))).isEmpty();
        assertThat(rejected(setReplicas("default", 5)).reason()).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        assertThat(rejected(setReplicas("default", 0)).reason()).isEqualTo(ErrorReason.BAD_REPLICAS);
        assertThat(rejected(setReplicas("default", 8)).reason()).isEqualTo(ErrorReason.BAD_REPLICAS);
        assertThat(rejected(setReplicas("none", 1)).reason()).isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        assertThat(rejected(setReplicas("_other", 1)).reason()).isEqualTo(ErrorReason.TABLE_PROTECTED);
        accept(byAdmin(setReplicas("default", 1), Set.of()));
        assertThat(topology.table("default").orElseThrow().replicas())
                .as("to have fewer, no nodes are needed")
                .isEqualTo(1);
    }

    @Test
    void metaTakesOddNumbersOfReplicas() {
        assertThat(rejected(setReplicas("_meta", 2)).message()).contains("1, 3, 5 or 7");
        accept(setReplicas("_meta", 1));
        assertThat(topology.table("_meta").orElseThrow().replicas()).isEqualTo(1);
    }

    @Test
    void learnersAreWantedInAZoneThatHasNodesForThem() {
        accept(AdminRequests.setNodeZone(id("n3"), "west"));
        accept(setLearners("default", "west", 1));
        assertThat(topology.table("default").orElseThrow().learners()).containsExactly(Map.entry("west", 1));
        assertThat(changes(setLearners("default", "west", 1))).isEmpty();
        assertThat(rejected(setLearners("default", "west", 2)).reason()).isEqualTo(ErrorReason.NOT_ENOUGH_NODES);
        Rejection nowhere = rejected(setLearners("default", "north", 1));
        assertThat(nowhere.reason()).isEqualTo(ErrorReason.BAD_ZONE);
        assertThat(nowhere.message()).contains("west, z");
        assertThat(rejected(setLearners("default", "a b", 1)).reason()).isEqualTo(ErrorReason.BAD_ZONE);
        assertThat(rejected(setLearners("default", "west", 8)).reason()).isEqualTo(ErrorReason.BAD_REPLICAS);
        assertThat(rejected(setLearners("default", "west", -1)).reason()).isEqualTo(ErrorReason.BAD_REPLICAS);
        assertThat(rejected(setLearners("none", "west", 1)).reason()).isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        assertThat(rejected(setLearners("_meta", "west", 1)).reason()).isEqualTo(ErrorReason.TABLE_PROTECTED);
        accept(setLearners("default", "west", 0));
        assertThat(topology.table("default").orElseThrow().learners()).isEmpty();
    }

    @Test
    @Tag("slow")
    void theTotalNumberOfReplicasIsLimitedForEveryCommand() {
        for (int node = 4; node <= 7; node++) {
            accept(new RegisterNode(node("n" + node, 1)));
        }
        for (int table = 0; table < 127; table++) {
            accept(create("t" + table, 256, 4));
        }
        accept(setReplicas("t0", 7));
        assertThat(rejected(setReplicas("t1", 5)).message()).contains("131072");
        assertThat(rejected(setLearners("t1", "z", 1)).message()).contains("131072");
    }

    @Test
    void balancingCanBeRequestedAndPaused() {
        accept(create("t", 1, 1));
        accept(AdminRequests.rebalance(Optional.of("t"), OptionalLong.empty()));
        assertThat(topology.table("default").orElseThrow().balanceDue()).isFalse();
        accept(AdminRequests.rebalance(Optional.empty(), OptionalLong.empty()));
        assertThat(topology.tables())
                .allSatisfy(table -> assertThat(table.balanceDue()).isEqualTo(!table.isMeta()));
        assertThat(changes(AdminRequests.rebalance(Optional.empty(), OptionalLong.empty())))
                .isEmpty();
        assertThat(rejected(AdminRequests.rebalance(Optional.of("none"), OptionalLong.empty()))
                        .reason())
                .isEqualTo(ErrorReason.TABLE_NOT_FOUND);
        assertThat(rejected(AdminRequests.rebalance(Optional.of("_meta"), OptionalLong.empty()))
                        .reason())
                .isEqualTo(ErrorReason.TABLE_PROTECTED);
        accept(AdminRequests.pauseBalancing(true));
        assertThat(topology.moves().balancingPaused()).isTrue();
        assertThat(changes(AdminRequests.pauseBalancing(true))).isEmpty();
    }

    @Test
    void aViolatedInvariantIsNamed() {
        assertThatThrownBy(() -> PartitionInfo.bootstrapped(PartitionId.META, List.of(id("n1"), id("n1"))))
                .hasMessageContaining("two replicas on node n1");
        assertThatThrownBy(() -> new Topology(
                        new Epoch(1),
                        "c",
                        List.of(),
                        Map.of(
                                new TableInfo("_meta", Epoch.ZERO, 1, 1),
                                List.of(PartitionInfo.bootstrapped(PartitionId.META, List.of(id("n1")))))))
                .hasMessageContaining("unknown node n1");
        assertThatThrownBy(() -> topology.toBuilder()
                        .update(PartitionId.META, meta -> meta.withSlots(new SlotRange(0, 9)))
                        .build())
                .hasMessageContaining("a gap or an overlap");
    }

    static Topology bootstrapped(String... names) {
        List<NodeInfo> nodes = Stream.of(names).map(name -> node(name, 1)).toList();
        var ids = nodes.stream().map(NodeInfo::id).toList();
        var first = createTable("default", OptionalInt.of(16), OptionalInt.empty(), TableOptions.getDefaultInstance());
        var found = new TopologyCommand.BootstrapCluster("c1", nodes, ids, ids.size() | 1, first, DEFAULT_REPLICAS);
        return Topologies.after(Topology.EMPTY, found);
    }

    private CreateTableRequest create(String name, int partitions, int replicas) {
        return createTable(
                name, OptionalInt.of(partitions), OptionalInt.of(replicas), TableOptions.getDefaultInstance());
    }

    private Set<NodeId> up() {
        var up = new HashSet<NodeId>();
        topology.nodes().forEach(node -> up.add(node.id()));
        return up;
    }

    private void accept(Message adminCommand) {
        accept(byAdmin(adminCommand, up()));
    }

    private List<String> changes(Message adminCommand) {
        return changes(byAdmin(adminCommand, up()));
    }

    private Rejection rejected(Message adminCommand) {
        return rejected(byAdmin(adminCommand, up()));
    }

    private void accept(TopologyCommand command) {
        topology = Topologies.after(topology, command);
    }

    private List<String> changes(TopologyCommand command) {
        return Topologies.changes(topology, command);
    }

    private Rejection rejected(TopologyCommand command) {
        return ((Decision.Rejected) TopologyState.decide(topology, command)).rejection();
    }

    private Primary primary(PartitionId partition) {
        return topology.partition(partition).orElseThrow().primary().orElseThrow();
    }

    private static ReportPrimaries reports(PrimaryReport... reports) {
        return new ReportPrimaries(new ArrayList<>(List.of(reports)));
    }

    private static PrimaryReport report(PartitionId partition, long term, String node) {
        return new PrimaryReport(partition, new Primary(new Term(term), id(node)));
    }

    static NodeInfo node(String name, int weight) {
        return NodeInfo.unregistered(id(name), "i-" + name, name, 7400, 7401, 7402, "z", weight);
    }

    private static NodeId id(String value) {
        return new NodeId(value);
    }
}

package io.aitta.topology.rules;

import static io.aitta.topology.rules.TopologyDriver.id;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.v1.BeginLoadRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.LoadMode;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.TopologyCommand;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LoadRulesTest {
    private final TopologyDriver cluster = new TopologyDriver("n1", "n2", "n3");

    @BeforeEach
    void createTable() {
        cluster.accept(CreateTableRequest.newBuilder()
                .setName("t")
                .setPartitions(2)
                .setReplicas(2)
                .build());
    }

    private LoadCommand.Builder begin(LoadMode mode) {
        return LoadCommand.newBuilder()
                .setTable("t")
                .setBegin(BeginLoadRequest.newBuilder()
                        .setMode(mode)
                        .setDescription("load")
                        .setSource("s")
                        .setEstimatedBytes(100)
                        .setReplacesEpoch(cluster.table("t").createdEpoch().value()));
    }

    private LoadInfo load() {
        return cluster.topology().load("t").orElseThrow();
    }

    private LoadCommand.Builder step() {
        return LoadCommand.newBuilder().setTable("t").setGeneration(load().generation());
    }

    private long beginSwitch() {
        cluster.accept(step().setBeginSwitch(true).build());
        return load().switchEpoch();
    }

    @Test
    void theRejectionForLackOfNodesNamesMaintenanceAsACause() {
        var node = List.of(id("n1"));
        var maintenance =
                AdminRequests.beginMaintenance(cluster.topology(), node, Duration.ofMinutes(1), false).toBuilder();
        maintenance.getRequestBuilder().setAllowDowntime(true);
        cluster.accept(maintenance.build());
        var load = TopologyDriver.byAdmin(begin(LoadMode.LOAD_MODE_OVERWRITE).build(), Set.copyOf(node));
        assertThat(cluster.rejected(load).message()).contains("no node can take table 't'", "in maintenance");
    }

    @Test
    void onlyTheAttemptWhoseSealsAreInForceCanSwitch() {
        var old = cluster.table("t").partition(0);
        cluster.accept(begin(LoadMode.LOAD_MODE_OVERWRITE).build());
        var stale = cluster.topology();
        long first = beginSwitch();
        cluster.accept(step().setAbortSwitch(first).build());
        long second = beginSwitch();

        assertThat(stale.isSealWithdrawn(old, first)).isFalse();
        assertThat(cluster.topology().isSealWithdrawn(old, first)).isTrue();
        assertThat(cluster.rejected(step().setCommitSwitch(first).build()).message())
                .contains("was aborted");
        cluster.unchangedBy(step().setAbortSwitch(first).build());

        var commit = step().setCommitSwitch(second);
        cluster.accept(commit.build());
        cluster.unchangedBy(commit.build());
        assertThat(cluster.topology().isSealWithdrawn(old, second)).isFalse();
        assertThat(cluster.topology().coordinatorOf("t")).isPresent();
        assertThat(cluster.rejected(commit.setCancel(true).build()).message()).contains("cannot be cancelled");
    }

    @Test
    void aLoadAvoidsAFullNodeButNeverGivesUpAReplicaForSpace() {
        var merge = begin(LoadMode.LOAD_MODE_MERGE).putAvailableBytes("n1", 99);

        assertThat(cluster.rejected(merge.clone().putAvailableBytes("n2", 99).build())
                        .reason())
                .isEqualTo(ErrorReason.NOT_ENOUGH_SPACE);

        cluster.accept(merge.build());
        assertThat(load().partitions().get(0).voters()).containsExactlyInAnyOrder(id("n2"), id("n3"));
    }

    @Test
    void aRestoreSurvivesTheDropOfItsTableAndKeepsItsName() {
        cluster.accept(begin(LoadMode.LOAD_MODE_OVERWRITE).build());
        cluster.accept(AdminRequests.dropTable("t"));

        assertThat(cluster.rejected(CreateTableRequest.newBuilder().setName("t").build())
                        .message())
                .contains("aitta table cancel-load t");
        cluster.accept(step().setCommitSwitch(beginSwitch()).build());

        cluster.accept(begin(LoadMode.LOAD_MODE_MERGE).build());
        cluster.accept(AdminRequests.dropTable("t"));
        assertThat(cluster.topology().loads()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"1, 5, 1", "3, 5, 5", "3, 1, 3"})
    void aRestoreRaisesOnlyTheDefaultNumberOfReplicas(int ofTable, int ofBackup, int wanted) {
        cluster.accept(AdminRequests.setReplicas("t", ofTable));
        var restore = begin(LoadMode.LOAD_MODE_IF_EMPTY);
        restore.getBeginBuilder().getDefinitionBuilder().setReplicas(ofBackup);

        cluster.accept(restore.build());
        cluster.accept(step().setCommitSwitch(beginSwitch()).build());

        assertThat(cluster.table("t").replicas()).isEqualTo(wanted);
    }

    @Test
    void aMergeIntoSeveralPartitionsKeepsTheTableSharded() {
        var merge = begin(LoadMode.LOAD_MODE_MERGE);
        merge.getBeginBuilder().setPartitions(2);
        cluster.accept(merge.build());
        cluster.accept(step().setCommitSwitch(beginSwitch()).build());

        assertThat(cluster.table("t").partitions()).isEqualTo(2);
        assertThat(cluster.table("t").isSharded()).isTrue();
        assertThat(cluster.topology().coordinatorOf("t")).isPresent();
    }

    @Test
    void aMergeCannotSwitchAfterAForcedRecoveryThatMayHaveLostItsSeal() {
        cluster.accept(begin(LoadMode.LOAD_MODE_MERGE).build());
        var survivor = cluster.topology().partitionsOf("t").get(0).preferredPrimary();
        cluster.accept(
                TopologyDriver.byAdmin(AdminRequests.recoverPartition("t", 0, List.of(survivor)), Set.of(survivor)));

        assertThat(cluster.rejected(step().setCommitSwitch(beginSwitch()).build())
                        .message())
                .contains("forced recovery");
    }

    @Test
    void aNodeWithReplicasOfALoadIsRemovedOnlyByForceWhichCancelsTheLoad() {
        cluster.accept(new TopologyCommand.RegisterNode(TopologyStateTest.node("n4", 1)));
        cluster.accept(begin(LoadMode.LOAD_MODE_OVERWRITE).build());

        assertThat(cluster.rejected(AdminRequests.removeNode(id("n4"), false)).message())
                .contains("holds replicas of a load");
        cluster.accept(AdminRequests.removeNode(id("n4"), true));

        assertThat(cluster.topology().loads()).isEmpty();
    }
}

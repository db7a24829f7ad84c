package io.aitta.api.admin;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_BALANCE;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.orchestrator.OrchestratorReply;
import io.aitta.orchestrator.TestViews;
import io.aitta.orchestrator.TopologyView;
import io.aitta.partition.agent.TestReports;
import io.aitta.platform.health.ClusterHealth.NodeState;
import io.aitta.platform.health.Fault;
import io.aitta.proto.record.v1.IndexesReport;
import io.aitta.proto.record.v1.LimitUsage;
import io.aitta.proto.record.v1.PrimaryUsage;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.BackupProblem;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckClusterResponse;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CheckVerdict;
import io.aitta.proto.v1.Maintenance;
import io.aitta.proto.v1.RecordBackupRequest;
import io.aitta.proto.v1.Role;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.balancer.SpaceShortage;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.SplitSettings;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Three nodes that carry a table of three partitions, all healthy unless a test says otherwise. */
class CheckServiceTest {
    private static final long GIB = 1L << 30;
    private static final List<String> NODES = List.of("n001", "n002", "n003");
    /** Deadline that is too short for the check to look at the nodes a second time. */
    private static final long ONE_LOOK_MILLIS = 1_000;

    private final FakeNodes nodes = new FakeNodes();
    private TopologyView view = TestViews.of(PublicTopologyTest.cluster(3, Map.of("users", 3)).toBuilder()
            .setClusterVersion(Release.CURRENT.maxVersion())
            .preview());
    private final LiveStateCollector live = new LiveStateCollector(nodes.agents, nodes);
    private OptionalInt planned = OptionalInt.of(0);
    /** By how many epochs the plan is behind. */
    private int planAge;

    private List<SpaceShortage> shortages = List.of();

    @BeforeEach
    void allIsWell() {
        for (int i = 0; i < 3; i++) {
            nodes.with(NODES.get(i), NodeState.UP);
            vitals(NODES.get(i), 12, 0, 50 * GIB);
            for (int k = 0; k < 3; k++) {
                instead(i, NODES.get((i + k) % 3), replica(k == 0 ? Role.ROLE_PRIMARY : Role.ROLE_SECONDARY, 100));
            }
        }
    }

    private void vitals(String node, long epoch, long clockAheadMillis, long freeBytes) {
        nodes.report(
                new NodeId(node),
                report -> report.getVitalsBuilder()
                        .setNode(node)
                        .setResponded(true)
                        .setEpoch(epoch)
                        .setClockAheadMillis(clockAheadMillis)
                        .setClockUncertaintyMillis(10)
                        .clearDisks()
                        .addDisksBuilder()
                        .setPath("/data")
                        .setFreeBytes(freeBytes)
                        .setTotalBytes(100 * GIB)
                        .setReserveBytes(GIB / 2)
                        .setFull(freeBytes <= GIB / 2));
    }

    private static ReplicaReport replica(Role role, long last) {
        return TestReports.replica(role, 3, last).build();
    }

    private void instead(int partition, String node, ReplicaReport report) {
        var id = new PartitionId("users", 1, partition);
        if (report == null) {
            nodes.replicas.remove(new NodeId(node), id);
        } else {
            nodes.replica(node, id, report);
        }
    }

    private CheckClusterResponse check(long withinMillis) {
        return check(CheckClusterRequest.getDefaultInstance(), withinMillis);
    }

    /** What {@code aitta wait-healthy} would wait for. There is time for a second look, which it must not take. */
    private List<String> beforeRestart() {
        return check(CheckClusterRequest.newBuilder().setBeforeRestart(true).build(), 10_000).getFindingsList().stream()
                .map(CheckFinding::getMessage)
                .toList();
    }

    private CheckClusterResponse check(CheckClusterRequest request, long withinMillis) {
        try (var messages = new TopologyMessageCache(view, nodes)) {
            var checks = new CheckService(
                    view,
                    messages,
                    live,
                    SplitSettings.DEFAULT,
                    () -> CompletableFuture.completedFuture(new OrchestratorReply.Status(
                            view.current().epoch().value() - planAge, planned, shortages, "")),
                    System::currentTimeMillis);
            return Responses.done(checks.checkCluster(request, Responses.withinMillis(withinMillis)));
        } catch (Exception cannotBeClosed) {
            throw new AssertionError(cannotBeClosed);
        }
    }

    @Test
    void aPlanForAnEarlierEpochDoesNotShowThatNothingWillMove() {
        assertThat(beforeRestart()).isEmpty();
        planAge = 1;
        assertThat(beforeRestart()).singleElement().asString().contains("has not planned the moves for epoch");
    }

    @Test
    void maintenanceIsPlannedUntilAMajorityDependsOnIt() {
        var planned = Optional.of(Maintenance.newBuilder().setEndMillis(60_000).build());
        var node = view.current().node(new NodeId("n001")).orElseThrow();
        view = TestViews.of(
                view.current().toBuilder().put(node.withMaintenance(planned)).preview());
        // No primary reports on its group here, so no other voter is known to have caught up.
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(finding -> finding.getSeverity() + " " + finding.getMessage())
                .satisfiesExactly(
                        risk -> assertThat(risk).contains("DEGRADED a majority depends on nodes in maintenance"),
                        absence -> assertThat(absence).contains("HEALTHY node n001 is running, and in maintenance"));
    }

    @Test
    void anUpgradeIsAdviceAndDoesNotBlockARestart() {
        upgrade("n001");
        assertThat(onlyFinding().getMessage())
                .isEqualTo("the nodes run different releases: " + Release.CURRENT.name()
                        + " on n002, n003 and next on n001");
        assertThat(beforeRestart()).isEmpty();

        upgrade("n002");
        upgrade("n003");
        assertThat(onlyFinding().getMessage()).startsWith("the upgrade to cluster version 99 is not finalized");
        assertThat(check(ONE_LOOK_MILLIS).getVerdict()).isEqualTo(CheckVerdict.CHECK_VERDICT_HEALTHY);
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aRestartIsNotOverUntilTheNodeHasRegisteredItsRelease() {
        nodes.report(new NodeId("n001"), report -> report.getVitalsBuilder().setRelease("next"));
        assertThat(beforeRestart()).containsExactly("node n001 has not registered its release next yet");
    }

    private void upgrade(String node) {
        var upgraded = view.current().node(new NodeId(node)).orElseThrow().withRelease(new Release("next", 1, 99));
        view = TestViews.of(view.current().toBuilder().put(upgraded).preview());
    }

    @Test
    void aHotBucketIsReportedWithTheAdviceToRunTop() {
        var partition = view.current().partitionsOf("users").get(0);
        var usage =
                PrimaryUsage.newBuilder().setLastSlot(partition.slots().last()).setBusy(0.9);
        usage.getLoadBuilder().setHotBucket(7).setHotPercent(80);
        nodes.report(
                partition.preferredPrimary(),
                report -> report.getUsageBuilder()
                        .setIdleCore(true)
                        .putPrimaries(partition.id().encoded(), usage.build()));
        assertThat(onlyFinding().getMessage())
                .startsWith("users/0 gets 80 % of its load in bucket 7")
                .contains("aitta top");
    }

    @Test
    void aSplitThatASearchIndexHoldsBackIsExplained() {
        var table = view.current().table("users").orElseThrow();
        view = TestViews.of(
                view.current().toBuilder().put(table.withPartitionsWanted(4)).preview());
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(CheckFinding::getMessage)
                .contains("table users is being split: 3 of 4 partitions");

        nodes.report(
                new NodeId("n002"),
                report -> report.putIndexes(
                        new PartitionId("users", 1, 0).encoded(),
                        IndexesReport.newBuilder().setIndexes(1).setReady(true).build()));

        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(CheckFinding::getMessage)
                .singleElement()
                .asString()
                .contains("cannot be split while it has search indexes", "aitta table split users --cancel");
    }

    @Test
    void aChildThatHasNotStartedIsCriticalOnlyIfItsParentHasNoPrimary() {
        var next = view.current().toBuilder();
        next.split(new PartitionId("users", 1, 0));
        view = TestViews.of(next.build());
        var check = check(ONE_LOOK_MILLIS);
        assertThat(check.getVerdict()).isEqualTo(CheckVerdict.CHECK_VERDICT_DEGRADED);
        assertThat(check.getFindingsList())
                .extracting(CheckFinding::getMessage)
                .contains("users/3 has not started yet: its requests wait for the split");
        instead(0, "n001", null);
        assertThat(check(ONE_LOOK_MILLIS).getVerdict()).isEqualTo(CheckVerdict.CHECK_VERDICT_CRITICAL);
    }

    @Test
    void aRunningReplicaThatHasBrokenAnInvariantIsReplacedOnlyIfAMajorityIsIntact() {
        var broken = replica(Role.ROLE_SECONDARY, 100).toBuilder()
                .setBrokenInvariant("would cut committed 5")
                .setLastTerm(1)
                .build();
        instead(0, "n002", broken);
        var finding = onlyFinding();
        assertThat(finding.getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_DEGRADED);
        assertThat(finding.getMessage()).contains("users/0", "would cut committed 5", "stop node n002", "an empty one");

        instead(0, "n003", broken);
        assertThat(beforeRestart())
                .hasSize(2)
                .allSatisfy(message -> assertThat(message)
                        .contains("Keep its data directory", "stop n001 until the partition has another primary"));

        var following = broken.toBuilder().setLastTerm(broken.getState().getTerm());
        instead(0, "n003", following.build());
        assertThat(beforeRestart())
                .hasSize(2)
                .allSatisfy(
                        message -> assertThat(message).contains("restart node").doesNotContain("stop n"));
    }

    @Test
    void aPartitionThatIsLateInRemovingExpiredKeysIsReported() {
        nodes.report(
                new NodeId("n002"),
                report -> report.putExpiryLagMillis("users@1/1", 95_000)
                        .putExpiryLagMillis("users@1/2", PartitionChecks.MAX_EXPIRY_LAG_MILLIS));
        var finding = onlyFinding();
        assertThat(finding.getKind()).isEqualTo(CheckKind.CHECK_KIND_EXPIRY);
        assertThat(finding.getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_DEGRADED);
        assertThat(finding.getMessage()).startsWith("users/1 is 95 s behind in removing expired keys");
    }

    @Test
    void aLockThatStaysIsCriticalAndTheAdviceIsAboutTheCoordinator() {
        var users = view.current().table("users").orElseThrow();
        var topology = view.current().toBuilder()
                .addCoordinator(users, NODES.stream().map(NodeId::new).toList())
                .preview();
        view = TestViews.of(topology);
        nodes.report(
                new NodeId("n001"),
                report -> report.putLockedMillis("users@1/0", 7_000).putLockedMillis("users@1/1", 1_000));
        nodes.with("n003", NodeState.DOWN);
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .filteredOn(finding -> finding.getKind() == CheckKind.CHECK_KIND_LOCK)
                .singleElement()
                .satisfies(finding -> {
                    assertThat(finding.getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_CRITICAL);
                    assertThat(finding.getMessage())
                            .startsWith("users/0 has had keys locked for 7 s")
                            .contains("start n003", "aitta partition recover users coordinator --unsafe");
                });
    }

    @Test
    void aNodeWhoseSeedsNameNoOtherNodeIsMentionedWithoutChangingTheVerdict() {
        var addresses = view.current().nodes().stream()
                .map(node -> node.message().getClusterEndpoint())
                .toList();
        nodes.report(new NodeId("n001"), report -> report.getMembershipBuilder().addSeeds(addresses.get(0)));
        nodes.report(new NodeId("n002"), report -> report.getMembershipBuilder().addSeeds(addresses.get(0)));
        var finding = onlyFinding();
        assertThat(finding.getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_HEALTHY);
        assertThat(finding.getMessage())
                .startsWith("node n001 was started without another node of this cluster among its seeds")
                .endsWith("add to --seeds: " + addresses.get(1) + "," + addresses.get(2));
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aNodeThatAnotherClusterExpectsIsCritical() {
        nodes.report(new NodeId("n002"), report -> report.getMembershipBuilder().setConflict("two clusters"));
        assertThat(check(ONE_LOOK_MILLIS).getVerdict()).isEqualTo(CheckVerdict.CHECK_VERDICT_CRITICAL);
        assertThat(beforeRestart()).containsExactly("two clusters");
    }

    @Test
    void anOldBackupIsMentionedWithoutChangingTheVerdict() {
        recordBackupOfHoursAgo(25);
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList()).isEmpty();
        recordBackupOfHoursAgo(27);
        var finding = onlyFinding();
        assertThat(finding.getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_HEALTHY);
        assertThat(finding.getMessage()).startsWith("the last successful backup, in s3://b/x, is 27 hours old");
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aContinuousBackupIsMentionedAfterMinutes() {
        recordContinuousBackupOfMinutesAgo(20);
        assertThat(onlyFinding().getMessage()).startsWith("the continuous backup in s3://b/x has recorded no progress");
    }

    @Test
    void aContinuousBackupThatReportsAProblemIsMentionedAtOnce() {
        Map.of(BackupProblem.BACKUP_PROBLEM_GAP, "has a gap", BackupProblem.BACKUP_PROBLEM_BEHIND, "has fallen behind")
                .forEach((problem, words) -> {
                    var backup = RecordBackupRequest.newBuilder()
                            .setLocation("s3://b/x")
                            .setContinuous(true)
                            .setProblem(problem)
                            .setStartedMillis(System.currentTimeMillis());
                    view = TestViews.of(view.current().toBuilder()
                            .lastBackup(backup.build())
                            .preview());
                    assertThat(onlyFinding().getMessage()).startsWith("the continuous backup in s3://b/x " + words);
                });
    }

    @Test
    void changesThatABinlogDropsBeforeTheyAreShippedDegradeTheVerdictWhileTheBackupRuns() {
        recordContinuousBackupOfMinutesAgo(9);
        reportMinutesAgo(0, 0, 3);
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .as("the backup keeps up")
                .isEmpty();
        reportMinutesAgo(0, 2, 3);
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .as("the binlog covers the lag")
                .isEmpty();
        reportMinutesAgo(5, 5, 3);
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .as("the progress is unknown")
                .isEmpty();

        reportMinutesAgo(0, 4, 3);
        assertThat(onlyFinding().getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_DEGRADED);
        assertThat(onlyFinding().getMessage()).contains("node n002 has dropped later changes from its binlog");
        assertThat(beforeRestart()).isEmpty();

        recordContinuousBackupOfMinutesAgo(30);
        reportMinutesAgo(25, 25, 3);
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .allMatch(finding -> finding.getSeverity() == CheckVerdict.CHECK_VERDICT_HEALTHY)
                .anyMatch(finding -> finding.getMessage().contains("binlog"));
    }

    private void recordContinuousBackupOfMinutesAgo(int minutes) {
        var backup = RecordBackupRequest.newBuilder()
                .setLocation("s3://b/x")
                .setContinuous(true)
                .setStartedMillis(System.currentTimeMillis() - minutes * 60_000L);
        view = TestViews.of(
                view.current().toBuilder().lastBackup(backup.build()).preview());
    }

    private void reportMinutesAgo(int reported, int shipped, int removed) {
        long now = System.currentTimeMillis();
        nodes.report(
                new NodeId("n001"),
                report -> report.getBackupBuilder()
                        .setReportedMillis(now - reported * 60_000L)
                        .setShippedMillis(now - shipped * 60_000L));
        nodes.report(
                new NodeId("n002"), report -> report.getRetentionBuilder().setRemovedMillis(now - removed * 60_000L));
    }

    @Test
    void aBackupFromTheFutureIsMentioned() {
        recordBackupOfHoursAgo(-200);
        assertThat(onlyFinding().getMessage()).contains("minutes into the future, so its age is unknown");
    }

    private void recordBackupOfHoursAgo(int hours) {
        var backup = RecordBackupRequest.newBuilder()
                .setLocation("s3://b/x")
                .setStartedMillis(System.currentTimeMillis() - hours * 3_600_000L - 60_000);
        view = TestViews.of(
                view.current().toBuilder().lastBackup(backup.build()).preview());
    }

    private CheckFinding onlyFinding() {
        var findings = check(ONE_LOOK_MILLIS).getFindingsList();
        assertThat(findings).hasSize(1);
        return findings.get(0);
    }

    private void finds(CheckVerdict severity, CheckKind kind, String message) {
        var finding = onlyFinding();
        assertThat(finding.getMessage()).isEqualTo(message);
        assertThat(finding.getSeverity()).isEqualTo(severity);
        assertThat(finding.getKind()).isEqualTo(kind);
    }

    @Test
    void aClusterWithoutProblemsIsHealthy() {
        var check = check(ONE_LOOK_MILLIS);
        assertThat(check.getFindingsList()).isEmpty();
        assertThat(check.getVerdict()).isEqualTo(CheckVerdict.CHECK_VERDICT_HEALTHY);
        assertThat(check.getEpoch()).isEqualTo(12);
        assertThat(check.getPartitions()).isEqualTo(3);
        assertThat(check.getReplicas()).isEqualTo(9);
        assertThat(check.getNodesList()).hasSize(3).allSatisfy(node -> {
            assertThat(node.getResponded()).isTrue();
            assertThat(node.getDisks(0).getFreeBytes()).isEqualTo(50 * GIB);
        });
    }

    @Test
    void aPartitionWithoutAMajorityNamesTheCommandThatRecoversIt() {
        var topology = view.current();
        view = TestViews.of(topology.toBuilder()
                .update(topology.partitionsOf("users").get(1).id(), partition -> partition.without(new NodeId("n001")))
                .preview());
        nodes.with("n002", NodeState.DOWN);

        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(CheckFinding::getMessage)
                .contains(
                        "users/1 has no primary: it takes no writes and no strong reads. Start n002. Only if these nodes"
                                + " are lost for good: aitta partition recover users 1 --unsafe");
    }

    @Test
    void anUnreachableNodeIsReportedOnce() {
        nodes.with("n002", NodeState.DOWN);
        var check = check(ONE_LOOK_MILLIS);
        assertThat(check.getVerdict()).isEqualTo(CheckVerdict.CHECK_VERDICT_CRITICAL);
        assertThat(check.getFindingsList())
                .extracting(CheckFinding::getMessage)
                .containsExactly(
                        "users/1 has no primary: it takes no writes and no strong reads",
                        "node n002 is down; it holds 3 replicas");
        nodes.with("n002", NodeState.UNREACHABLE);
        nodes.silent.add(new NodeId("n002"));
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(CheckFinding::getMessage)
                .endsWith("node n002 cannot be reached; it holds 3 replicas");
    }

    @Test
    void aNodeThatReachesNoMajorityReportsNoOtherProblem() {
        nodes.with("n002", NodeState.DOWN);
        nodes.silent.add(new NodeId("n003"));
        planned = OptionalInt.empty();
        var finding = onlyFinding();
        assertThat(finding.getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_CRITICAL);
        assertThat(finding.getKind()).isEqualTo(CheckKind.CHECK_KIND_MINORITY);
        assertThat(finding.getMessage())
                .contains("reaches only 1 of 3 nodes, and not n002, n003", "cut off", "aitta partition recover")
                .containsPattern("no quorum for .*users/0, users/1");
    }

    @Test
    void anUnhealthyNodeIsNamedWithTheCauseAndAdvice() {
        nodes.faults.put(new NodeId("n002"), new Fault(Fault.Kind.DISK_SLOW, "the disk of node n002 is slow"));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_NODE,
                "the disk of node n002 is slow. Repair the disk, or move the node's replicas away: aitta node drain n002");
    }

    @Test
    void hungDisksAreNotMistakenForANetworkPartition() {
        for (var node : List.of(new NodeId("n002"), new NodeId("n003"))) {
            nodes.faults.put(node, new Fault(Fault.Kind.DISK_HUNG, "the disk of node " + node + " hangs"));
            nodes.silent.add(node);
        }
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .filteredOn(finding -> finding.getKind() != CheckKind.CHECK_KIND_PARTITION)
                .extracting(CheckFinding::getMessage)
                .containsExactly(
                        "the disk of node n002 hangs. Repair the disk, or stop the node",
                        "the disk of node n003 hangs. Repair the disk, or stop the node");
    }

    @Test
    void aNodeThatIsCutOffReportsItsOwnFaultAndBlamesNoOther() {
        for (String node : NODES) {
            nodes.faults.put(new NodeId(node), new Fault(Fault.Kind.ISOLATED, "node " + node + " is cut off"));
        }
        nodes.silent.addAll(List.of(new NodeId("n002"), new NodeId("n003")));
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .filteredOn(finding -> finding.getKind() != CheckKind.CHECK_KIND_MINORITY)
                .extracting(CheckFinding::getMessage)
                .containsExactly("node n001 is cut off");
    }

    @Test
    void replicasThatCannotBePlacedForLackOfSpaceAreReported() {
        shortages = List.of(new SpaceShortage(MOVE_CAUSE_REPAIR, new NodeId("n003"), 2, 2 * GIB));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_DISK,
                "node n003 lacks the disk space for 2 replicas (2,048 MiB, cause: repair): add disk space or a node, or"
                        + " delete data");
        shortages = List.of(new SpaceShortage(MOVE_CAUSE_BALANCE, new NodeId("n003"), 2, 2 * GIB));
        assertThat(onlyFinding().getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_HEALTHY);
    }

    @Test
    void aPrimaryThatReachesNoMajorityIsReportedAsMissing() {
        nodes.groups.add(new PartitionReport(
                new PartitionId("users", 1, 0),
                new NodeId("n001"),
                new Term(3),
                true,
                false,
                true,
                null,
                new LogIndex(100),
                new LogIndex(100),
                Membership.ofVoters(new NodeId("n001"), new NodeId("n002"), new NodeId("n003")),
                Map.of(
                        new NodeId("n002"), new GroupStatus.Peer(new LogIndex(100), false, false, false, false),
                        new NodeId("n003"), new GroupStatus.Peer(new LogIndex(100), false, false, false, false)),
                Epoch.ZERO));
        finds(
                CheckVerdict.CHECK_VERDICT_CRITICAL,
                CheckKind.CHECK_KIND_PARTITION,
                "users/0 has no primary: it takes no writes and no strong reads");
    }

    @Test
    void aNodeThatIsUpButDoesNotRespondIsReported() {
        nodes.silent.add(new NodeId("n002"));
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(CheckFinding::getMessage)
                .containsExactly(
                        "node n002 is up and does not respond; it holds 3 replicas",
                        "users/1 may have no primary: nodes that could hold it do not respond");
    }

    @Test
    void aDrainThatCannotCompleteIsReported() {
        var two = new NodeId("n002");

        TestViews.offer(
                view,
                view.current().toBuilder()
                        .put(view.current().node(two).orElseThrow().drained(Optional.empty()))
                        .build());
        NODES.forEach(node -> vitals(node, 13, 0, 50 * GIB));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_NODE,
                "node n002 is being drained; 3 replicas cannot be moved: table 'users' wants 3 of each partition, and"
                        + " 2 nodes can hold them; add a node or lower the replicas of table 'users'");
        TestViews.offer(
                view,
                view.current().toBuilder()
                        .put(view.current().table("users").orElseThrow().withReplicas(2))
                        .build());
        NODES.forEach(node -> vitals(node, 14, 0, 50 * GIB));
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(CheckFinding::getMessage)
                .contains("node n002 is being drained");
    }

    @Test
    void aNodeThatLagsBehindInTheTopologyIsReported() {
        vitals("n002", 11, 0, 50 * GIB);
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_EPOCH,
                "node n002 knows the topology of epoch 11, but the newest epoch is 12");
    }

    @Test
    void aSkewedClockIsReported() {
        vitals("n001", 12, -400, 50 * GIB);
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList()).isEmpty();
        vitals("n001", 12, -40_000, 50 * GIB);
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_CLOCK,
                "node n001 has a clock that is 40000 ms behind the others'");
        vitals("n001", 12, 70_000, 50 * GIB);
        finds(
                CheckVerdict.CHECK_VERDICT_CRITICAL,
                CheckKind.CHECK_KIND_CLOCK,
                "node n001 has a clock that is 70000 ms ahead of the others'");
    }

    @Test
    void theConfirmedTimeDecidesWhichClockIsWrong() {
        vitals("n001", 12, 70_000, 50 * GIB);
        nodes.report(new NodeId("n002"), report -> report.getVitalsBuilder().setClockErrorMillis(-70_000));
        finds(
                CheckVerdict.CHECK_VERDICT_CRITICAL,
                CheckKind.CHECK_KIND_CLOCK,
                "node n002 has a clock that is 70000 ms behind the cluster's time");
    }

    @Test
    void aTimeInDoubtIsReported() {
        nodes.report(new NodeId("n001"), report -> report.getVitalsBuilder().setTimeDoubtMillis(5_000));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_CLOCK,
                "node n001 knows the time only to within 5 s, so its keys expire up to that much too late. Set the wrong"
                        + " clock, and start the nodes that are down");
    }

    @Test
    void aCertificateThatExpiresSoonIsAdviceAndAnExpiredOneBlocksRestarts() {
        certificates("2999-01-01T00:00:00Z", false, "tls", "node-tls");
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList()).isEmpty();

        certificates("2999-01-01T00:00:00Z", true, "tls", "node-tls");
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_CERTIFICATE,
                "node n002 has a certificate that expires at 2999-01-01T00:00:00Z. Replace /etc/a.crt; the node reloads it"
                        + " without a restart");
        assertThat(beforeRestart()).isEmpty();

        certificates("2020-01-01T00:00:00Z", true, "node-tls");
        assertThat(onlyFinding().getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_CRITICAL);
        assertThat(beforeRestart()).singleElement().asString().contains("a certificate that expired at 2020-01-01");

        certificates("2020-01-01T00:00:00Z", true, "node-ca");
        assertThat(onlyFinding().getMessage()).startsWith("node n002 has a CA certificate that expired at");
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void anUnusableFileBlocksRestarts() {
        nodes.report(new NodeId("n002"), report -> report.getSecurityBuilder().addUnusableFiles("/etc/a is empty"));
        assertThat(onlyFinding().getMessage()).startsWith("node n002 has an unusable file: /etc/a is empty.");
        assertThat(beforeRestart()).hasSize(1);
    }

    @Test
    void aCertificateThatAnotherNodeDoesNotTrustBlocksRestarts() {
        // The other nodes report no keys, like those of release 0.4.0.
        nodes.report(
                new NodeId("n001"),
                report -> report.getSecurityBuilder().addChainKeys(1).addTrustedKeys(1));
        nodes.report(
                new NodeId("n002"),
                report -> report.getSecurityBuilder()
                        .addChainKeys(2)
                        .addTrustedKeys(1)
                        .addTrustedKeys(2));
        assertThat(onlyFinding().getMessage())
                .startsWith("node n002 has a certificate whose authority is not trusted by n001, so");
        assertThat(beforeRestart()).hasSize(1);

        nodes.report(new NodeId("n001"), report -> report.getSecurityBuilder().addTrustedKeys(2));
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aReaderThatIsAboutToLoseItsBinlogPositionIsReportedAsAdvice() {
        nodes.report(
                new NodeId("n002"),
                report -> report.getRetentionBuilder()
                        .setBudgetBytes(10 * GIB)
                        .setNeededBytes(7 * GIB)
                        .setSlowestReader("the next incremental backup (partition users/0)"));
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList()).isEmpty();

        nodes.report(new NodeId("n002"), report -> report.getRetentionBuilder().setNeededBytes(9 * GIB));
        assertThat(onlyFinding().getKind()).isEqualTo(CheckKind.CHECK_KIND_RETENTION);
        assertThat(onlyFinding().getMessage())
                .startsWith(
                        "node n002 may retain 10,240 MiB of binlog, and readers still need 9,216 MiB, most of all the"
                                + " next incremental backup (partition users/0).");
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aLimitThatIsNearlyUsedUpDegradesTheClusterButBlocksNoRestart() {
        var snapshots = LimitUsage.newBuilder()
                .setTable("users")
                .setWhat("open snapshots")
                .setUsed(950)
                .setLimit(1_000)
                .setAdvice("Close some");
        nodes.report(new NodeId("n001"), report -> report.addLimits(snapshots));
        nodes.report(new NodeId("n002"), report -> report.addLimits(snapshots));

        assertThat(onlyFinding().getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_DEGRADED);
        assertThat(onlyFinding().getMessage())
                .isEqualTo("table users has 950 of at most 1,000 open snapshots. Close some");
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aReplicaThatSlowsWritesOrCannotCatchUpIsExplained() {
        var primary = new NodeId("n002");
        nodes.report(
                primary,
                report -> report.getRetentionBuilder()
                        .setBudgetBytes(20 * GIB)
                        .addCatchUpsBuilder()
                        .setPartition(new PartitionId("users", 1, 0).encoded())
                        .setNode("n003")
                        .setDemand(10 << 20)
                        .setReceiveRate(32 << 20)
                        .setTransferBytes(1_024 * GIB));
        assertThat(onlyFinding().getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_DEGRADED);
        assertThat(onlyFinding().getMessage())
                .startsWith("the replica of users/0 on node n003 cannot catch up")
                .contains("below 320 KiB/s", "retain 655,361 MiB");

        nodes.report(
                primary,
                report -> report.getRetentionBuilder().getCatchUpsBuilder(0).setReceiveRate(1 << 20));
        assertThat(onlyFinding().getMessage()).contains("a faster link").doesNotContain("retention-size");

        nodes.report(
                primary,
                report -> report.getRetentionBuilder().getCatchUpsBuilder(0).setWriteLimit(4 << 20));
        assertThat(onlyFinding().getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_HEALTHY);
        assertThat(onlyFinding().getMessage()).contains("slows writes down to 4,096 KiB/s");
    }

    private void certificates(String notAfter, boolean isDue, String... uses) {
        nodes.report(new NodeId("n002"), report -> {
            var vitals = report.getVitalsBuilder().clearCertificates();
            for (String use : uses) {
                vitals.addCertificatesBuilder()
                        .setUse(use)
                        .setFile("/etc/a.crt")
                        .setNotAfterMillis(Instant.parse(notAfter).toEpochMilli())
                        .setRenewalDue(isDue);
            }
        });
    }

    @Test
    void aHeapThatStaysFullIsReportedButDoesNotBlockARestart() {
        nodes.report(
                new NodeId("n003"),
                report -> report.getVitalsBuilder().setHeapMaxBytes(GIB).setHeapLiveBytes(900L << 20));
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList()).isEmpty();

        nodes.report(
                new NodeId("n003"),
                report -> report.getVitalsBuilder().setHeapMaxBytes(GIB).setHeapLiveBytes(1_002L << 20));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_NODE,
                "node n003 still uses 1,002 MiB of its heap of 1,024 MiB after garbage collection, and exits if the heap"
                        + " runs out. Give it more memory, or add nodes; aitta info shows what takes the heap");
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aLongGcPauseIsReportedAsAdvice() {
        nodes.report(new NodeId("n003"), report -> report.getVitalsBuilder().setLongGcPauseMillis(1_200));
        finds(
                CheckVerdict.CHECK_VERDICT_HEALTHY,
                CheckKind.CHECK_KIND_NODE,
                "node n003 has recently paused for 1,200 ms to collect garbage, and its requests waited meanwhile. If that"
                        + " repeats, check that the node is not swapped out or short of CPU time, and give it more memory");
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void aFencedVoterIsReported() {
        nodes.report(new NodeId("n003"), report -> report.getVitalsBuilder().setFenced(true));
        finds(
                CheckVerdict.CHECK_VERDICT_CRITICAL,
                CheckKind.CHECK_KIND_NODE,
                "node n003 is fenced: it has restarted, and cannot rule out a failover. Its /ready names the nodes that it"
                        + " waits for: start them. Only if there was no failover, restart this node once with -D"
                        + " aitta.node.wait-for-other-regions=off; see docs/operating/second-site.md");
    }

    @Test
    void aDiskThatFillsUpIsReported() {
        vitals("n003", 12, 0, 4 * GIB);
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_DISK,
                "node n003 has 4,096 MiB of 102,400 MiB left on the disk of /data");
        vitals("n003", 12, 0, GIB / 2);
        assertThat(onlyFinding().getSeverity()).isEqualTo(CheckVerdict.CHECK_VERDICT_CRITICAL);
    }

    @Test
    void aSmallDiskIsJudgedByItsOwnReserve() {
        nodes.report(
                new NodeId("n003"),
                report -> report.getVitalsBuilder()
                        .getDisksBuilder(0)
                        .setFreeBytes(GIB / 4)
                        .setTotalBytes(GIB / 3)
                        .setReserveBytes(GIB / 16));
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList()).isEmpty();
    }

    @Test
    void failedLaggingAndMissingReplicasAreReported() {
        instead(0, "n002", replica(Role.ROLE_SECONDARY, 100));
        instead(0, "n001", replica(Role.ROLE_PRIMARY, 5_000));
        instead(0, "n003", replica(Role.ROLE_SECONDARY, 4_990));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_LAG,
                "the replica of users/0 on node n002 lacks 4900 log entries");
        instead(0, "n002", TestReports.FAILED);
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_REPLICA,
                "the replica of users/0 on node n002 has not been recovered, is stuck, or its binlog has failed");
        instead(0, "n002", null);
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_REPLICA,
                "the replica of users/0 on node n002 is not there");
        instead(0, "n002", replica(Role.ROLE_UNSPECIFIED, 4_990));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_REPLICA,
                "the replica of users/0 on node n002 has lost log entries that it acknowledged: its disk was restored"
                        + " to an earlier state. It cannot vote until it has a snapshot: do not stop other nodes"
                        + " until then");
    }

    @Test
    void anUnresponsiveOrchestratorIsReportedAndPlannedMovesAreHealthy() {
        planned = OptionalInt.empty();
        assertThat(onlyFinding().getKind()).isEqualTo(CheckKind.CHECK_KIND_ORCHESTRATOR);
        planned = OptionalInt.of(4);
        finds(CheckVerdict.CHECK_VERDICT_HEALTHY, CheckKind.CHECK_KIND_MOVE, "4 moves are planned and wait to start");
        assertThat(check(ONE_LOOK_MILLIS).getVerdict()).isEqualTo(CheckVerdict.CHECK_VERDICT_HEALTHY);
    }

    @Test
    void aMoveThatHasWaitedForLongIsReported() {
        var move = Move.begun(
                7,
                new PlannedMove(
                        new PartitionId("users", 1, 0),
                        Optional.empty(),
                        Optional.of(new NodeId("n003")),
                        ReplicaInfo.Role.VOTER,
                        MOVE_CAUSE_MANUAL),
                System.currentTimeMillis() - 90_000);
        TestViews.offer(view, view.current().toBuilder().begin(move).build());
        NODES.forEach(node -> vitals(node, 13, 0, 50 * GIB));
        finds(
                CheckVerdict.CHECK_VERDICT_DEGRADED,
                CheckKind.CHECK_KIND_MOVE,
                "migration 7 makes no progress: the partition's primary does not respond");
    }

    @Test
    void transientProblemsAreNotReported() {
        nodes.later.putAll(nodes.reports);
        vitals("n002", 11, 0, 50 * GIB);
        assertThat(check(10_000).getFindingsList()).isEmpty();
        vitals("n002", 11, 0, 50 * GIB);
        assertThat(check(10_000).getFindingsList())
                .extracting(CheckFinding::getKind)
                .containsExactly(CheckKind.CHECK_KIND_EPOCH);
    }

    // ---- regions ------------------------------------------------------------------------------------------------

    @Test
    void aLearnerIsJudgedByItsLagInTime() {
        var id = new PartitionId("users", 1, 0);
        TestViews.offer(
                view,
                view.current().toBuilder()
                        .update(
                                id,
                                partition -> partition
                                        .withDemoted(new NodeId("n003"))
                                        .withReplicasWanted(2))
                        .build());
        instead(0, "n002", replica(Role.ROLE_SECONDARY, 5_000));
        instead(0, "n003", replica(Role.ROLE_LEARNER, 100));
        var primary = TestReports.replica(Role.ROLE_PRIMARY, 3, 5_000);
        instead(0, "n001", primary.putLearnerLagMillis("n003", 90).build());
        assertThat(beforeRestart()).isEmpty();
        instead(0, "n001", primary.putLearnerLagMillis("n003", 12_000).build());
        assertThat(beforeRestart()).containsExactly("the replica of users/0 on node n003 is 12 s behind its primary");
    }

    @Test
    void votersOutsideTheirZonesAndRegionsWithoutReplicasAreReported() {
        var next = view.current().toBuilder();
        next.put(view.current().node(new NodeId("n001")).orElseThrow().withZone("east.a"));
        next.put(view.current()
                .table("users")
                .orElseThrow()
                .withZones(List.of("east"), List.of())
                .withLearners("west", 1));
        TestViews.offer(view, next.build());
        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .filteredOn(finding -> finding.getKind() == CheckKind.CHECK_KIND_REGION)
                .allMatch(finding -> finding.getSeverity() == CheckVerdict.CHECK_VERDICT_DEGRADED)
                .extracting(CheckFinding::getMessage)
                .satisfiesExactly(
                        first -> assertThat(first).contains("west has no replica of 3 partitions"),
                        second -> assertThat(second).contains("the writes of 3 partitions wait for voters outside"));
        assertThat(beforeRestart()).singleElement().asString().contains("west has no replica of 3 partitions");
    }

    @Test
    void aRegionThatAFailoverHasLostIsNotWaitedForUntilANodeWithoutAZoneAppears() {
        var next = view.current().toBuilder().replaceCluster();
        view.current().nodes().forEach(node -> next.put(node.withZone("west")));
        var users = view.current().table("users").orElseThrow();
        TestViews.offer(
                view,
                next.put(users.withZones(List.of("west"), List.of()).withLearners("east", 1))
                        .build());
        assertThat(beforeRestart()).noneMatch(finding -> finding.contains("east"));
        var response = check(ONE_LOOK_MILLIS);
        assertThat(response.getAbsentZonesList()).containsExactly("east");
        assertThat(response.getFindingsList())
                .anyMatch(finding -> finding.getMessage().contains("east has no replica of 3 partitions"));

        var returned = PublicTopologyTest.cluster(4, Map.of()).node(new NodeId("n004"));
        TestViews.offer(
                view,
                view.current().toBuilder()
                        .put(returned.orElseThrow().withZone("default"))
                        .build());
        assertThat(beforeRestart())
                .anySatisfy(finding -> assertThat(finding)
                        .contains("east has no replica of 3 partitions", "Node n004 is in zone 'default'"));
    }

    @Test
    void aReplicaThatIsStartingIsNotSaidToHaveFailed() {
        var starting = ReplicaReport.newBuilder();
        starting.getStateBuilder().setKnown(true).setFailed(true).setStarting(true);
        instead(0, "n002", starting.build());
        assertThat(beforeRestart()).containsExactly("the replica of users/0 on node n002 is starting");
    }

    // ---- before a restart ---------------------------------------------------------------------------------------

    @Test
    void problemsThatARestartDoesNotWorsenAreNotWaitedFor() {
        var four = PublicTopologyTest.cluster(4, Map.of());
        var empty = four.node(new NodeId("n004")).orElseThrow();
        TestViews.offer(
                view, view.current().toBuilder().put(empty).pauseBalancing(true).build());
        nodes.with("n004", NodeState.DOWN);
        vitals("n001", 13, 70_000, 4 * GIB);
        nodes.report(new NodeId("n002"), report -> report.putExpiryLagMillis("users@1/1", 95_000));
        shortages = List.of(new SpaceShortage(MOVE_CAUSE_REPAIR, new NodeId("n003"), 2, 2 * GIB));

        assertThat(check(ONE_LOOK_MILLIS).getFindingsList())
                .extracting(CheckFinding::getKind)
                .contains(
                        CheckKind.CHECK_KIND_NODE,
                        CheckKind.CHECK_KIND_EPOCH,
                        CheckKind.CHECK_KIND_CLOCK,
                        CheckKind.CHECK_KIND_DISK,
                        CheckKind.CHECK_KIND_EXPIRY,
                        CheckKind.CHECK_KIND_MOVE);
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void partitionsAndReplicasAreWaitedFor() {
        instead(0, "n001", replica(Role.ROLE_SECONDARY, 100));
        assertThat(beforeRestart()).singleElement().asString().startsWith("users/0 has no primary");
        instead(
                0,
                "n001",
                TestReports.replica(Role.ROLE_PRIMARY, 3, 100)
                        .setSlowedDown(true)
                        .build());
        assertThat(beforeRestart()).singleElement().asString().startsWith("users/0 slows down writes");
        instead(
                0,
                "n001",
                TestReports.replica(Role.ROLE_PRIMARY, 3, 100)
                        .setTransferring(true)
                        .build());
        assertThat(beforeRestart()).singleElement().asString().startsWith("users/0 is stuck");

        instead(0, "n001", replica(Role.ROLE_PRIMARY, 1_101));
        instead(0, "n003", replica(Role.ROLE_SECONDARY, 101));
        assertThat(beforeRestart()).containsExactly("the replica of users/0 on node n002 lacks 1001 log entries");
        instead(0, "n002", TestReports.FAILED);
        assertThat(beforeRestart()).singleElement().asString().contains("has not been recovered");
        instead(0, "n002", replica(Role.ROLE_SECONDARY, 0));
        assertThat(beforeRestart()).singleElement().asString().endsWith("is receiving a snapshot");
        var receiving = replica(Role.ROLE_SECONDARY, 0).toBuilder();
        receiving.getStateBuilder().setReceivedBytes(3L << 30).setSnapshotBytes(1L << 40);
        instead(0, "n002", receiving.build());
        assertThat(beforeRestart()).singleElement().asString().endsWith("snapshot: 3,072 MiB of about 1,048,576 MiB");

        allIsWell();
        var five = view.current().table("users").orElseThrow().withReplicas(5);
        TestViews.offer(view, view.current().toBuilder().put(five).build());
        assertThat(beforeRestart()).contains("users/0 has 3 of 5 voters");
    }

    @Test
    void nodesThatHoldReplicasFaultsAndFullDisksAreWaitedFor() {
        nodes.silent.add(new NodeId("n002"));
        assertThat(beforeRestart()).contains("node n002 is up and does not respond; it holds 3 replicas");
        nodes.silent.clear();
        vitals("n003", 12, 0, GIB / 2);
        nodes.faults.put(new NodeId("n002"), new Fault(Fault.Kind.ISOLATED, "node n002 is cut off"));
        assertThat(beforeRestart())
                .satisfiesExactly(
                        first -> assertThat(first).contains("rejects writes that add data"),
                        second -> assertThat(second).isEqualTo("node n002 is cut off"));
    }

    @Test
    void movesAreWaitedForAlthoughTheClusterIsHealthy() {
        planned = OptionalInt.empty();
        assertThat(beforeRestart()).singleElement().asString().startsWith("the orchestrator does not respond");
        planned = OptionalInt.of(2);
        assertThat(beforeRestart()).containsExactly("2 moves are planned and wait to start");

        planned = OptionalInt.of(0);
        var removal = PlannedMove.remove(new PartitionId("users", 1, 0), new NodeId("n003"), MOVE_CAUSE_MANUAL);
        var move = Move.begun(7, removal, System.currentTimeMillis());
        TestViews.offer(view, view.current().toBuilder().begin(move).build());
        assertThat(beforeRestart()).containsExactly("migration 7 is in progress, 0 %");
    }

    @Test
    void aTransientProblemIsWaitedFor() {
        nodes.later.putAll(nodes.reports);
        vitals("n003", 12, 0, GIB / 2);
        assertThat(beforeRestart()).hasSize(1);
        assertThat(beforeRestart()).isEmpty();
    }

    @Test
    void oneReplicaIsEnoughOnlyUntilASecondNodeJoins() {
        var three = view.current();
        var first = new NodeId("n001");
        var table = new TableInfo("users", new Epoch(1), 1, 3);
        view = TestViews.of(new Topology(
                three.epoch(),
                three.clusterId(),
                List.of(three.node(first).orElseThrow()),
                Map.of(table, List.of(table.newPartition(0, List.of(first))))));
        nodes.with("n002", NodeState.DOWN).with("n003", NodeState.DOWN);
        assertThat(beforeRestart()).isEmpty();

        nodes.with("n002", NodeState.UP);
        assertThat(beforeRestart()).containsExactly("users/0 has 1 of 3 voters");
    }
}

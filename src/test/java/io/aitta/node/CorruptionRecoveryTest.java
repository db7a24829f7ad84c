package io.aitta.node;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.node.RebuildCheck.Safe;
import io.aitta.node.RebuildCheck.Unsafe;
import io.aitta.node.RebuildCheck.Verdict;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.agent.TestReports;
import io.aitta.partition.replica.FakePlacements;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.Participation;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.Role;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import io.aitta.topology.reconciler.PartitionReport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** n1 is corrupt. Unless a test changes it, n2 is the primary in term 7, and n3 follows it. */
class CorruptionRecoveryTest {
    private static final Term TERM = new Term(7);
    private static final LogIndex LAST = new LogIndex(100);
    private static final Instant NOW = Instant.parse("2026-01-01T12:00:00Z");

    @TempDir
    Path dataDir;

    private final Participation participation = new Participation(new LocalReplicas());
    private final Map<NodeId, NodeReport> peers = new HashMap<>();
    /** 0 if the journal cannot be queried. */
    private long journalBytesOfPeers = 4096;

    private Membership members = Membership.ofVoters(N1, N2, N3);
    private Instant wall = NOW;
    private long nanos;
    private boolean serving = true;
    private boolean settled = true;
    private boolean caughtUp = true;
    private Runnable whileSuspended = () -> {};

    @BeforeEach
    void allPeersAreIntact() {
        reports(N2, Role.ROLE_PRIMARY, 7, false);
        reports(N3, Role.ROLE_SECONDARY, 7, false);
    }

    // ---- the decision -------------------------------------------------------------------------------------------

    @Test
    void twoIntactVotersAllowARebuild() {
        assertThat(verdict()).isEqualTo(new Safe(Map.of(PARTITION, TERM)));
    }

    @Test
    void withTwoReplicasThePrimaryHasEverythingThatIsCommitted() {
        members = Membership.ofVoters(N1, N2);
        assertThat(verdict()).isInstanceOf(Safe.class);
    }

    @Test
    void theOnlyReplicaIsKept() {
        members = Membership.ofVoters(N1);
        assertThat(obstacle()).contains("it has the last copy of " + PARTITION, "Add a replica");
    }

    @Test
    void aLearnerOnAnotherNodeIsNotAnIntactReplicaWhileThisNodeIsThePrimary() {
        var check = new RebuildCheck(N1, List.of(), peers);
        assertThat(((Unsafe) check.decide(Map.of(PARTITION, List.of(N1, N3)))).reason())
                .contains("no other node is its primary");
    }

    @Test
    void aLearnerThatIsDownDoesNotMatter() {
        members = Membership.ofVoters(N1, N2).withLearner(N3);
        peers.remove(N3);
        assertThat(verdict()).isInstanceOf(Safe.class);
    }

    @Test
    void aPrimaryThatHasCommittedNothingInItsTermConfirmsNothing() {
        serving = false;
        assertThat(obstacle()).contains("no other node is its primary");
    }

    @Test
    void aChangeOfMembershipMustBeCommittedFirst() {
        settled = false;
        assertThat(obstacle()).contains("its membership is changing");
    }

    @Test
    void aVoterThatIsDownMayHaveThisNodesVote() {
        var n4 = new NodeId("n4");
        members = Membership.ofVoters(N1, N2, N3, n4, new NodeId("n5"));
        reports(n4, Role.ROLE_SECONDARY, 7, false);
        assertThat(obstacle()).contains("node n5 does not respond");
    }

    @Test
    void aVoterInALaterTermMayHaveThisNodesVote() {
        reports(N3, Role.ROLE_SECONDARY, 8, false);
        assertThat(obstacle()).contains("node n3 does not follow the primary n2");
    }

    @Test
    void twoCorruptNodesBothKeepTheirData() {
        reports(N3, Role.ROLE_SECONDARY, 7, true);
        assertThat(obstacle()).contains("node n3 has corrupt data too");
    }

    @Test
    void aVoterThatLagsOrIsBeingRebuiltIsNotAnIntactReplica() {
        caughtUp = false;
        assertThat(obstacle()).contains("node n3 has not caught up");
        caughtUp = true;
        for (var role : List.of(Role.ROLE_LEARNER, Role.ROLE_UNSPECIFIED)) {
            reports(N3, role, 7, false);
            assertThat(obstacle()).contains("node n3 has not caught up");
        }
    }

    // ---- carrying it out ----------------------------------------------------------------------------------------

    @Test
    void theDecisionIsDurableAndTheReplicasStaySuspended() {
        assertThat(recovery().attempt()).isEmpty();
        assertThat(Rebuild.pendingIn(dataDir)).contains(new Rebuild(NOW, Map.of(PARTITION, TERM)));
        assertThat(participation.isSuspended()).isTrue();
    }

    @Test
    void replicasKeepWorkingWhileTheirGroupsNeedThem() {
        peers.remove(N3);
        whileSuspended = () -> {
            throw new AssertionError("the replicas were suspended");
        };
        assertThat(recovery().attempt()).isPresent();
        assertThat(participation.isSuspended()).isFalse();
    }

    /** As when the nodes share a database that has lost commits, and this node is the first to notice. */
    @Test
    void peersWhoseJournalsFailWhenTheyAreUsedCancelTheRebuild() {
        journalBytesOfPeers = 0;
        assertThat(recovery().attempt().orElseThrow()).contains("node n2 cannot use its journal");
        assertThat(Rebuild.pendingIn(dataDir)).isEmpty();
        assertThat(participation.isSuspended()).isFalse();
    }

    @Test
    void anElectionJustBeforeTheSuspensionCancelsTheRebuild() {
        whileSuspended = () -> reports(N3, Role.ROLE_SECONDARY, 8, false);
        assertThat(recovery().attempt()).isPresent();
        assertThat(Rebuild.pendingIn(dataDir)).isEmpty();
        assertThat(participation.isSuspended()).isFalse();
    }

    @Test
    void replicasWhoseDataCouldNotBeOpenedAreNeverResumed() {
        participation.suspend();
        peers.remove(N3);
        assertThat(recovery().attempt()).isPresent();
        assertThat(participation.isSuspended()).isTrue();
    }

    /** The failed write may have reached the disk, so a vote given now could be forgotten. */
    @Test
    void aDecisionThatCouldNotBeSavedIsNotTakenBack() throws IOException {
        var inTheWay = Files.createDirectory(dataDir.resolve("rebuild.pending.new"));
        var recovery = recovery();
        assertThat(recovery.attempt().orElseThrow()).contains("cannot write to " + dataDir);
        assertThat(participation.isSuspended()).isTrue();
        Files.delete(inTheWay);
        assertThat(recovery.attempt()).isEmpty();
    }

    @Test
    void aNodeThatHasStoppedDecidesNothing() {
        var recovery = recovery();
        whileSuspended = recovery::close;
        assertThat(recovery.attempt()).isPresent();
        assertThat(Rebuild.pendingIn(dataDir)).isEmpty();
    }

    @Test
    void aFailingDiskCausesNoRestartLoop() throws IOException {
        new Rebuild(NOW, Map.of()).savePending(dataDir);
        Rebuild.markApplied(dataDir);
        var recovery = recovery();
        for (var step : List.of(Duration.ZERO, Duration.ofDays(1), Duration.ofDays(-1))) {
            wall = NOW.plus(step);
            assertThat(recovery.attempt().orElseThrow()).contains("already rebuilt at " + NOW);
        }
        nanos += CorruptionRecovery.MIN_INTERVAL.toNanos();
        assertThat(recovery.attempt()).isEmpty();
    }

    private CorruptionRecovery recovery() {
        var agents = new NodeAgentClient(N1, null) {
            @Override
            public CompletionStage<Optional<NodeReport>> status(NodeId node, NodeQuery query, Duration limit) {
                return respond(() -> Optional.ofNullable(peers.get(node))
                        .map(report -> query.getLoad() ? withLoad(report) : report));
            }

            private NodeReport withLoad(NodeReport report) {
                var loaded = report.toBuilder();
                loaded.getLoadBuilder().getStatusBuilder().setJournalBytes(journalBytesOfPeers);
                return loaded.build();
            }

            @Override
            public CompletionStage<List<PartitionReport>> reports(
                    NodeId node, Collection<PartitionId> partitions, Duration limit) {
                return respond(() -> node.equals(N2) ? List.of(group()) : List.of());
            }

            private <T> CompletionStage<T> respond(Supplier<T> response) {
                if (participation.isSuspended()) {
                    whileSuspended.run();
                }
                return CompletableFuture.completedFuture(response.get());
            }
        };
        return new CorruptionRecovery(
                N1,
                dataDir,
                Set.of(),
                participation,
                new FakePlacements(),
                agents,
                new NodeClock(() -> wall.toEpochMilli(), () -> nanos));
    }

    private Verdict verdict() {
        return new RebuildCheck(N1, List.of(group()), peers).decide(Map.of(PARTITION, members.all()));
    }

    private String obstacle() {
        return ((Unsafe) verdict()).reason();
    }

    private PartitionReport group() {
        var progress = new HashMap<NodeId, GroupStatus.Peer>();
        members.without(N2)
                .all()
                .forEach(node -> progress.put(node, new GroupStatus.Peer(LAST, true, false, caughtUp, false)));
        return new PartitionReport(
                PARTITION, N2, TERM, serving, false, settled, null, LAST, LAST, members, progress, Epoch.ZERO);
    }

    private void reports(NodeId node, Role role, long term, boolean corrupt) {
        var replica = TestReports.replica(role, term, 100).setPrimary(N2.value());
        peers.put(
                node,
                NodeReport.newBuilder()
                        .setCorrupt(corrupt)
                        .putReplicas(PARTITION.encoded(), replica.build())
                        .build());
    }
}

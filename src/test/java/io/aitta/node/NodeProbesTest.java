package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.config.HealthSettings;
import io.aitta.platform.health.Fault;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;

class NodeProbesTest {
    private static final PartitionId ONE = new PartitionId("default", 1, 1);
    private static final PartitionId TWO = new PartitionId("default", 1, 2);
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final NodeId N3 = new NodeId("n3");

    private final FakeSource source = new FakeSource();
    private final NodeProbes health = new NodeProbes(
            source,
            new HealthSettings(
                    Duration.ofMillis(100), Duration.ofMinutes(2), Duration.ofSeconds(60), 1 << 20, 1 << 20));

    NodeProbesTest() {
        source.held.put(ONE, Optional.of(status(Optional.of(N1), true)));
        source.held.put(TWO, Optional.of(status(Optional.of(N2), true)));
    }

    @Test
    void aHealthyNodeIsStartedReadyAndAlive() {
        assertThat(health.startupProblem()).isEmpty();
        assertThat(health.readinessProblem()).isEmpty();
        assertThat(health.livenessProblem()).isEmpty();
    }

    @Test
    void aNodeIsAliveButNotStartedWhileBinlogsAreReplayed() {
        source.held.put(TWO, Optional.empty());
        assertThat(health.startupProblem())
                .contains("the binlogs are being replayed: 1 of 2 replicas have been recovered");
        assertThat(health.readinessProblem()).contains("the replica of " + TWO + " has not been recovered");
        assertThat(health.livenessProblem()).isEmpty();
    }

    @Test
    void aNodeWhoseReplicaStaysStuckIsNotAlive() {
        source.stuckNanos = Duration.ofSeconds(60).toNanos();
        assertThat(health.livenessProblem()).isEmpty();
        source.stuckNanos = Duration.ofSeconds(61).toNanos();
        assertThat(health.livenessProblem()).contains("a replica has been stuck for 61000 ms; restart the node");
    }

    @Test
    void aNodeThatHasNotJoinedHasNotStarted() {
        source.joined = false;
        assertThat(health.startupProblem()).contains("the node has not joined the cluster: it looks for others");
        assertThat(health.readinessProblem()).contains("the node has not joined the cluster: it looks for others");
        source.joined = true;
        source.registered = false;
        assertThat(health.startupProblem()).contains("the cluster does not know this node yet");
        source.topology = false;
        assertThat(health.readinessProblem())
                .contains("the node has not received the topology yet; a new cluster begins"
                        + " when all nodes listed in --seeds are running");
        assertThat(health.livenessProblem()).isEmpty();
    }

    @Test
    void aNodeStaysStartedIfAReplicaFailsLater() {
        assertThat(health.readinessProblem()).as("whoever serves has started").isEmpty();
        source.held.put(ONE, Optional.empty());
        assertThat(health.startupProblem()).isEmpty();
        assertThat(health.readinessProblem()).isPresent();
    }

    @Test
    void aNodeWithoutAQuorumIsAliveButNotReady() {
        source.held.put(TWO, Optional.of(status(Optional.empty(), false)));
        assertThat(health.readinessProblem()).contains("partition " + TWO + " has no primary");
        source.held.put(TWO, Optional.of(status(Optional.of(N1), false)));
        assertThat(health.readinessProblem()).contains("partition " + TWO + " cannot reach a majority of its replicas");
        assertThat(health.livenessProblem()).isEmpty();
    }

    @Test
    void theChildOfASplitDoesNotMakeANodeUnreadyWhileItStarts() {
        assertThat(health.readinessProblem()).isEmpty();
        source.held.put(new PartitionId("default", 1, 3), Optional.empty());
        assertThat(health.readinessProblem()).isEmpty();
    }

    @Test
    void aNodeThatCannotStartReplicasIsNotReadyEvenIfItHoldsNone() {
        source.held.clear();
        source.hasShard = false;
        assertThat(health.readinessProblem().orElseThrow()).startsWith("the node cannot start replicas");
    }

    @Test
    void aNewLearnerDoesNotMakeANodeUnready() {
        source.learners.add(TWO);
        source.held.put(TWO, Optional.empty());
        assertThat(health.readinessProblem()).isEmpty();
    }

    @Test
    void aJournalThatCannotBeWrittenMakesANodeUnreadyAndNoRestartHelps() {
        source.journal = Optional.of("No space left on device");
        assertThat(health.readinessProblem()).contains("the journal cannot be written: No space left on device");
        assertThat(health.livenessProblem()).isEmpty();
    }

    @Test
    void anUnhealthyNodeIsNotReadyAndNoRestartHelps() {
        source.fault = Optional.of(new Fault(Fault.Kind.DISK_SLOW, "the disk is slow"));
        assertThat(health.readinessProblem()).contains("the disk is slow");
        assertThat(health.livenessProblem()).isEmpty();
    }

    @Test
    void aJournalThatHangsForLongMakesANodeNotAlive() {
        source.journalNanos = Duration.ofSeconds(4).toNanos();
        assertThat(health.livenessProblem()).isEmpty();
        source.journalNanos = Duration.ofSeconds(61).toNanos();
        assertThat(health.livenessProblem()).contains("the journal has not completed a write for 61000 ms");
    }

    @Test
    void aFullDiskFailsReadinessAndAStoreThatNeedsReopeningFailsLiveness() {
        source.disk = Optional.of("the store cannot write to its disk: No space left on device");
        assertThat(health.readinessProblem()).isEqualTo(source.disk);
        assertThat(health.livenessProblem()).isEmpty();
        source.reopening = true;
        assertThat(health.livenessProblem().orElseThrow()).endsWith("No space left on device; restart the node");
    }

    @Test
    void aHungDiskIsReportedLikeAHungJournal() {
        source.diskNanos = Duration.ofSeconds(4).toNanos();
        assertThat(health.livenessProblem()).isEmpty();
        source.diskNanos = Duration.ofSeconds(61).toNanos();
        assertThat(health.livenessProblem()).isPresent();
    }

    @Test
    void aNodeThatStopsIsNotReady() {
        source.stopping = true;
        assertThat(health.readinessProblem()).contains("the node is stopping");
        assertThat(health.livenessProblem()).isEmpty();
    }

    private static Status status(Optional<NodeId> primary, boolean quorum) {
        var role = primary.equals(Optional.of(N1)) ? Status.Role.PRIMARY : Status.Role.SECONDARY;
        return new Status(
                role,
                new Term(1),
                primary,
                false,
                0,
                quorum,
                false,
                LogIndex.ZERO,
                LogIndex.ZERO,
                Term.ZERO,
                new Membership(List.of(N1, N2, N3), List.of()));
    }

    private static final class FakeSource implements Supplier<NodeProbes.State> {
        final Map<PartitionId, Optional<Status>> held = new HashMap<>();
        final Set<PartitionId> learners = new HashSet<>();
        boolean stopping;
        boolean joined = true;
        boolean topology = true;
        boolean registered = true;
        boolean hasShard = true;
        boolean reopening;
        Optional<Fault> fault = Optional.empty();
        Optional<String> journal = Optional.empty();
        Optional<String> disk = Optional.empty();
        long journalNanos;
        long diskNanos;
        long stuckNanos;

        @Override
        public NodeProbes.State get() {
            return new NodeProbes.State(
                    stopping,
                    joined ? Optional.empty() : Optional.of("it looks for others"),
                    topology,
                    registered,
                    hasShard,
                    held::keySet,
                    learners::contains,
                    held::get,
                    fault,
                    journal,
                    journalNanos,
                    disk,
                    diskNanos,
                    reopening,
                    stuckNanos);
        }
    }
}

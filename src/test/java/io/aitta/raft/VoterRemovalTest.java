package io.aitta.raft;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.topology.Move;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.reconciler.MoveSteps;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.ReplicaCommand;
import org.junit.jupiter.api.Test;

/** The orchestrator's steps on the reports of a real primary, A. The voter B has died, and C's node is reachable. */
class VoterRemovalTest {
    private static final PartitionId PARTITION = new PartitionId("t", 1, 0);
    private static final Move REMOVAL = Move.begun(1, PlannedMove.remove(PARTITION, B, MOVE_CAUSE_REPAIR), 0);

    private final Bench primary = Bench.primary();

    /** After a split, C's node may not have created its replica yet. Found by seed 7000077. */
    @Test
    void aDeadVoterStaysUntilTheRemainingVoterHasResponded() {
        assertRemovalWaitsForC();
    }

    @Test
    void aVoterThatHasReconnectedMustRespondAgain() {
        primary.acknowledge(C, 1);
        primary.tell(new Input.PeerUnreachable(C));
        primary.tell(new Input.PeerReachable(C));
        assertRemovalWaitsForC();
    }

    private void assertRemovalWaitsForC() {
        primary.tell(new Input.PeerUnreachable(B));
        assertThat(MoveSteps.next(REMOVAL, report())).isEqualTo(new MoveSteps.Next.Wait("waiting for a majority"));
        assertThat(report().hasMajority()).as("no reason for a forced recovery").isTrue();

        primary.acknowledge(C, 1);
        assertThat(MoveSteps.next(REMOVAL, report()))
                .isEqualTo(new MoveSteps.Next.Tell(new ReplicaCommand.Remove(PARTITION, A, Bench.term(1), B)));
    }

    private PartitionReport report() {
        var group = primary.raft.group().orElseThrow();
        return PartitionReport.of(PARTITION, A, primary.status(), group, null);
    }
}

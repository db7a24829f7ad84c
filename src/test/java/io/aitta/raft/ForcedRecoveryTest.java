package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.D;
import static io.aitta.raft.Bench.append;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Checks replicas that were dropped when their group was recovered by force, and are then added to the group again. */
class ForcedRecoveryTest {
    private static final NodeId E = new NodeId("e");
    private static final Membership FIVE = Membership.ofVoters(A, B, C, D, E);

    /** Was the primary of term 1, and has committed entries that C never received. */
    private final Bench dropped = Bench.primary();
    /** The only member of the group after the recovery. */
    private final Bench survivor = Bench.secondary(C);

    @BeforeEach
    void theGroupIsRecoveredWithoutSomeOfWhatItHadCommitted() {
        for (long last = 2; last <= 9; last++) {
            dropped.tell(new Input.Propose(new byte[] {1}));
            dropped.acknowledge(B, last);
        }
        assertThat(dropped.status().commitIndex()).isEqualTo(index(9));
        survivor.hear(A, append(1, 0, 0, 3));
        survivor.tell(new Input.PeerUnreachable(A));
        survivor.tell(new Input.PeerUnreachable(B));
        // Its promise to the old primary is over.
        survivor.pass(2_000);
        survivor.tell(new Input.Recover(Term.ZERO));
        survivor.tell(new Input.WakeUp());
        assertThat(survivor.status().commitIndex()).isEqualTo(index(5));
    }

    /**
     * Adds the replica that was dropped to the group again.
     *
     * @return number of messages until there were no more
     */
    private int giveAgain() {
        survivor.tell(new Input.PeerReachable(A));
        survivor.sent.clear();
        dropped.sent.clear();
        dropped.effects.clear();
        survivor.tell(new Input.ChangeMembership(new Input.Change.AddLearner(A)));
        return talk();
    }

    /** Delivers the messages between the two replicas, in no time. */
    private int talk() {
        return Bench.talk(Map.of(A, dropped, C, survivor), 100);
    }

    private void installTheSurvivorsSnapshot() {
        assertThat(dropped.effects).last().isEqualTo(new Effect.FetchSnapshot(C));
        var log = survivor.state.log();
        var upTo = survivor.status().commitIndex();
        dropped.tell(new Input.SnapshotReady(upTo, log.termAt(upTo), log.membershipAt(upTo)));
        talk();
    }

    @Test
    void aReplicaThatReturnsWithDiscardedEntriesInstallsASnapshot() {
        assertThat(giveAgain()).isLessThan(12);
        assertThat(survivor.raft.lagOf(A)).isEmpty();
        installTheSurvivorsSnapshot();
        assertThat(dropped.status().commitIndex()).isEqualTo(index(6));
        assertThat(dropped.state.log().lastTerm())
                .isEqualTo(survivor.state.log().lastTerm());

        survivor.tell(new Input.ChangeMembership(new Input.Change.Promote(A)));
        survivor.tell(new Input.Propose(new byte[] {2}));
        talk();
        assertThat(survivor.status().commitIndex()).isEqualTo(index(8));
        assertThat(dropped.status().membership()).isEqualTo(Membership.ofVoters(C, A));
    }

    @Test
    void aReplicaWhoseLogIsTrimmedToDiscardedEntriesAlsoInstallsASnapshot() {
        dropped.tell(new Input.StoreFlushed(index(9), term(1)));
        dropped.persisted.add(new BinlogEvent.CheckpointTaken(index(9), term(1), index(10)));
        dropped.restart(index(9), term(1), Bench.ABC);
        assertThat(dropped.state.log().base()).isEqualTo(index(9));
        assertThat(giveAgain()).isLessThan(12);
        installTheSurvivorsSnapshot();
        assertThat(dropped.status().commitIndex()).isEqualTo(index(6));
        assertThat(dropped.state.checkpoint()).isEqualTo(index(6));
        dropped.restart(index(6), dropped.state.log().lastTerm(), dropped.state.membership());
        assertThat(dropped.status().commitIndex()).isEqualTo(index(6));
    }

    @Test
    void aFlushFromBeforeTheInstallDoesNotAdvanceTheCheckpoint() {
        giveAgain();
        installTheSurvivorsSnapshot();
        for (int i = 0; i < 4; i++) {
            survivor.tell(new Input.Propose(new byte[] {2}));
        }
        talk();
        assertThat(dropped.status().commitIndex()).isGreaterThanOrEqualTo(index(9));
        dropped.tell(new Input.StoreFlushed(index(9), term(1)));
        assertThat(dropped.state.checkpoint()).isEqualTo(index(6));
        dropped.tell(new Input.StoreFlushed(index(9), dropped.state.log().termAt(index(9))));
        assertThat(dropped.state.checkpoint()).isEqualTo(index(9));
    }

    @Test
    void aReplicaThatCrashedRightAfterInstallingAShorterSnapshotContinuesFromIt() {
        dropped.persisted.add(new BinlogEvent.CheckpointTaken(index(9), term(1), index(10)));
        var membership = Membership.ofVoters(C).withLearner(A);
        dropped.restart(index(6), survivor.state.term(), membership);
        assertThat(dropped.status().commitIndex()).isEqualTo(index(6));
        assertThat(dropped.status().membership()).isEqualTo(membership);
    }

    @Test
    void nothingUncommittedInTheNewRecoveryEpochIsAppliedAfterTheSnapshot() {
        giveAgain();
        installTheSurvivorsSnapshot();
        int applied = dropped.applied.size();
        var last = survivor.state.log();
        dropped.hear(
                C,
                Bench.append(
                        survivor.state.term(),
                        0,
                        index(6),
                        last.lastTerm(),
                        List.of(
                                new Entry(index(7), last.lastTerm(), Command.NOOP),
                                new Entry(index(8), last.lastTerm(), Command.NOOP)),
                        index(6)));
        assertThat(dropped.applied).hasSize(applied);
    }

    @Test
    void aSnapshotOfferDoesNotMakeAReplicaAcknowledgeDiscardedEntries() {
        var recoveryEpoch = survivor.state.term();
        dropped.hear(C, Bench.offer(recoveryEpoch, 6));
        assertThat(dropped.last(PeerMessage.AppendReply.class, C))
                .contains(new PeerMessage.AppendReply(recoveryEpoch, 0, false, LogIndex.ZERO));
        assertThat(dropped.effects).last().isEqualTo(new Effect.FetchSnapshot(C));
    }

    @Test
    void aSurvivorWithALongerLogThanTheNewPrimaryDoesNotBlockTheRecovery() {
        var leads = lagging();
        var more = hasMore();
        recoverWith(leads, more);
        // Without B, nothing of the new recovery epoch can be committed. So the snapshot has no entry of it.
        more.tell(new Input.SnapshotReady(index(2), term(1), FIVE));
        expectProgress(leads, more);
    }

    @Test
    void aSurvivorWhoseLogBeginsAfterTheSnapshotDoesNotBlockTheRecovery() {
        var leads = lagging();
        var more = hasOnlyLaterEntries();
        recoverWith(leads, more);
        more.tell(new Input.SnapshotReady(index(2), term(1), FIVE));
        expectProgress(leads, more);
    }

    @Test
    void aSurvivorThatCrashesWhileInstallingTheSnapshotDoesNotBlockTheRecovery() {
        var leads = lagging();
        var more = hasOnlyLaterEntries();
        recoverWith(leads, more);
        more.restart(index(2), term(1), FIVE);
        assertThat(more.status().commitIndex()).isEqualTo(index(2));
        // It cannot know that this snapshot was new enough.
        leads.pass(1_000);
        leads.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, leads, B, more), 100);
        more.tell(new Input.SnapshotReady(index(2), term(1), FIVE));
        expectProgress(leads, more);
    }

    /** Its log begins after the last entry of {@link #lagging}. */
    private static Bench hasOnlyLaterEntries() {
        var more = hasMore();
        more.persisted.add(new BinlogEvent.CheckpointTaken(index(8), term(1), index(9)));
        more.restart(index(8), term(1), FIVE);
        more.pass(5_000);
        return more;
    }

    /** Has two entries. */
    private static Bench lagging() {
        var leads = Bench.blank(A);
        leads.tell(new Input.Bootstrap(FIVE));
        leads.hear(C, append(1, 0, 0, 2));
        leads.hear(C, Bench.append(term(1), 0, index(2), term(1), List.of(), index(2)));
        return leads;
    }

    /** Has eight entries. */
    private static Bench hasMore() {
        var more = Bench.blank(B);
        more.tell(new Input.Bootstrap(FIVE));
        more.hear(C, append(1, 0, 0, 8));
        more.hear(C, Bench.append(term(1), 0, index(8), term(1), List.of(), index(8)));
        more.pass(5_000);
        return more;
    }

    private static void recoverWith(Bench leads, Bench more) {
        for (var lost : List.of(C, D, E)) {
            leads.tell(new Input.PeerUnreachable(lost));
            more.tell(new Input.PeerUnreachable(lost));
        }
        leads.pass(2_000);
        more.pass(2_000);
        replayRecoveryWithB(leads);
        leads.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, leads, B, more), 100);
        assertThat(more.effects).last().isEqualTo(new Effect.FetchSnapshot(A));
    }

    /**
     * Restarts A with the binlog that release 0.3.0 wrote for the survivors A and B. A then needs a voter of the earlier
     * recovery epoch to commit, as it also does if B was added after a recovery, and then had its disk restored.
     */
    private static void replayRecoveryWithB(Bench replica) {
        var term = term(1).inNextRecoveryEpoch(term(1));
        var forced = new Command.ChangeMembership(Membership.ofVoters(A, B));
        var entry = new Entry(replica.state.log().lastIndex().next(), term, forced);
        replica.persisted.add(new BinlogEvent.BallotCast(term, Optional.of(A), Bench.LEASE_NANOS));
        replica.persisted.add(new BinlogEvent.Appended(List.of(entry)));
        var commit = replica.status().commitIndex();
        replica.restart(commit, replica.state.log().termAt(commit), FIVE);
        replica.pass(2_000);
    }

    private static void expectProgress(Bench leads, Bench more) {
        Bench.talk(Map.of(A, leads, B, more), 100);
        assertThat(leads.status().commitIndex()).isEqualTo(index(4));
        assertThat(more.state.log().lastTerm()).isEqualTo(leads.state.log().lastTerm());
    }

    /** The old primary is still there, and the snapshot that it sends takes long. */
    @Test
    void aSnapshotOfDiscardedEntriesDoesNotReplaceTheNewRecoveryEpoch() {
        var secondary = Bench.secondary(C);
        secondary.hear(A, append(1, 0, 0, 3));
        var recoveryEpoch = term(1).inNextRecoveryEpoch(term(1));
        var first = new Entry(index(4), recoveryEpoch, Command.NOOP);
        secondary.hear(B, Bench.append(recoveryEpoch, 0, index(3), term(1), List.of(first), index(4)));
        assertThat(secondary.status().commitIndex()).isEqualTo(index(4));
        secondary.tell(new Input.SnapshotReady(index(9), term(1), Bench.ABC));
        assertThat(secondary.effects).last().isEqualTo(new Effect.DiscardSnapshot());
        assertThat(secondary.status().commitIndex()).isEqualTo(index(4));
    }

    @Test
    void aGroupThatReplacesAnotherElectsAPrimaryAboveTheGivenTerm() {
        var after = Term.firstOfRecoveryEpoch(2);
        var group = Map.of(A, Bench.blank(A), B, Bench.blank(B), C, Bench.blank(C));
        group.values().forEach(replica -> replica.tell(new Input.Bootstrap(Bench.ABC, after)));
        group.get(A).tell(new Input.WakeUp());
        Bench.talk(group, 100);
        assertThat(group.values()).allSatisfy(replica -> {
            assertThat(replica.state.log().lastTerm()).isEqualTo(after.next());
            assertThat(replica.state.log().lastIndex()).isEqualTo(index(2));
        });
    }

    @Test
    void droppedReplicasElectNoPrimaryInTheNewRecoveryEpoch() {
        giveAgain();
        assertThat(dropped.state.term()).isEqualTo(survivor.state.term());
        dropped.sent.clear();
        dropped.tell(new Input.PeerUnreachable(C));
        dropped.pass(10_000);
        dropped.tell(new Input.WakeUp());
        assertThat(dropped.sent).isEmpty();

        var other = Bench.secondary(B);
        other.pass(10_000);
        other.hear(A, new PeerMessage.PreVote(survivor.state.term(), index(9), term(1)));
        other.hear(A, new PeerMessage.RequestVote(survivor.state.term().next(), index(9), term(1), false));
        assertThat(other.last(PeerMessage.PreVoteReply.class, A).orElseThrow().granted())
                .isFalse();
        assertThat(other.last(PeerMessage.VoteReply.class, A).orElseThrow().granted())
                .isFalse();
    }

    /** The primary may miss or ignore the reply to the installation, and commits nothing new without this survivor. */
    @Test
    void aSurvivorAcceptsARepeatedOfferAfterASnapshotOfTheEarlierRecoveryEpoch() {
        var second = Bench.blank(B);
        second.tell(new Input.Bootstrap(FIVE));
        second.hear(C, append(1, 0, 0, 3));
        var offer = Bench.offer(term(1).inNextRecoveryEpoch(term(1)).next(), 10);
        second.hear(A, offer);
        second.tell(new Input.SnapshotReady(index(8), term(1), FIVE));
        second.sent.clear();

        second.hear(A, offer);

        assertThat(second.last(PeerMessage.AppendReply.class, A))
                .contains(new PeerMessage.AppendReply(offer.term(), 0, true, index(8)));
    }

    @Test
    void anotherSurvivorNeedsNoSnapshotIfTheLogsAgree() {
        var first = Bench.blank(A);
        first.tell(new Input.Bootstrap(FIVE));
        first.hear(C, append(1, 0, 0, 8));
        var second = Bench.blank(B);
        second.tell(new Input.Bootstrap(FIVE));
        second.hear(C, append(1, 0, 0, 8));
        second.hear(C, Bench.append(term(1), 0, index(8), term(1), List.of(), index(8)));
        second.tell(new Input.StoreFlushed(index(8), term(1)));
        second.persisted.add(new BinlogEvent.CheckpointTaken(index(8), term(1), index(9)));
        second.restart(index(8), term(1), FIVE);
        second.pass(5_000);
        for (var lost : List.of(C, D, E)) {
            first.tell(new Input.PeerUnreachable(lost));
            second.tell(new Input.PeerUnreachable(lost));
        }
        first.pass(2_000);
        second.pass(2_000);
        replayRecoveryWithB(first);
        first.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, first, B, second), 100);
        assertThat(first.status().commitIndex()).isEqualTo(index(10));
        assertThat(second.effects).noneMatch(Effect.FetchSnapshot.class::isInstance);
        assertThat(second.state.log().lastIndex()).isEqualTo(index(10));
    }

    /**
     * The snapshot may have entries that the recovery has discarded, and the new primary would count them as its own.
     */
    @Test
    void aSnapshotThatWasBegunBeforeTheRecoveryIsDiscarded() {
        var lagging = Bench.secondary(B);
        lagging.hear(A, Bench.offer(Bench.term(1), 9));
        var recovered = survivor.state.term();
        lagging.hear(C, append(recovered, 0, index(5), recovered, List.of(), index(5)));
        lagging.sent.clear();
        lagging.tell(new Input.SnapshotReady(index(9), Bench.term(1), Bench.ABC));
        assertThat(lagging.effects).last().isEqualTo(new Effect.DiscardSnapshot());
        assertThat(lagging.sent).isEmpty();
    }

    /** The old primary may be back, and serve strong reads by this promise until it learns of the recovery. */
    @Test
    void aSurvivorWaitsUntilTheLeaseThatItHasPromisedIsOver() {
        var promised = Bench.secondary(C);
        promised.tell(new Input.Recover(Term.ZERO));
        promised.tell(new Input.WakeUp());
        assertThat(promised.raft.isServing()).isFalse();
        promised.pass(promised.wakesIn());
        promised.tell(new Input.WakeUp());
        assertThat(promised.now()).isGreaterThan(Bench.LEASE_NANOS);
        assertThat(promised.raft.isServing()).isTrue();
    }

    @Test
    void aLearnerMaySurviveEvenIfItsSnapshotDoesNotNameItYet() {
        var learner = Bench.joined(D);
        learner.tell(new Input.Recover(Term.ZERO));
        assertThat(learner.state.membership()).isEqualTo(Membership.ofVoters(D));
    }
}

package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.ABC;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.append;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.reminder;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

/**
 * Checks a replica whose disk was restored to an earlier state, from a snapshot of the volume or a copied directory.
 */
class DiskRestoredTest {
    /** C has acknowledged nine entries to A, but its restored disk has only five. */
    private static Bench restored() {
        var bench = Bench.secondary(C);
        bench.hear(A, append(1, 0, 0, 5));
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        bench.sent.clear();
        bench.hear(A, reminder(1, 9));
        return bench;
    }

    private static long snapshotRequest(Bench bench) {
        return bench.last(PeerMessage.AppendReply.class, A).orElseThrow().snapshotRequest();
    }

    private static PeerMessage.SnapshotOffer respond(Bench bench, long index) {
        return new PeerMessage.SnapshotOffer(term(1), 0, Bench.LEASE_NANOS, index(index), snapshotRequest(bench));
    }

    @Test
    void aRestoredReplicaLosesItsVoteAndRequestsASnapshot() {
        var bench = restored();
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);
        assertThat(bench.effects).contains(new Effect.VoteLost(index(5), index(9)));
        var reply = bench.last(PeerMessage.AppendReply.class, A).orElseThrow();
        assertThat(reply.accepted()).isFalse();
        assertThat(reply.index()).isEqualTo(LogIndex.ZERO);

        bench.pass(10_000);
        bench.hear(B, new PeerMessage.PreVote(term(1), index(7), term(1)));
        bench.hear(B, new PeerMessage.RequestVote(term(2), index(7), term(1), false));
        assertThat(bench.last(PeerMessage.PreVoteReply.class, B).orElseThrow().granted())
                .isFalse();
        assertThat(bench.last(PeerMessage.VoteReply.class, B).orElseThrow().granted())
                .isFalse();
        bench.tell(new Input.PeerUnreachable(A));
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.PreVote.class, B)).isEmpty();
    }

    @Test
    void anUnknownAcknowledgedTermAlsoRevealsTheRestore() {
        var bench = Bench.secondary(C);
        bench.hear(A, append(1, 0, 0, 5));
        bench.hear(A, reminder(2, 3));
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);
    }

    /** The disk is from the moment when C knew of term 2, but still had uncommitted entries of term 1. */
    @Test
    void entriesOfAnEarlierTermInPlaceOfTheAcknowledgedOnesAlsoRevealTheRestore() {
        var bench = Bench.secondary(C);
        bench.hear(A, append(1, 0, 0, 5));
        bench.hear(A, append(2, 4, 2, 1));
        assertThat(bench.status().role()).isEqualTo(Status.Role.SECONDARY);
        bench.hear(A, reminder(2, 4));
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);

        // The entries of term 1 after the snapshot must not count as the acknowledged ones.
        bench.hear(A, new PeerMessage.SnapshotOffer(term(2), 0, Bench.LEASE_NANOS, index(4), snapshotRequest(bench)));
        bench.tell(new Input.SnapshotReady(index(2), term(1), ABC));
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);
        bench.hear(A, append(2, 2, 1, 2));
        assertThat(bench.status().role()).isEqualTo(Status.Role.SECONDARY);
    }

    @Test
    void theLossOfTheVoteSurvivesARestart() {
        var bench = restored();
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);
        bench.hear(A, append(1, 5, 1, 1));
        assertThat(bench.last(PeerMessage.AppendReply.class, A).orElseThrow().accepted())
                .isFalse();
    }

    @Test
    void aRestoredReplicaVotesOnlyForACandidateThatLacksNoEntry() {
        var bench = restored();
        bench.pass(10_000);
        bench.hear(A, new PeerMessage.RequestVote(term(2), index(8), term(1), false));
        assertThat(bench.last(PeerMessage.VoteReply.class, A).orElseThrow().granted())
                .isFalse();
        bench.hear(A, new PeerMessage.RequestVote(term(2), index(9), term(1), false));
        assertThat(bench.last(PeerMessage.VoteReply.class, A).orElseThrow().granted())
                .isTrue();
    }

    @Test
    void aSnapshotAndTheEntriesAfterItRestoreTheVote() {
        var bench = restored();
        // The primary sent this offer before it knew that C had lost entries.
        bench.hear(A, Bench.offer(term(1), 6));
        assertThat(bench.effects).noneMatch(Effect.FetchSnapshot.class::isInstance);
        bench.hear(A, respond(bench, 9));
        assertThat(bench.effects).last().isEqualTo(new Effect.FetchSnapshot(A));
        bench.tell(new Input.SnapshotReady(index(4), term(1), ABC));
        assertThat(bench.status().commitIndex()).isEqualTo(index(4));
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);
        // From here on C follows the log and its acknowledgements count. The primary may need them to commit.
        bench.hear(A, append(1, 4, 1, 4));
        assertThat(bench.last(PeerMessage.AppendReply.class, A).orElseThrow().accepted())
                .isTrue();
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);
        bench.hear(A, append(1, 8, 1, 1));
        assertThat(bench.status().role()).isEqualTo(Status.Role.SECONDARY);
        bench.pass(10_000);
        bench.hear(B, new PeerMessage.RequestVote(term(2), index(9), term(1), false));
        assertThat(bench.last(PeerMessage.VoteReply.class, B).orElseThrow().granted())
                .isTrue();
    }

    /** The primary was just started, and has applied nothing yet. It may need C to continue. */
    @Test
    void aRestoredReplicaKeepsItsMembershipAfterACrashWithAnEmptySnapshot() {
        var bench = Bench.secondary(C);
        bench.hear(A, append(1, 0, 0, 5));
        bench.persisted.add(new BinlogEvent.CheckpointTaken(index(5), term(1), index(6)));
        bench.restart(index(5), term(1), ABC);
        bench.hear(A, reminder(1, 9));
        assertThat(bench.status().role()).isEqualTo(Status.Role.DISK_RESTORED);
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        assertThat(bench.status().membership()).isEqualTo(ABC);
        bench.hear(A, append(1, 0, 0, 9));
        assertThat(bench.last(PeerMessage.AppendReply.class, A).orElseThrow().accepted())
                .isTrue();
        assertThat(bench.status().role()).isEqualTo(Status.Role.SECONDARY);
    }

    /** C has trimmed its log up to a membership change, so only the primary still knows the initial membership. */
    @Test
    void aRestoredReplicaLearnsTheInitialMembershipAfterAnEmptySnapshot() {
        var first = Bench.primary().state.log().entry(index(1));
        var later = Membership.ofVoters(A, C);
        var second = new Entry(index(2), term(1), new Command.ChangeMembership(later));
        var bench = Bench.secondary(C);
        bench.hear(A, append(term(1), 0, LogIndex.ZERO, Term.ZERO, List.of(first, second), index(2)));
        bench.persisted.add(new BinlogEvent.CheckpointTaken(index(2), term(1), index(3)));
        bench.restart(index(2), term(1), later);
        bench.hear(A, reminder(1, 9));
        bench.hear(A, respond(bench, 9));
        bench.tell(new Input.SnapshotReady(LogIndex.ZERO, Term.ZERO, Membership.NONE));

        bench.hear(A, append(term(1), 0, LogIndex.ZERO, Term.ZERO, List.of(first), index(1)));

        assertThat(bench.state.log().membershipAt(index(1))).isEqualTo(ABC);
    }

    @Test
    void thePrimaryDoesNotCountARestoredReplicaUntilItHasASnapshot() {
        var primary = Bench.primary();
        primary.tell(new Input.Propose(new byte[1]));
        primary.acknowledge(C, 2);
        assertThat(primary.status().commitIndex()).isEqualTo(index(2));
        long before = primary.now();
        primary.pass(10);
        primary.hear(C, new PeerMessage.AppendReply(term(1), primary.now(), false, LogIndex.ZERO, 77));
        var offer = primary.last(PeerMessage.SnapshotOffer.class, C).orElseThrow();
        assertThat(offer.snapshotRequest()).isEqualTo(77);
        assertThat(offer.index()).isEqualTo(index(2));
        assertThat(primary.raft.group().orElseThrow().peers().get(C).match()).isEqualTo(LogIndex.ZERO);
        // This reply was sent before the disk was restored, and arrives late.
        primary.hear(C, new PeerMessage.AppendReply(term(1), before, true, index(2)));
        assertThat(primary.raft.group().orElseThrow().peers().get(C).match()).isEqualTo(LogIndex.ZERO);
        primary.pass(10);
        primary.acknowledge(C, 2);
        assertThat(primary.raft.group().orElseThrow().peers().get(C).match()).isEqualTo(index(2));
    }

    /** Two of three disks were restored. Their replicas are a majority, but neither has all committed entries. */
    @Test
    void aCandidateThatLacksCommittedEntriesWithdraws() {
        var bench = Bench.secondary(A);
        bench.hear(C, append(2, 0, 0, 3));
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        bench.pass(5_000);
        bench.tell(new Input.WakeUp());
        bench.hear(B, new PeerMessage.PreVoteReply(term(2), true, Term.ZERO, LogIndex.ZERO));
        assertThat(bench.status().role()).isEqualTo(Status.Role.PRE_CANDIDATE);
        bench.hear(C, new PeerMessage.PreVoteReply(term(2), false, term(2), index(9)));
        bench.pass(300);
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.RequestVote.class, B)).isEmpty();
        // It does not vote for another candidate that lacks committed entries either.
        bench.hear(B, new PeerMessage.RequestVote(term(3), index(8), term(2), false));
        assertThat(bench.last(PeerMessage.VoteReply.class, B).orElseThrow().granted())
                .isFalse();
    }

    @Test
    void aCandidateDoesNotWaitForeverForASilentVoter() {
        var bench = Bench.secondary(A);
        bench.hear(C, append(2, 0, 0, 3));
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        bench.pass(5_000);
        bench.tell(new Input.WakeUp());
        bench.hear(B, new PeerMessage.PreVoteReply(term(2), true, Term.ZERO, LogIndex.ZERO));
        bench.pass(300);
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.RequestVote.class, B)).isPresent();
    }

    // ---- the primary's lease ------------------------------------------------------------------------------------

    @Test
    void aVoterKeepsItsPromiseForThePrimarysWholeLeaseEvenAfterARestart() {
        var bench = Bench.secondary(B);
        bench.hear(
                A,
                new PeerMessage.Append(
                        term(1), 0, 5 * Bench.LEASE_NANOS, LogIndex.ZERO, index(0), term(0), List.of(), index(0)));
        var request = new PeerMessage.RequestVote(term(2), index(9), term(1), false);
        bench.pass(5_099);
        bench.hear(C, request);
        assertThat(bench.last(PeerMessage.VoteReply.class, C).orElseThrow().granted())
                .isFalse();
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        bench.pass(5_099);
        bench.hear(C, request);
        assertThat(bench.last(PeerMessage.VoteReply.class, C).orElseThrow().granted())
                .isFalse();
        bench.pass(1);
        bench.hear(C, request);
        assertThat(bench.last(PeerMessage.VoteReply.class, C).orElseThrow().granted())
                .isTrue();
    }
}

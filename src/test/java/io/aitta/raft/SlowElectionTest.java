package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Slow nodes, disks and messages delay an election, but do not make it fail. */
class SlowElectionTest {
    private static final PeerMessage.PreVoteReply PRE_VOTE_GRANTED =
            new PeerMessage.PreVoteReply(term(1), true, Term.ZERO, LogIndex.ZERO);

    @Test
    void aCandidateAsksAgainInTheSameTermAndWinsWithALateVote() {
        var candidate = candidate();
        var request = candidate.last(PeerMessage.RequestVote.class, C).orElseThrow();
        int events = candidate.persisted.size();

        for (int i = 0; i < 5; i++) {
            timeOut(candidate);
            assertThat(candidate.sent).containsExactly(new Ready.Outgoing(C, request));
        }
        assertThat(candidate.persisted).hasSize(events);
        assertThat(candidate.wakesIn()).isEqualTo(2_400);

        candidate.hear(C, new PeerMessage.VoteReply(term(2), true));
        assertThat(candidate.status().role()).isEqualTo(Status.Role.PRIMARY);
        assertThat(candidate.raft.isElecting()).isTrue();
        candidate.acknowledge(C, 1);
        assertThat(candidate.raft.isElecting()).isFalse();
    }

    @Test
    void theElectionOfAPrimaryWhoseVoterFallsSilentIsOverAfterSomeSeconds() {
        var primary = candidate();
        primary.hear(C, new PeerMessage.VoteReply(term(2), true));
        for (int i = 0; i < 5; i++) {
            assertThat(primary.raft.isElecting()).isTrue();
            timeOut(primary);
        }
        assertThat(primary.raft.isElecting()).isFalse();
    }

    /** While B writes its own vote, it rejects an append. That response overtakes its vote request. */
    @Test
    void aPrimaryDoesNotStandAgainstTheTargetOfItsTransfer() {
        var primary = Bench.primary();
        primary.tell(new Input.TransferPrimary(Optional.of(B)));
        assertThat(primary.last(PeerMessage.TransferNow.class, B)).isPresent();

        primary.hear(B, new PeerMessage.AppendReply(term(2), 0, false, LogIndex.ZERO));

        assertThat(primary.status().role()).isEqualTo(Status.Role.SECONDARY);
        assertThat(primary.wakesIn()).isEqualTo(300);
    }

    /** C has voted in term 2 already, and its response tells B of that term before A's vote request arrives. */
    @Test
    void aPreCandidateThatVotesForARivalWithdraws() {
        var voter = withoutPrimary(B);
        voter.tell(new Input.PeerReachable(A));
        timeOut(voter);
        voter.hear(C, new PeerMessage.PreVoteReply(term(2), false, Term.ZERO, LogIndex.ZERO));
        timeOut(voter);
        assertThat(voter.status().role()).isEqualTo(Status.Role.PRE_CANDIDATE);

        voter.hear(A, new PeerMessage.RequestVote(term(2), LogIndex.ZERO, Term.ZERO, false));
        assertThat(voter.last(PeerMessage.VoteReply.class, A)).contains(new PeerMessage.VoteReply(term(2), true));
        voter.hear(A, new PeerMessage.PreVoteReply(term(2), true, Term.ZERO, LogIndex.ZERO));

        assertThat(voter.state.term()).isEqualTo(term(2));
    }

    @Test
    void aRepeatedVoteCostsNoFsync() {
        var voter = withoutPrimary(C);
        var request = new PeerMessage.RequestVote(term(2), LogIndex.ZERO, Term.ZERO, false);
        voter.hear(B, request);
        int events = voter.persisted.size();
        voter.sent.clear();

        voter.hear(B, request);

        assertThat(voter.last(PeerMessage.VoteReply.class, B)).contains(new PeerMessage.VoteReply(term(2), true));
        assertThat(voter.persisted).hasSize(events);
    }

    @Test
    void aCandidateStartsOverIfAVoterThatGrantedItsPreVoteRejectsIt() {
        var candidate = candidate();
        candidate.hear(C, new PeerMessage.VoteReply(term(2), false));
        assertThat(candidate.raft.isElecting()).isFalse();
        timeOut(candidate);
        assertThat(candidate.status().role()).isEqualTo(Status.Role.PRE_CANDIDATE);
    }

    @Test
    void aCandidateKeepsWaitingIfAVoterThatDeniedItsPreVoteRejectsIt() {
        var candidate = withoutPrimary(B);
        candidate.tell(new Input.PeerReachable(A));
        timeOut(candidate);
        candidate.hear(A, new PeerMessage.PreVoteReply(term(1), false, Term.ZERO, LogIndex.ZERO));
        candidate.hear(C, PRE_VOTE_GRANTED);
        candidate.hear(A, new PeerMessage.VoteReply(term(1), false));
        timeOut(candidate);
        assertThat(candidate.status().role()).isEqualTo(Status.Role.CANDIDATE);
    }

    /** A is a rival in the same term, and C cannot write its vote. A and B are a majority without C. */
    @Test
    void aCandidateThatIsRejectedAgainAndAgainStopsWaitingForASilentVoter() {
        var candidate = withoutPrimary(B);
        candidate.tell(new Input.PeerReachable(A));
        timeOut(candidate);
        candidate.hear(A, new PeerMessage.PreVoteReply(term(1), false, Term.ZERO, LogIndex.ZERO));
        candidate.hear(C, PRE_VOTE_GRANTED);
        for (int i = 0; i < 5; i++) {
            assertThat(candidate.status().role()).isEqualTo(Status.Role.CANDIDATE);
            candidate.hear(A, new PeerMessage.VoteReply(term(2), false));
            timeOut(candidate);
        }
        assertThat(candidate.status().role()).isEqualTo(Status.Role.PRE_CANDIDATE);
    }

    @Test
    void aCandidateStartsOverIfAVoterMayHaveRestarted() {
        var candidate = candidate();
        candidate.tell(new Input.PeerUnreachable(C));
        candidate.tell(new Input.PeerReachable(C));
        timeOut(candidate);
        assertThat(candidate.status().role()).isEqualTo(Status.Role.PRE_CANDIDATE);
    }

    @Test
    void preVotesThatCrossDoNotSplitTheVote() {
        var preferred = withoutPrimary(B);
        var other = withoutPrimary(C);
        timeOut(preferred);
        timeOut(other);
        var ofPreferred = preferred.last(PeerMessage.PreVote.class, C).orElseThrow();
        var ofOther = other.last(PeerMessage.PreVote.class, B).orElseThrow();

        other.hear(B, ofPreferred);
        preferred.hear(C, ofOther);
        other.hear(B, preferred.last(PeerMessage.PreVoteReply.class, C).orElseThrow());
        preferred.hear(C, other.last(PeerMessage.PreVoteReply.class, B).orElseThrow());

        assertThat(preferred.status().role()).isEqualTo(Status.Role.CANDIDATE);
        assertThat(other.status().role()).isEqualTo(Status.Role.PRE_CANDIDATE);
    }

    @Test
    void aPreferredReplicaWhosePreVoteWasLostIsElectedWithoutATimeout() {
        var preferred = withoutPrimary(B);
        var other = withoutPrimary(C);
        timeOut(preferred);
        preferred.sent.clear();
        timeOut(other);

        Bench.talk(Map.of(B, preferred, C, other), 100);

        assertThat(preferred.status().serving()).isTrue();
    }

    @Test
    void aPreferredReplicaThatWasRejectedLetsItsRivalStand() {
        var preferred = withoutPrimary(B);
        timeOut(preferred);
        preferred.hear(C, new PeerMessage.PreVoteReply(term(1), false, Term.ZERO, LogIndex.ZERO));
        preferred.hear(C, new PeerMessage.PreVote(term(1), LogIndex.ZERO, Term.ZERO));
        assertThat(preferred.last(PeerMessage.PreVoteReply.class, C)).contains(PRE_VOTE_GRANTED);
    }

    @Test
    void aVoterWaitsForTheCandidateThatItSupportsUntilThatCandidateSeemsStuck() {
        var voter = withoutPrimary(C);
        voter.tell(new Input.PeerReachable(A));
        voter.hear(B, new PeerMessage.RequestVote(term(2), LogIndex.ZERO, Term.ZERO, false));

        for (int i = 0; i < 4; i++) {
            timeOut(voter);
            voter.hear(A, new PeerMessage.PreVoteReply(term(2), true, Term.ZERO, LogIndex.ZERO));
            assertThat(voter.status().role()).isEqualTo(i < 3 ? Status.Role.PRE_CANDIDATE : Status.Role.CANDIDATE);
        }
    }

    @Test
    void aVoterDoesNotWaitForACandidateThatIsUnreachable() {
        var voter = withoutPrimary(C);
        voter.tell(new Input.PeerReachable(A));
        voter.hear(B, new PeerMessage.RequestVote(term(2), LogIndex.ZERO, Term.ZERO, false));
        timeOut(voter);

        voter.tell(new Input.PeerUnreachable(B));
        voter.hear(A, new PeerMessage.PreVoteReply(term(2), true, Term.ZERO, LogIndex.ZERO));

        assertThat(voter.status().role()).isEqualTo(Status.Role.CANDIDATE);
    }

    @Test
    void theTimeoutsOfCandidateAndVoterBeginAfterTheirFsync() {
        var candidate = withoutPrimary(B);
        candidate.fsyncMillis = 2_000;
        timeOut(candidate);
        candidate.hear(C, PRE_VOTE_GRANTED);
        assertThat(candidate.wakesIn()).isEqualTo(300);

        var voter = withoutPrimary(C);
        voter.fsyncMillis = 2_000;
        voter.hear(B, candidate.last(PeerMessage.RequestVote.class, C).orElseThrow());
        assertThat(voter.wakesIn()).isEqualTo(500);
    }

    @Test
    void aTimerThatWaitedInTheQueueExpiresNoLaterTimeout() {
        var primary = Bench.primary();
        var commitNotice = new Input.WakeUp(primary.raft.wakeAtNanos());
        primary.pass(5_000);

        primary.tell(commitNotice);
        assertThat(primary.last(PeerMessage.Append.class, C)).isEmpty();

        primary.tell(new Input.WakeUp(primary.now()));
        assertThat(primary.last(PeerMessage.Append.class, C).orElseThrow().entries())
                .extracting(Entry::index)
                .containsExactly(index(1));
    }

    /** A voter of term 1 whose primary A is lost, and whose promise to it has expired. */
    private static Bench withoutPrimary(NodeId self) {
        var bench = Bench.secondary(self);
        bench.tell(new Input.PeerUnreachable(A));
        bench.pass(2_000);
        return bench;
    }

    /** B as a candidate of term 2, which has requested the vote of C. */
    private static Bench candidate() {
        var bench = withoutPrimary(B);
        timeOut(bench);
        bench.hear(C, PRE_VOTE_GRANTED);
        assertThat(bench.raft.isElecting()).isTrue();
        return bench;
    }

    private static void timeOut(Bench bench) {
        bench.sent.clear();
        bench.pass(Math.max(0, bench.wakesIn()));
        bench.tell(new Input.WakeUp());
    }
}

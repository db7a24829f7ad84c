package io.aitta.raft;

import static io.aitta.raft.Bench.A;
import static io.aitta.raft.Bench.ABC;
import static io.aitta.raft.Bench.B;
import static io.aitta.raft.Bench.C;
import static io.aitta.raft.Bench.D;
import static io.aitta.raft.Bench.append;
import static io.aitta.raft.Bench.index;
import static io.aitta.raft.Bench.term;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.NodeId;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests single situations of the replication core that are easier to write down than to find by simulation. */
class RaftNodeTest {
    @Test
    void aNewGroupElectsItsFirstVoterAtOnce() {
        var bench = Bench.blank(A);
        bench.tell(new Input.Bootstrap(ABC));
        assertThat(bench.wakesIn()).isZero();
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.PreVote.class, B)).isPresent();
    }

    @Test
    void theOnlyVoterBecomesPrimaryByItselfAndServesForever() {
        var bench = Bench.blank(A);
        bench.tell(new Input.Bootstrap(Membership.ofVoters(A)));
        bench.tell(new Input.WakeUp());
        assertThat(bench.status().role()).isEqualTo(Status.Role.PRIMARY);
        bench.pass(1_000_000);
        bench.tell(new Input.WakeUp());
        assertThat(bench.status().mayRead(bench.now())).isTrue();
        assertThat(bench.raft.wakeAtNanos()).isEqualTo(Long.MAX_VALUE);
    }

    @Test
    void theOnlyVoterNeedNotWaitAfterARestart() {
        var bench = Bench.blank(A);
        bench.tell(new Input.Bootstrap(Membership.ofVoters(A)));
        bench.tell(new Input.WakeUp());
        bench.restart(index(1), term(1), Membership.ofVoters(A));
        assertThat(bench.wakesIn()).isZero();
    }

    @Test
    void aLeaseRunsFromTheSendTimeOfTheAppendThatAMajorityAcknowledged() {
        var bench = Bench.primary();
        assertThat(bench.status().mayRead(bench.now())).isTrue();
        bench.pass(999);
        assertThat(bench.status().mayRead(bench.now())).isTrue();
        bench.pass(1);
        assertThat(bench.status().mayRead(bench.now())).isFalse();
        bench.tell(new Input.ConfirmLease());
        assertThat(bench.last(PeerMessage.Append.class, B)).isPresent();
        bench.acknowledge(B, 1);
        assertThat(bench.status().mayRead(bench.now())).isTrue();
    }

    @Test
    void aVoterGrantsNoOtherVoteWhileItsPromiseLasts() {
        var bench = Bench.secondary(B);
        var request = new PeerMessage.RequestVote(term(2), index(9), term(1), false);
        bench.pass(1099);
        bench.hear(C, request);
        assertThat(bench.last(PeerMessage.VoteReply.class, C)).contains(new PeerMessage.VoteReply(term(1), false));
        bench.pass(1);
        bench.hear(C, request);
        assertThat(bench.last(PeerMessage.VoteReply.class, C)).contains(new PeerMessage.VoteReply(term(2), true));
    }

    @Test
    void aVoterThatDoesNotKnowItsRoleKeepsItsPromiseAcrossARestart() {
        var bench = Bench.blank(B);
        bench.hear(A, append(1, 0, 0, 0));
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        bench.hear(C, new PeerMessage.RequestVote(term(2), index(9), term(1), false));
        assertThat(bench.last(PeerMessage.VoteReply.class, C)).contains(new PeerMessage.VoteReply(term(1), false));
    }

    @Test
    void aVoterThatCrashedAfterASnapshotWasInstalledStandsForElection() {
        var bench = Bench.blank(B);
        bench.restart(index(7), term(3), ABC);
        assertThat(bench.state.term()).isEqualTo(term(3));
        assertThat(bench.state.membership()).isEqualTo(ABC);
        assertThat(bench.raft.wakeAtNanos()).isNotEqualTo(Long.MAX_VALUE);
    }

    @Test
    void aSnapshotOfALaterTermRaisesTheCurrentTerm() {
        var bench = Bench.secondary(C);
        bench.tell(new Input.SnapshotReady(index(9), term(4), ABC));
        assertThat(bench.effects).contains(new Effect.InstallSnapshot(index(9)));
        assertThat(bench.state.term()).isEqualTo(term(4));
        // The primary of a term between these two has other entries at these indexes. It must not be followed.
        bench.hear(B, append(3, 8, 1, 3));
        assertThat(bench.last(PeerMessage.AppendReply.class, B).orElseThrow().accepted())
                .isFalse();
        assertThat(bench.state.log().lastIndex()).isEqualTo(index(9));
    }

    @Test
    void theRejectionOfAnEarlierTermDoesNotExtendTheLease() {
        var secondary = Bench.secondary(C);
        secondary.hear(A, append(3, 0, 0, 0));
        var old = Bench.append(term(2), Long.MAX_VALUE / 2, LogIndex.ZERO, Term.ZERO, List.of(), LogIndex.ZERO);
        secondary.hear(A, old);
        var rejection = secondary.last(PeerMessage.AppendReply.class, A).orElseThrow();
        assertThat(rejection.term()).isEqualTo(term(3));

        var primary = Bench.primary();
        long lease = primary.status().leaseUntilNanos();
        primary.hear(
                C,
                new PeerMessage.AppendReply(term(1), rejection.sentNanos(), rejection.accepted(), rejection.index()));
        assertThat(primary.status().leaseUntilNanos()).isEqualTo(lease);
    }

    @Test
    void aVoterStandsWhenAMajorityIsBackThoughItHeardFromAnUnreachablePrimary() {
        var bench = Bench.secondary(B);
        bench.tell(new Input.PeerUnreachable(A));
        bench.tell(new Input.PeerUnreachable(C));
        bench.hear(A, append(1, 0, 0, 0));
        bench.pass(5000);
        bench.tell(new Input.WakeUp());
        assertThat(bench.raft.wakeAtNanos()).isEqualTo(Long.MAX_VALUE);
        bench.tell(new Input.PeerReachable(C));
        assertThat(bench.raft.wakeAtNanos()).isNotEqualTo(Long.MAX_VALUE);
    }

    /** A's disk is restored to a time when A was a learner, so A requests no votes. Found by seed 6008574. */
    @Test
    void aVoterIsElectedIfThePrimaryReturnsAsALearnerAfterALateHeartbeat() {
        var voter = Bench.blank(B);
        voter.tell(new Input.Bootstrap(Membership.ofVoters(A, B)));
        voter.hear(A, append(1, 0, 0, 3));
        voter.tell(new Input.PeerUnreachable(A));
        voter.hear(A, append(1, 3, 1, 0));
        voter.pass(5000);
        voter.tell(new Input.WakeUp());

        var restored = Bench.blank(A);
        restored.tell(new Input.Bootstrap(Membership.ofVoters(B).withLearner(A)));
        voter.tell(new Input.PeerReachable(A));
        voter.pass(5000);
        voter.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, restored, B, voter), 100);

        assertThat(voter.raft.isServing()).isTrue();
    }

    @Test
    void aPrimaryThatIsHeardBeforeItIsReportedReachableKeepsItsRole() {
        var group = Map.of(A, Bench.primary(), B, Bench.secondary(B), C, Bench.secondary(C));
        var voters = List.of(group.get(B), group.get(C));
        for (var voter : voters) {
            voter.tell(new Input.PeerUnreachable(A));
            voter.hear(A, append(1, 0, 0, 1));
            voter.tell(new Input.PeerReachable(A));
            assertThat(voter.status().primary()).contains(A);
            voter.pass(5000);
            voter.tell(new Input.WakeUp());
        }
        Bench.talk(group, 100);

        assertThat(group.values()).allMatch(replica -> replica.state.term().equals(term(1)));
        assertThat(voters).allMatch(voter -> voter.raft.wakeAtNanos() == Long.MAX_VALUE);
    }

    @Test
    void aLeavingMemberIsNotToldOfItsRemoval() {
        var bench = Bench.primary();
        bench.acknowledge(C, 1);
        bench.sent.clear();
        bench.tell(new Input.ChangeMembership(new Input.Change.Remove(C)));
        assertThat(bench.last(PeerMessage.Append.class, B).orElseThrow().entries())
                .hasSize(1);
        // C still gets the commit index, because it may wait for entries that it has proposed.
        var farewell = bench.last(PeerMessage.Append.class, C).orElseThrow();
        assertThat(farewell.entries()).isEmpty();
        assertThat(farewell.commitIndex()).isEqualTo(index(1));
        bench.acknowledge(B, 2);
        assertThat(bench.status().membership()).isEqualTo(Membership.ofVoters(A, B));
        assertThat(bench.status().commitIndex()).isEqualTo(index(2));
    }

    @Test
    void onlyOneMembershipChangeRunsAtATime() {
        var bench = Bench.primary();
        bench.tell(new Input.ChangeMembership(new Input.Change.AddLearner(new NodeId("d"))));
        bench.tell(new Input.ChangeMembership(new Input.Change.AddLearner(new NodeId("e"))));
        assertThat(bench.effects)
                .last()
                .isInstanceOfSatisfying(
                        Effect.Declined.class,
                        declined -> assertThat(declined.reason()).isEqualTo(Effect.Reason.CHANGE_IN_PROGRESS));
    }

    @Test
    void aPeerThatAcknowledgesLateIsToldTheCommitIndex() {
        var bench = Bench.primary();
        bench.pass(20);
        bench.tell(new Input.WakeUp());
        bench.sent.clear();
        bench.pass(1000);
        bench.acknowledge(C, 1);
        assertThat(bench.wakesIn()).isLessThanOrEqualTo(20);
        bench.pass(20);
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.Append.class, C).orElseThrow().commitIndex())
                .isEqualTo(index(1));
    }

    @Test
    void aPeerThatRejectsWithoutAnEarlierIndexIsProbedAgainOnlyAfterADelay() {
        var bench = Bench.primary();
        for (long last = 2; last <= 6; last++) {
            bench.tell(new Input.Propose(new byte[1]));
            bench.acknowledge(B, last);
        }
        bench.pass(400);
        bench.tell(new Input.WakeUp());
        bench.hear(C, new PeerMessage.AppendReply(term(1), bench.now(), false, index(4)));
        bench.sent.clear();
        for (int i = 0; i < 3; i++) {
            bench.hear(C, new PeerMessage.AppendReply(term(1), bench.now(), false, index(4)));
            bench.tell(new Input.Propose(new byte[1]));
        }
        assertThat(bench.last(PeerMessage.Append.class, C)).isEmpty();
        bench.pass(200);
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.Append.class, C).orElseThrow().previousIndex())
                .isEqualTo(index(3));
    }

    @Test
    void anIdleGroupIsSilentOnceAllHaveResponded() {
        var bench = Bench.primary();
        bench.acknowledge(C, 1);
        for (int i = 0; i < 5 && bench.raft.wakeAtNanos() != Long.MAX_VALUE; i++) {
            bench.pass(Math.max(0, bench.wakesIn()));
            bench.tell(new Input.WakeUp());
            bench.acknowledge(B, 1);
            bench.acknowledge(C, 1);
        }
        assertThat(bench.raft.wakeAtNanos()).isEqualTo(Long.MAX_VALUE);
    }

    @Test
    void entriesStayInMemoryUntilTheyAreApplied() {
        var bench = Bench.primary();
        bench.tell(new Input.Propose(new byte[] {1}));
        bench.raft.evictApplied();
        assertThat(bench.state.log().evictedTo()).isEqualTo(index(1));
        bench.acknowledge(B, 2);
        assertThat(bench.applied).hasSize(2);
        bench.raft.evictApplied();
        assertThat(bench.state.log().evictedTo()).isEqualTo(index(2));
    }

    @Test
    void aPeerThatWasSentEvictedEntriesGetsTheResidentOnesWithoutDelay() {
        var bench = Bench.primary();
        bench.acknowledge(C, 1);
        for (int i = 0; i <= Bench.defaults().maxInFlight(); i++) {
            bench.tell(new Input.Propose(new byte[] {1}));
            bench.acknowledge(B, bench.status().lastIndex().value());
        }
        var unsent = bench.state.log().entry(bench.status().lastIndex());
        bench.raft.evictApplied();
        bench.tell(new Input.Propose(new byte[] {2}));
        bench.acknowledge(C, 2);
        bench.acknowledge(C, 3);
        assertThat(bench.effects).last().isInstanceOf(Effect.ReadLog.class);

        bench.tell(new Input.LogRead(C, List.of(unsent)));

        assertThat(bench.last(PeerMessage.Append.class, C).orElseThrow().entries())
                .extracting(Entry::index)
                .containsExactly(unsent.index().next());
    }

    @Test
    void aReplicaThatLearntTheGroupFromASnapshotIgnoresBootstrap() {
        var bench = Bench.joined(C);
        int events = bench.persisted.size();
        bench.tell(new Input.Bootstrap(Membership.ofVoters(A, B)));
        assertThat(bench.persisted).hasSize(events);
        assertThat(bench.state.membership()).isEqualTo(ABC);
    }

    // ---- a voter that has missed an election --------------------------------------------------------------------

    /** A's node is still reachable, but its replica was moved away, so nothing ever tells B that A has lost its role. */
    @Test
    void aVoterThatMissedAnElectionGrantsAPreVoteOfTheNewerTerm() {
        var bench = Bench.secondary(B);
        bench.pass(2_000);
        bench.hear(C, new PeerMessage.PreVote(term(1), index(9), term(1)));
        assertThat(bench.last(PeerMessage.PreVoteReply.class, C).orElseThrow().granted())
                .isFalse();
        bench.hear(C, new PeerMessage.PreVote(term(2), index(9), term(2)));
        assertThat(bench.last(PeerMessage.PreVoteReply.class, C).orElseThrow().granted())
                .isTrue();
    }

    /** The replica of C has moved to D, which A does not know, and the primary of term 2 is lost. */
    @Test
    void aPrimaryThatMissedAnElectionStepsDownForAVoterThatItDoesNotKnow() {
        var bench = Bench.primary();
        bench.pass(2_000);
        bench.hear(Bench.D, new PeerMessage.PreVote(term(2), index(9), term(2)));
        assertThat(bench.status().role()).isEqualTo(Status.Role.SECONDARY);
        assertThat(bench.last(PeerMessage.PreVoteReply.class, Bench.D)
                        .orElseThrow()
                        .granted())
                .isTrue();
        assertThat(bench.raft.wakeAtNanos()).isNotEqualTo(Long.MAX_VALUE);
    }

    @Test
    void aFailedCandidateThatHasLeftTheGroupDoesNotDeposeThePrimary() {
        for (var bench : List.of(Bench.primary(), Bench.secondary(B))) {
            bench.pass(2_000);
            bench.hear(Bench.D, new PeerMessage.PreVote(term(2), index(1), term(1)));
            assertThat(bench.raft.knownPrimary()).contains(A);
        }
    }

    @Test
    void aPreVoteOfANewerTermDoesNotEndALeasePromise() {
        var bench = Bench.secondary(B);
        bench.hear(C, new PeerMessage.PreVote(term(2), index(9), term(2)));
        bench.hear(C, new PeerMessage.RequestVote(term(3), index(9), term(2), false));
        assertThat(bench.last(PeerMessage.PreVoteReply.class, C).orElseThrow().granted())
                .isFalse();
        assertThat(bench.last(PeerMessage.VoteReply.class, C)).contains(new PeerMessage.VoteReply(term(1), false));
    }

    // ---- replicas without data ----------------------------------------------------------------------------------

    @Test
    void aBlankReplicaNeverVotesOrStandsForElection() {
        var bench = Bench.blank(B);
        bench.hear(A, new PeerMessage.PreVote(term(4), index(9), term(4)));
        bench.hear(A, new PeerMessage.RequestVote(term(5), index(9), term(4), false));
        assertThat(bench.last(PeerMessage.PreVoteReply.class, A))
                .contains(new PeerMessage.PreVoteReply(term(0), false, Term.ZERO, LogIndex.ZERO));
        assertThat(bench.last(PeerMessage.VoteReply.class, A)).contains(new PeerMessage.VoteReply(term(0), false));
        assertThat(bench.persisted).isEmpty();
        bench.tell(new Input.PeerUnreachable(A));
        assertThat(bench.raft.wakeAtNanos()).isEqualTo(Long.MAX_VALUE);
    }

    @Test
    void aBlankReplicaTakesASnapshotAndNotTheLogFromItsBeginning() {
        var bench = Bench.blank(C);
        bench.hear(A, append(3, 0, 0, 2));
        assertThat(bench.state.log().lastIndex()).isEqualTo(LogIndex.ZERO);
        assertThat(bench.last(PeerMessage.AppendReply.class, A))
                .contains(new PeerMessage.AppendReply(term(3), 0, false, LogIndex.ZERO));
        bench.hear(A, Bench.offer(term(3), 7));
        assertThat(bench.effects).last().isEqualTo(new Effect.FetchSnapshot(A));
        bench.tell(new Input.SnapshotReady(index(6), term(3), ABC));
        assertThat(bench.effects).last().isEqualTo(new Effect.DiscardSnapshot());
        bench.tell(new Input.SnapshotReady(index(8), term(3), Membership.NONE));
        assertThat(bench.effects).last().isEqualTo(new Effect.DiscardSnapshot());
        bench.tell(new Input.SnapshotReady(index(8), term(3), ABC));
        assertThat(bench.status().commitIndex()).isEqualTo(index(8));
        assertThat(bench.status().membership()).isEqualTo(ABC);
    }

    @Test
    void aBlankLearnerIsOfferedASnapshotUntilItHasOne() {
        var bench = Bench.primary();
        bench.tell(new Input.ChangeMembership(new Input.Change.AddLearner(D)));
        bench.acknowledge(B, 2);
        bench.hear(D, new PeerMessage.AppendReply(term(1), bench.now(), false, LogIndex.ZERO));
        assertThat(bench.last(PeerMessage.SnapshotOffer.class, D)).isPresent();
        bench.sent.clear();
        bench.hear(D, new PeerMessage.AppendReply(term(1), bench.now(), false, LogIndex.ZERO));
        bench.pass(800);
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.SnapshotOffer.class, D)).isPresent();
        assertThat(bench.last(PeerMessage.Append.class, D)).isEmpty();
        bench.acknowledge(D, 2);
        bench.tell(new Input.Propose(new byte[1]));
        assertThat(bench.last(PeerMessage.Append.class, D)).isPresent();
    }

    @Test
    void aNewPrimarysSnapshotOfferCoversAllEntriesThatMayBeCommitted() {
        var bench = Bench.secondary(A);
        bench.hear(B, append(2, 0, 0, 3));
        bench.pass(5000);
        bench.tell(new Input.PeerUnreachable(B));
        bench.tell(new Input.WakeUp());
        bench.hear(C, new PeerMessage.PreVoteReply(term(2), true, Term.ZERO, LogIndex.ZERO));
        bench.hear(C, new PeerMessage.VoteReply(term(3), true));
        assertThat(bench.status().role()).isEqualTo(Status.Role.PRIMARY);
        assertThat(bench.status().commitIndex()).isEqualTo(LogIndex.ZERO);
        bench.hear(C, new PeerMessage.AppendReply(term(3), bench.now(), false, LogIndex.ZERO));
        assertThat(bench.last(PeerMessage.SnapshotOffer.class, C).orElseThrow().index())
                .isEqualTo(index(4));
    }

    @Test
    void aReplicaThatMayHaveLostItsVotesIgnoresEarlierTerms() {
        var bench = Bench.blank(C);
        bench.tell(new Input.Join(term(5)));
        bench.hear(B, append(4, 0, 0, 1));
        assertThat(bench.last(PeerMessage.AppendReply.class, B).orElseThrow().term())
                .isEqualTo(term(5));
        bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE);
        assertThat(bench.state.term()).isEqualTo(term(5));

        var bootstrapped = Bench.secondary(B);
        bootstrapped.tell(new Input.Join(term(5)));
        assertThat(bootstrapped.state.term()).isEqualTo(term(1));
    }

    @Test
    void aVoterThatWasRemovedAndNotToldDoesNotDisruptTheGroup() {
        var removed = Bench.secondary(C);
        removed.tell(new Input.PeerUnreachable(A));
        removed.pass(5000);
        removed.tell(new Input.WakeUp());
        var query = removed.last(PeerMessage.PreVote.class, B).orElseThrow();

        var bench = Bench.secondary(B);
        bench.hear(C, query);
        assertThat(bench.last(PeerMessage.PreVoteReply.class, C).orElseThrow().granted())
                .isFalse();
        assertThat(bench.state.term()).isEqualTo(term(1));
        assertThat(bench.status().primary()).contains(A);
    }

    // ---- moves --------------------------------------------------------------------------------------------------

    @Test
    void aLearnerThatLacksAFullWindowMayBecomeAVoter() {
        var bench = Bench.primary();
        bench.tell(new Input.ChangeMembership(new Input.Change.AddLearner(D)));
        bench.acknowledge(B, 2);
        bench.acknowledge(D, 2);
        for (int i = 0; i < 64; i++) {
            bench.tell(new Input.Propose(new byte[1]));
        }
        bench.tell(new Input.ChangeMembership(new Input.Change.Promote(D)));
        assertThat(bench.status().membership().voters()).containsExactly(A, B, C, D);
        // Entries are committed without waiting for the new voter.
        bench.acknowledge(B, 67);
        bench.acknowledge(C, 67);
        assertThat(bench.status().commitIndex()).isEqualTo(index(67));
    }

    @Test
    void aLearnerThatLagsOrDoesNotKnowItsRoleIsNotPromoted() {
        var bench = Bench.primary();
        bench.tell(new Input.ChangeMembership(new Input.Change.AddLearner(D)));
        bench.acknowledge(B, 2);
        bench.acknowledge(D, 1);
        assertThat(declined(bench, new Input.ChangeMembership(new Input.Change.Promote(D))))
                .isEqualTo(Effect.Reason.NOT_CAUGHT_UP);
        bench.acknowledge(D, 2);
        for (int i = 0; i < 5; i++) {
            bench.tell(new Input.Propose(new byte[1 << 20]));
        }
        assertThat(declined(bench, new Input.ChangeMembership(new Input.Change.Promote(D))))
                .isEqualTo(Effect.Reason.NOT_CAUGHT_UP);
        bench.acknowledge(D, 7);
        bench.tell(new Input.ChangeMembership(new Input.Change.Promote(D)));
        assertThat(bench.status().membership().isVoter(D)).isTrue();
    }

    /** A split creates a group with the learners of its parent. */
    @Test
    void anInitialLearnerIsPromotedOnlyWhenItHasAnEntry() {
        var bench = Bench.blank(A);
        bench.tell(new Input.Bootstrap(ABC.withLearner(D)));
        bench.tell(new Input.WakeUp());
        bench.hear(B, new PeerMessage.PreVoteReply(Term.ZERO, true, Term.ZERO, LogIndex.ZERO));
        bench.hear(B, new PeerMessage.VoteReply(term(1), true));
        bench.acknowledge(B, 1);
        bench.tell(new Input.ChangeMembership(new Input.Change.Promote(D)));
        assertThat(bench.status().membership().isVoter(D)).isFalse();
        bench.acknowledge(D, 1);
        bench.tell(new Input.ChangeMembership(new Input.Change.Promote(D)));
        assertThat(bench.status().membership().isVoter(D)).isTrue();
    }

    @Test
    void lateRejectionsByAPeerThatLacksNothingDoNotStopItsReplication() {
        var bench = Bench.primary();
        bench.acknowledge(C, 1);
        bench.pass(bench.wakesIn());
        bench.tell(new Input.WakeUp());
        bench.acknowledge(B, 1);
        bench.acknowledge(C, 1);
        var late = new PeerMessage.AppendReply(term(1), 0, false, index(1));
        bench.hear(C, late);
        bench.hear(C, late);

        bench.tell(new Input.Propose(new byte[1]));
        bench.acknowledge(B, 2);
        bench.pass(1_000);
        bench.tell(new Input.WakeUp());

        assertThat(bench.last(PeerMessage.Append.class, C).orElseThrow().entries())
                .extracting(Entry::index)
                .containsExactly(index(2));
    }

    @Test
    void aTransferToALaggingVoterIsDeclined() {
        var bench = Bench.primary();
        for (int i = 0; i < 70; i++) {
            bench.tell(new Input.Propose(new byte[1]));
            bench.acknowledge(C, bench.state.log().lastIndex().value());
        }
        assertThat(declined(bench, new Input.TransferPrimary(Optional.of(B)))).isEqualTo(Effect.Reason.NOT_CAUGHT_UP);
        bench.tell(new Input.Propose(new byte[1]));
        assertThat(bench.effects).last().isNotInstanceOf(Effect.Declined.class);
    }

    @Test
    void aPrimaryTransferTakesOneRoundIfTheTargetIsCaughtUp() {
        var bench = Bench.primary();
        bench.tell(new Input.TransferPrimary(Optional.of(B)));
        assertThat(bench.last(PeerMessage.TransferNow.class, B)).isPresent();

        var target = Bench.secondary(B);
        target.hear(A, new PeerMessage.TransferNow(term(1)));
        var request = target.last(PeerMessage.RequestVote.class, C).orElseThrow();
        var other = Bench.secondary(C);
        other.hear(B, request);
        target.hear(C, other.last(PeerMessage.VoteReply.class, B).orElseThrow());
        assertThat(target.status().role()).isEqualTo(Status.Role.PRIMARY);
        // The new primary contacts the old one at once.
        assertThat(target.last(PeerMessage.Append.class, A)).isPresent();
    }

    @Test
    void aTargetThatHasComeBackMustShowThatItStillHasItsLog() {
        var bench = Bench.primary();
        bench.tell(new Input.PeerUnreachable(B));
        bench.tell(new Input.PeerReachable(B));
        assertThat(declined(bench, new Input.TransferPrimary(Optional.of(B)))).isEqualTo(Effect.Reason.NOT_CAUGHT_UP);
        assertThat(bench.status().transferring()).as("writes wait").isFalse();
        bench.acknowledge(B, bench.state.log().lastIndex().value());
        bench.tell(new Input.TransferPrimary(Optional.of(B)));
        assertThat(bench.last(PeerMessage.TransferNow.class, B)).isPresent();
    }

    @Test
    void aPrimaryTransferToALostNodeIsAbortedAtOnce() {
        var bench = Bench.primary();
        bench.tell(new Input.TransferPrimary(Optional.of(B)));
        bench.tell(new Input.PeerUnreachable(B));
        assertThat(bench.wakesIn()).isLessThanOrEqualTo(0);
        bench.tell(new Input.WakeUp());
        assertThat(bench.last(PeerMessage.PreVote.class, C)).isPresent();
    }

    // ---- forced recovery -- --------------------------------------------------------------------------------------

    @Test
    void aSurvivorIsRecoveredByForceAsTheWholeGroup() {
        var bench = Bench.secondary(C);
        bench.hear(A, append(1, 0, 0, 3));
        bench.tell(new Input.PeerUnreachable(A));
        bench.tell(new Input.PeerUnreachable(B));
        bench.pass(2_000);
        bench.tell(new Input.Recover(Term.ZERO));
        bench.tell(new Input.WakeUp());
        assertThat(bench.status().role()).isEqualTo(Status.Role.PRIMARY);
        assertThat(bench.status().membership()).isEqualTo(Membership.ofVoters(C));
        // These are the three entries that it had, the forced membership, and the first entry of its new term.
        assertThat(bench.status().commitIndex()).isEqualTo(index(5));
        bench.restart(index(5), bench.state.term(), Membership.ofVoters(C));
        assertThat(bench.status().membership()).isEqualTo(Membership.ofVoters(C));
    }

    @Test
    void aRecoveryCompletesIfTheSurvivorsLogHasRemovedTheOtherLiveVoter() {
        // Found by seed 6010727, when B could be a second survivor.
        var bench = Bench.primary();
        bench.tell(new Input.ChangeMembership(new Input.Change.Remove(B)));
        bench.tell(new Input.PeerUnreachable(C));
        bench.tell(new Input.Recover(Term.ZERO));
        bench.tell(new Input.WakeUp());
        assertThat(bench.raft.isServing()).isTrue();
        assertThat(bench.status().membership()).isEqualTo(Membership.ofVoters(A));
    }

    @Test
    void aVoterWhoseDiskWasRestoredToBeforeTheRecoveryHelpsToElectTheSurvivor() {
        var bench = Bench.blank(A);
        bench.tell(new Input.Bootstrap(Membership.ofVoters(A, B), Term.firstOfRecoveryEpoch(1)));
        var restored = Bench.blank(B);
        restored.tell(new Input.Bootstrap(Bench.ABC));
        bench.tell(new Input.WakeUp());
        Bench.talk(Map.of(A, bench, B, restored), 100);
        assertThat(bench.status().role()).isEqualTo(Status.Role.PRIMARY);
        assertThat(restored.state.term()).isEqualTo(bench.state.term());
    }

    @Test
    void aRecoveryContinuesIfALostNodeIsBackAndIsNotRepeated() {
        // The topology has dropped the other replicas, so their nodes will remove them.
        var bench = Bench.secondary(C);
        bench.tell(new Input.Recover(Term.ZERO));
        assertThat(bench.state.membership()).isEqualTo(Membership.ofVoters(C));
        var term = bench.state.term();
        assertThat(declined(bench, new Input.Recover(Term.ZERO))).isEqualTo(Effect.Reason.ALREADY_RECOVERED);
        assertThat(bench.state.term()).isEqualTo(term);
    }

    @Test
    void aReplicaWithoutDataDeclinesAForcedRecovery() {
        assertThat(declined(Bench.blank(C), new Input.Recover(Term.ZERO))).isEqualTo(Effect.Reason.NOT_A_MEMBER);
    }

    @Test
    void oldMembersThatReturnAfterAForcedRecoveryAreIgnored() {
        var bench = Bench.secondary(C);
        bench.tell(new Input.PeerUnreachable(A));
        bench.tell(new Input.PeerUnreachable(B));
        bench.pass(2_000);
        bench.tell(new Input.Recover(Term.ZERO));
        bench.tell(new Input.WakeUp());
        var before = bench.state.term();
        bench.sent.clear();
        bench.tell(new Input.PeerReachable(A));
        bench.hear(A, append(1_000, 0, 0, 9));
        bench.hear(A, new PeerMessage.RequestVote(term(2_000), index(99), term(1_999), true));
        bench.hear(A, new PeerMessage.AppendReply(term(3_000), 0, false, index(1)));
        assertThat(bench.state.term()).isEqualTo(before);
        assertThat(bench.status().role()).isEqualTo(Status.Role.PRIMARY);
        // No reply is sent: if the old members knew of the new recovery epoch, they could stand for election in it.
        assertThat(bench.sent).isEmpty();
    }

    @Test
    void aTransferringPrimaryTakesNoWritesAndReleasesItsLease() {
        var bench = Bench.primary();
        bench.tell(new Input.TransferPrimary(Optional.of(B)));
        assertThat(bench.last(PeerMessage.TransferNow.class, B)).isPresent();
        assertThat(bench.status().mayRead(bench.now())).isFalse();
        bench.tell(new Input.Propose(new byte[1]));
        assertThat(bench.effects)
                .last()
                .isInstanceOfSatisfying(
                        Effect.Declined.class,
                        declined -> assertThat(declined.reason()).isEqualTo(Effect.Reason.TRANSFERRING));
    }

    @Test
    void aPrimaryWithoutAMajorityRejectsWritesAtOnce() {
        var bench = Bench.primary();
        bench.tell(new Input.PeerUnreachable(B));
        bench.tell(new Input.PeerUnreachable(C));
        bench.tell(new Input.Propose(new byte[1]));
        assertThat(bench.effects)
                .last()
                .isInstanceOfSatisfying(
                        Effect.Declined.class,
                        declined -> assertThat(declined.reason()).isEqualTo(Effect.Reason.NO_QUORUM));
    }

    @Test
    void aStoreThatLostItsDataIsNotMistakenForAnOldStore() {
        var bench = Bench.primary();
        bench.tell(new Input.Propose(new byte[100]));
        bench.acknowledge(B, 2);
        bench.persisted.add(new BinlogEvent.CheckpointTaken(index(2), term(1), index(3)));
        assertThatThrownBy(() -> bench.restart(LogIndex.ZERO, Term.ZERO, Membership.NONE))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContaining("the store's data was lost");
    }

    private static Effect.Reason declined(Bench bench, Input input) {
        bench.tell(input);
        return ((Effect.Declined) bench.effects.get(bench.effects.size() - 1)).reason();
    }

    /** Reads that wait for a split renew the lease at every tick, and no later entry shows the peer its gap. */
    @Test
    void renewalsOfTheLeaseDoNotPostponeTheRetransmissionOfALostEntry() {
        var bench = Bench.primary();
        bench.tell(new Input.Propose(new byte[1]));
        bench.sent.clear();

        for (int tick = 0; tick < 10; tick++) {
            bench.pass(50);
            bench.tell(new Input.ConfirmLease());
            bench.acknowledge(B, 1);
            bench.tell(new Input.WakeUp());
        }

        assertThat(bench.sent)
                .anyMatch(out -> out.to().equals(B)
                        && out.message() instanceof PeerMessage.Append append
                        && !append.entries().isEmpty());
    }
}

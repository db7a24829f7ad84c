package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.RaftLog;
import io.aitta.raft.SafetyRules;
import io.aitta.raft.Term;
import java.util.Optional;

/** Deliberate bugs. The simulation must find each of them. */
enum PlantedBug {
    /** No mistake. */
    NONE,

    // ---- in the protocol's rules ----
    VOTE_TWICE_IN_A_TERM(new Rules0() {
        @Override
        protected boolean voteIsFree(Optional<NodeId> votedFor, NodeId candidate) {
            return true;
        }
    }),
    VOTE_FOR_A_SHORTER_LOG(new Rules0() {
        @Override
        protected boolean isUpToDate(Term lastTerm, LogIndex lastIndex, RaftLog own) {
            return true;
        }
    }),
    APPEND_WITHOUT_LOG_MATCHING(new Rules0() {
        @Override
        protected boolean agrees(RaftLog log, LogIndex previousIndex, Term previousTerm) {
            return true;
        }
    }),
    COMMIT_OLD_TERM_BY_COUNT(new Rules0() {
        @Override
        protected boolean mayCommitByCount(Term entryTerm, Term primaryTerm) {
            return true;
        }
    }),
    QUORUM_ONE_TOO_SMALL(new Rules0() {
        @Override
        protected int quorum(Membership membership) {
            return Math.max(1, membership.majority() - 1);
        }
    }),
    VOTE_DESPITE_PROMISE(new Rules0() {
        @Override
        protected boolean promiseBinds(long promiseUntilNanos, long nowNanos) {
            return false;
        }
    }),
    CHANGE_BEFORE_THE_LAST_IS_COMMITTED(new Rules0() {
        @Override
        protected boolean changeMayBegin(LogIndex lastChange, LogIndex termStart, LogIndex commit) {
            return true;
        }
    }),
    SERVE_BEFORE_OWN_TERM_IS_COMMITTED(new Rules0() {
        @Override
        protected boolean mayServe(LogIndex termStart, LogIndex commit, boolean transferred) {
            return !transferred;
        }
    }),
    SERVE_AFTER_TRANSFER(new Rules0() {
        @Override
        protected boolean mayServe(LogIndex termStart, LogIndex commit, boolean transferred) {
            return !termStart.isAfter(commit);
        }
    }),

    VOTE_WITHOUT_MEMBERSHIP(new Rules0() {
        @Override
        protected boolean mayVote(Membership own) {
            return true;
        }
    }),

    COUNT_ON_A_RESTORED_DISK(new Rules0() {
        @Override
        protected boolean isDiskRestored(Term ownTerm, RaftLog log, PeerMessage.Append append) {
            return false;
        }
    }),
    ELECT_WITHOUT_WHAT_IS_COMMITTED(new Rules0() {
        @Override
        protected boolean mayHold(Term lastTerm, LogIndex lastIndex, Term committedTerm, LogIndex committed) {
            return true;
        }
    }),
    PROMISE_BY_THE_OWN_SETTING(new Rules0() {
        @Override
        protected long promisedNanos(long leaseOfPrimary, long ownLease) {
            return ownLease;
        }
    }),

    ACKNOWLEDGE_BEFORE_PERSIST(new Rules0() {
        @Override
        protected boolean waitsForDisk(PeerMessage promise) {
            return !(promise instanceof PeerMessage.AppendReply);
        }
    }),
    VOTE_BEFORE_PERSIST(new Rules0() {
        @Override
        protected boolean waitsForDisk(PeerMessage promise) {
            return !(promise instanceof PeerMessage.VoteReply);
        }
    }),
    COMMIT_BEFORE_PERSIST(new Rules0() {
        @Override
        protected LogIndex lastCommittable(LogIndex durable, LogIndex last) {
            return last;
        }
    }),
    CONFIRM_IN_A_NEWER_TERM(new Rules0() {
        @Override
        protected boolean confirms(Term ofVoter, Term ofPrimary) {
            return !ofPrimary.isNewerThan(ofVoter);
        }
    }),
    CONFIRM_BY_AN_EARLIER_PROBE(new Rules0() {
        @Override
        protected boolean probeCounts(long probe, long lastProbeBeforeRead) {
            return true;
        }
    }),

    // ---- in the shell around the core ----
    FOUND_AGAIN_WITHOUT_DATA,
    FORGET_THE_VOTE_AT_RESTART,
    FORGET_THE_TERM_AT_RESTART,
    FORGET_THE_PROMISE_AT_RESTART,
    READ_WITHOUT_LEASE,
    /** A strong read skips the confirmation while the lease is valid. */
    READ_WITHOUT_CONFIRMATION,
    READ_BY_THE_TIME_OF_THE_LAST_INPUT,
    APPLY_BEFORE_COMMIT,
    APPLY_TWICE_AFTER_RESTART,
    /** A read for a peer that lags behind the checkpoint skips the first entry after the checkpoint. */
    GAP_AFTER_RETAINED_HISTORY,
    SNAPSHOT_WITHOUT_ITS_APPLY_STATE;

    /** Opens the constructor of {@link SafetyRules} to this package. */
    private static class Rules0 extends SafetyRules {}

    private final SafetyRules rules;

    PlantedBug() {
        this(SafetyRules.RAFT);
    }

    PlantedBug(SafetyRules rules) {
        this.rules = rules;
    }

    boolean isInShell() {
        return this != NONE && rules == SafetyRules.RAFT;
    }

    boolean isInConfirmation() {
        return this == CONFIRM_IN_A_NEWER_TERM
                || this == CONFIRM_BY_AN_EARLIER_PROBE
                || this == READ_WITHOUT_CONFIRMATION;
    }

    SafetyRules rules() {
        return rules;
    }
}

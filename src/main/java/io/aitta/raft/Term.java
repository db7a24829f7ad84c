package io.aitta.raft;

import io.aitta.common.RecoveryEpochs;

/**
 * The number of an election in a replica group. At most one primary is elected in a term. 0 is before the first
 * election.
 *
 * <p>Each forced recovery of a group starts a new recovery epoch, the next {@value RecoveryEpochs#TERMS} terms.
 * Replicas in a later recovery epoch ignore messages of earlier recovery epochs. So if a lost majority comes back, it
 * cannot bring the group back to its own terms.
 */
public record Term(long value) implements Comparable<Term> {
    public static final Term ZERO = new Term(0);

    public Term {
        if (value < 0) {
            throw new IllegalArgumentException("term " + value + " is negative");
        }
    }

    public static Term firstOfRecoveryEpoch(long recoveryEpoch) {
        return new Term(recoveryEpoch * RecoveryEpochs.TERMS);
    }

    public Term next() {
        return new Term(value + 1);
    }

    /**
     * The term with which a replica starts the next recovery epoch. The term's offset within that recovery epoch is the
     * offset of the last term in the replica's log. <p>Suppose that two replicas are recovered independently, and enter
     * the same recovery epoch. Their new terms are then ordered like the last terms of their logs. They get the same
     * new term only if their logs end in the same term, and two such logs of equal length are identical.
     */
    public Term inNextRecoveryEpoch(Term lastOfLog) {
        return new Term((recoveryEpoch() + 1) * RecoveryEpochs.TERMS + lastOfLog.value % RecoveryEpochs.TERMS);
    }

    public boolean isOfEarlierRecoveryEpochThan(Term other) {
        return recoveryEpoch() < other.recoveryEpoch();
    }

    /**
     * The recovery epoch of this term. It is at least the number of forced recoveries so far, and may be higher,
     * because a recovery may skip epochs.
     */
    public long recoveryEpoch() {
        return RecoveryEpochs.ofTerm(value);
    }

    public boolean isNewerThan(Term other) {
        return value > other.value;
    }

    @Override
    public int compareTo(Term other) {
        return Long.compare(value, other.value);
    }

    @Override
    public String toString() {
        return Long.toString(value);
    }
}

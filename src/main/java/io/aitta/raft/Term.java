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
     * The term with which a replica starts the next recovery epoch. Its offset in that recovery epoch is taken from the
     * last term of the replica's log. So if two replicas start the recovery epoch independently, their new terms are
     * ordered like the last terms of their logs. The new terms are equal only if the last terms are, in which case logs
     * of equal length are identical.
     */
    public Term inNextRecoveryEpoch(Term lastOfLog) {
        return new Term((recoveryEpoch() + 1) * RecoveryEpochs.TERMS + lastOfLog.value % RecoveryEpochs.TERMS);
    }

    public boolean isOfEarlierRecoveryEpochThan(Term other) {
        return recoveryEpoch() < other.recoveryEpoch();
    }

    /** At least the number of forced recoveries before this term. A recovery may skip epochs. */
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

package io.aitta.common;

/** How Raft terms are divided into recovery epochs. Each forced recovery of a group continues in a later one. */
public final class RecoveryEpochs {
    /** The number of terms in a recovery epoch, which is more than a group ever needs. */
    public static final long TERMS = 1_000_000_000;

    private RecoveryEpochs() {}

    public static long ofTerm(long term) {
        return term / TERMS;
    }
}

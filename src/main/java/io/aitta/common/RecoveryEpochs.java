package io.aitta.common;

/** How Raft terms and revisions are divided into recovery epochs. Each forced recovery continues in a later one. */
public final class RecoveryEpochs {
    /** The number of terms in a recovery epoch, which is more than a group ever needs. */
    public static final long TERMS = 1_000_000_000;

    private static final int REVISION_BITS = 44;

    private RecoveryEpochs() {}

    public static long ofTerm(long term) {
        return term / TERMS;
    }

    public static long ofRevision(long revision) {
        return revision >>> REVISION_BITS;
    }

    public static long firstRevisionOf(long recoveryEpoch) {
        return recoveryEpoch << REVISION_BITS;
    }
}

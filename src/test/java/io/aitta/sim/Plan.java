package io.aitta.sim;

import io.aitta.raft.RaftConfig;
import java.util.SplittableRandom;

/**
 * The random parameters of one simulation. Each fault is absent from many simulations and frequent in some, because
 * faults that are always present hide each other ("swarm testing", Groce et al. 2012). Half of the simulations have a
 * theme: they repeat situations that need several rare faults in a row. A chance is per tick of {@link Trouble}, unless
 * its field says otherwise.
 */
final class Plan {
    enum Theme {
        ANYTHING,
        /** New primaries usually crash before their first commit, or just after it (figure 8 of the Raft paper). */
        SHORT_REIGNS,
        /** Primaries are cut off or paused while they hold their lease, and clients continue to read from them. */
        COUPS,
        /** Voters crash just after they have voted, and vote requests arrive late and twice. */
        LOST_BALLOTS,
        /** Members are added and removed all the time. */
        MOVES,
        /** Most of the voters are lost for good at some time. */
        DISASTER,
        /** Disks are restored to an earlier state. */
        OLD_DISKS
    }

    static final long MS = 1_000_000;
    /**
     * Two clocks with this drift in opposite directions differ by a little less than {@code driftNanos} after a lease.
     */
    static final int MAX_DRIFT_PPM = 40_000;

    final Theme theme;
    /** When the faults end. */
    long troubleNanos;

    int voters;

    // Messages.
    double loss;
    double duplicate;
    double lateness;
    long maxLateNanos;
    long usualDelayNanos;

    // Writes to the binlog.
    long maxPersistNanos;
    double persistFailure;

    /** Chance to crash when a vote or a new term has just become durable. */
    double crashAfterBallot;
    /** Chance of a new primary to crash within {@link #churnNanos}. */
    double churn;

    long churnNanos;
    /** Chance of a primary to crash when it has just committed its first entries, before its next messages arrive. */
    double crashAtFirstCommit;

    double crash;
    double pause;
    double split;
    double coup;
    double move;
    double transfer;
    double flush;
    /** Chance that the group loses its majority for good, and is then recovered by force. Happens at most once. */
    double disaster;
    /** Chance to take a snapshot of a disk, and chance to restore some disks from their snapshots. */
    double putBack;
    /** Chance that a process runs with a shorter lease than others, as happens while the setting is being changed. */
    double shortLease;

    /** Chance at each tick of the failure detector that it wrongly suspects a node. */
    double suspicion;
    /** Chance at each tick of the failure detector that it notices a change. */
    double detection;

    int clients;
    int keys;
    /** Maximum pause between two operations: for clients that mostly write, and for clients that only read. */
    long writerPauseNanos;

    long readerPauseNanos;
    /** Maximum time between a strong read of the store and the check of the lease that follows it. */
    long maxReadNanos;

    // See RaftConfig.
    long leaseNanos;
    long staggerNanos;
    long electionRetryNanos;
    int maxAppendBytes;

    /** The number of entries before a checkpoint that a binlog retains if no peer needs more. */
    final int retainedEntries;

    private final RaftConfig config;

    Plan(SplittableRandom random) {
        this(random, random.nextBoolean() ? Theme.ANYTHING : Theme.values()[random.nextInt(1, Theme.values().length)]);
    }

    Plan(SplittableRandom random, Theme theme) {
        this.theme = theme;
        ordinary(random);
        switch (theme) {
            case ANYTHING -> anything(random);
            case SHORT_REIGNS -> shortReigns(random);
            case COUPS -> coups(random);
            case LOST_BALLOTS -> lostBallots(random);
            case MOVES -> moves(random);
            case DISASTER -> disaster(random);
            case OLD_DISKS -> oldDisks(random);
        }
        config = config(random);
        retainedEntries = random.nextBoolean() ? random.nextInt(0, 1000) / 50 : 1 << 20;
    }

    RaftConfig config() {
        return config;
    }

    /** The settings of a process that is started now. */
    RaftConfig configOf(SplittableRandom random) {
        boolean isShort = shortLease > 0 && random.nextDouble() < shortLease;
        return !isShort
                ? config
                : new RaftConfig(
                        config.leaseNanos() / 4,
                        config.driftNanos(),
                        config.staggerNanos(),
                        config.electionRetryNanos(),
                        config.retransmitNanos(),
                        config.commitNoticeNanos(),
                        config.transferNanos(),
                        config.maxAppendBytes(),
                        config.maxInFlight(),
                        config.maxUncommitted());
    }

    private void ordinary(SplittableRandom random) {
        troubleNanos = random.nextLong(1000, 2000) * MS;
        voters = random.nextInt(3) > 0 ? 3 : 5;
        maxLateNanos = random.nextLong(1, 500) * MS;
        usualDelayNanos = MS;
        maxPersistNanos = MS;
        flush = 0.1;
        detection = 1;
        clients = random.nextInt(2, 6);
        keys = random.nextInt(1, 4);
        writerPauseNanos = random.nextLong(1, 30) * MS;
        readerPauseNanos = random.nextLong(1, 30) * MS;
        maxReadNanos = random.nextLong(1, 10) * MS;
        leaseNanos = (random.nextBoolean() ? random.nextLong(40, 80) : random.nextLong(80, 400)) * MS;
        staggerNanos = random.nextLong(0, 15) * MS;
        electionRetryNanos = random.nextLong(20, 50) * MS;
        maxAppendBytes = random.nextBoolean() ? 1 : random.nextInt(1, 1000);
    }

    private void anything(SplittableRandom random) {
        voters = random.nextInt(1, 6);
        loss = sometimes(random, random.nextBoolean() ? 0.1 : 0.5);
        duplicate = sometimes(random, 0.3);
        lateness = sometimes(random, 0.3);
        usualDelayNanos = random.nextLong(MS / 2, random.nextInt(3) > 0 ? MS : 10 * MS);
        maxPersistNanos = random.nextLong(1, random.nextInt(4) == 0 ? 100 : 5) * MS;
        persistFailure = sometimes(random, 0.02);
        crashAfterBallot = sometimes(random, 0.2);
        churn = sometimes(random, 0.5);
        churnNanos = random.nextLong(1, 30) * MS;
        crash = sometimes(random, 0.15);
        pause = sometimes(random, 0.15);
        split = sometimes(random, 0.2);
        coup = sometimes(random, 0.05);
        move = sometimes(random, 0.4);
        transfer = sometimes(random, 0.2);
        flush = sometimes(random, 0.5);
        putBack = sometimes(random, 0.05);
        shortLease = sometimes(random, 0.5);
        suspicion = sometimes(random, random.nextBoolean() ? 0.02 : 0.3);
        detection = random.nextDouble(0.2, 1);
    }

    private void shortReigns(SplittableRandom random) {
        troubleNanos *= 6;
        voters = 3;
        loss = sometimes(random, 0.3);
        usualDelayNanos = random.nextLong(2, 10) * MS;
        churn = random.nextDouble(0.5, 0.8);
        churnNanos = usualDelayNanos;
        crashAtFirstCommit = random.nextDouble(0.6, 1);
        clients = 1;
        writerPauseNanos = 50 * MS;
        leaseNanos = random.nextLong(40, 50) * MS;
        maxAppendBytes = 1;
    }

    private void coups(SplittableRandom random) {
        troubleNanos *= 4;
        coup = 0.03;
        shortLease = sometimes(random, 0.5);
        clients = 3;
        keys = 1;
        voters = 3;
        writerPauseNanos = random.nextLong(10, 2000) * MS;
        readerPauseNanos = random.nextLong(1, 5) * MS;
        leaseNanos = random.nextLong(100, 300) * MS;
        electionRetryNanos = random.nextLong(5, 15) * MS;
    }

    private void lostBallots(SplittableRandom random) {
        troubleNanos *= 4;
        loss = sometimes(random, 0.2);
        duplicate = 0.8;
        lateness = sometimes(random, 0.3);
        maxLateNanos = random.nextLong(50, 200) * MS;
        crashAfterBallot = random.nextDouble(0.4, 0.8);
        churn = 0.5;
        churnNanos = 5 * MS;
        clients = 1;
        writerPauseNanos = 50 * MS;
        leaseNanos = random.nextLong(40, 50) * MS;
        staggerNanos = 0;
    }

    private void moves(SplittableRandom random) {
        troubleNanos *= 2;
        move = 0.3;
        crash = sometimes(random, 0.1);
        churn = sometimes(random, 0.5);
        churnNanos = random.nextLong(1, 50) * MS;
        split = sometimes(random, 0.1);
        detection = random.nextDouble(0.1, 1);
        clients = 2;
    }

    private void disaster(SplittableRandom random) {
        moves(random);
        move = sometimes(random, 0.2);
        pause = sometimes(random, 0.1);
        loss = sometimes(random, 0.2);
        disaster = 0.02;
    }

    private void oldDisks(SplittableRandom random) {
        troubleNanos *= 3;
        putBack = random.nextDouble(0.02, 0.2);
        crash = sometimes(random, 0.1);
        loss = sometimes(random, 0.2);
        transfer = sometimes(random, 0.1);
        move = sometimes(random, 0.1);
        clients = 3;
    }

    private static double sometimes(SplittableRandom random, double most) {
        return random.nextBoolean() ? 0 : random.nextDouble(most);
    }

    private RaftConfig config(SplittableRandom random) {
        return new RaftConfig(
                leaseNanos,
                leaseNanos / 10,
                staggerNanos,
                electionRetryNanos,
                random.nextLong(10, 40) * MS,
                random.nextLong(2, 8) * MS,
                random.nextLong(50, 150) * MS,
                maxAppendBytes,
                random.nextInt(1, 6),
                random.nextInt(1, 20));
    }

    @Override
    public String toString() {
        return theme + " for " + troubleNanos / MS + " ms: voters " + voters + ", loss " + loss + ", duplicate "
                + duplicate
                + ", lateness " + lateness + ", crash " + crash + ", churn " + churn + ", pause " + pause + ", split "
                + split + ", coup " + coup + ", move " + move + ", transfer " + transfer + ", suspicion " + suspicion
                + ", retained entries " + retainedEntries + "; " + config;
    }
}

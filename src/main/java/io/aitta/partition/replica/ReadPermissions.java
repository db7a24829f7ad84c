package io.aitta.partition.replica;

import io.aitta.common.Exceptions;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.raft.Status;
import io.aitta.storage.rocksdb.ReadBugs;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether one replica may serve a read.
 *
 * <p>Every read checks its condition, takes a snapshot of the store, and checks the condition again. The condition is data that is
 * fresh enough for the read level, or the role of a serving primary, with a valid lease if the level trusts that. A check of the lease
 * reads the {@link ReplicaStatus} once, and reads the clock only afterwards. {@link ReplicaProgress} has the rules for the writer.
 * Thread-safe.
 */
public final class ReadPermissions {
    /**
     * After corruption was found on this node, reads wait this long for another replica to become primary. A primary
     * transfer takes much less time.
     */
    static final long CORRUPT_GRACE_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final NodeId self;
    private final PartitionId id;
    private final ReplicaStore store;
    private final ReplicaProgress progress;
    private final Generation generation;
    private final NodeClock clock;
    private final Supplier<OptionalLong> corruptSinceNanos;
    private final ReadConfirmer confirmer;
    private final Supplier<ClusterFacts> cluster;
    private final StalenessTracker staleness = new StalenessTracker();

    /** @param corruptSinceNanos when corrupt data was found on this node; empty if none was found */
    ReadPermissions(
            NodeId self,
            PartitionId id,
            ReplicaStore store,
            ReplicaProgress progress,
            Generation generation,
            NodeClock clock,
            Supplier<OptionalLong> corruptSinceNanos,
            ReadConfirmer confirmer,
            Supplier<ClusterFacts> cluster) {
        this.self = self;
        this.id = id;
        this.store = store;
        this.progress = progress;
        this.generation = generation;
        this.clock = clock;
        this.corruptSinceNanos = corruptSinceNanos;
        this.confirmer = confirmer;
        this.cluster = cluster;
    }

    /** Stores evidence of how fresh this replica is: see {@link StalenessTracker}. */
    public void offerEvidence(long index, long sentNanos) {
        staleness.offer(index, sentNanos, progress.appliedIndex());
    }

    /**
     * Whether this replica's log has all entries that a read session has seen, so that the read only has to wait until
     * they are applied. False on the primary, and for other read levels.
     */
    public boolean isAboutToReach(ReadLevel level) {
        var now = progress.raft();
        return level instanceof ReadLevel.Session session
                && !leavesReadsToPeers()
                && now != null
                && now.role() != Status.Role.PRIMARY
                && now.primary().isPresent()
                && now.membership().contains(self)
                && now.lastIndex().value() >= session.index();
    }

    /**
     * The read level to enforce once a router has sent a read to this replica. The router has found no better replica,
     * so an eventual read without a staleness bound is served from whatever was applied, even if this replica is not a
     * member of its group.
     */
    ReadLevel asChosen(ReadLevel level) {
        return ReadLevel.EVENTUAL.equals(level) && hasApplied() ? new ReadLevel.Session(0) : level;
    }

    /**
     * Whether a read at this level must be confirmed first, if it has no {@link ReadGate.Result}. Once a majority has confirmed the
     * status of {@link #confirmable}, every later state of this replica is fresh enough for the read.
     */
    public boolean needsConfirmation(ReadLevel level) {
        return !isFreshEnough(level) && needsMajority(trustsLease(level), progress.raft());
    }

    /** @param primary null if the replica has no status yet */
    private static boolean needsMajority(boolean trustsLease, @Nullable Status primary) {
        return !trustsLease && (primary == null || !isOnlyVoter(primary));
    }

    /** The status of this replica if it is a primary that a majority may confirm; otherwise null. */
    public @Nullable Status confirmable() {
        var now = progress.open();
        return now != null && isConfirmable(now) ? now.raft() : null;
    }

    private boolean isConfirmable(ReplicaStatus.Open now) {
        return now.isServing() && (isOnlyVoter(now.raft()) || now.raft().quorumReachable() && confirmer.maySend(id));
    }

    private static boolean isOnlyVoter(Status primary) {
        return primary.membership().voters().size() == 1;
    }

    /** A bound on staleness is measured by the clock in any case. */
    private boolean trustsLease(ReadLevel level) {
        return ReadLevel.LEASE.equals(level)
                || level instanceof ReadLevel.Eventual
                || !cluster.get().confirmsReads();
    }

    /**
     * Reads if this replica may serve reads at this level. This is checked again after the read, because the machine may
     * have paused meanwhile. The data could then be older than allowed, or the lease could have expired. The caller must have
     * got the confirmation that {@link #needsConfirmation} asks for.
     *
     * @param reading reads the data; its argument tells whether the replica reads as the primary
     * @param otherwise receives the result if the second check fails, for example to close it
     */
    public <T> Optional<T> read(ReadLevel level, Function<Boolean, T> reading, Consumer<T> otherwise) {
        return readChecked(level, permission -> reading.apply(permission.isPrimary), otherwise);
    }

    <T> Optional<T> readChecked(ReadLevel level, Function<Permission, T> reading, Consumer<T> otherwise) {
        try {
            Optional<T> read = leavesReadsToPeers() ? Optional.empty() : readIfAllowed(level, reading, otherwise);
            // The seal is checked last: a replica may have applied it, and become the primary, since the read began.
            if (read.isPresent() && isSealedFor(level)) {
                otherwise.accept(read.get());
                return Optional.empty();
            }
            return read;
        } catch (StoreException failure) {
            // Check again: this very read may have detected corruption, and another replica should then serve it.
            if (leavesReadsToPeers()) {
                return Optional.empty();
            }
            throw failure;
        } catch (Invariant.Broken broken) {
            // A read changes nothing, so a restart of the replica would repair nothing.
            ReadBugs.log(id, broken);
            progress.noteFailure(broken);
            throw new StoreException(Exceptions.messageOf(broken), broken);
        }
    }

    /**
     * Whether a read must be rejected because the partition is sealed, so that the next generation of the table may be
     * in service and have newer data. This applies only to strong reads and to reads with a staleness bound. The other
     * levels promise no more than a position in this partition's log, which a sealed replica can still guarantee.
     */
    boolean isSealedFor(ReadLevel level) {
        return generation.sealLevelOf(store.applyState()) == SealLevel.SEAL_LEVEL_ALL
                && (level instanceof ReadLevel.Strong
                        || level instanceof ReadLevel.Eventual eventual && eventual.maxStalenessMillis() > 0);
    }

    /**
     * Whether this node has corrupt data, and another replica can serve reads now or soon. If no other replica can,
     * this replica serves what it can still read: checksums keep it from returning wrong values.
     */
    public boolean leavesReadsToPeers() {
        var since = corruptSinceNanos.get();
        if (since.isEmpty()) {
            return false;
        }
        var now = progress.raft();
        if (now == null) {
            return store.applyState().getMembership().getVotersList().stream()
                    .anyMatch(voter -> !voter.equals(self.value()));
        }
        boolean awaitsTransfer = now.membership().voters().size() > 1
                && now.quorumReachable()
                && clock.nanos() - since.getAsLong() < CORRUPT_GRACE_NANOS;
        return awaitsTransfer
                || now.primary().filter(primary -> !primary.equals(self)).isPresent();
    }

    private <T> Optional<T> readIfAllowed(ReadLevel level, Function<Permission, T> reading, Consumer<T> otherwise) {
        if (isFreshEnough(level)) {
            var read = new Permission(false, null, () -> isFreshEnough(level)).read(reading, otherwise);
            if (read.isPresent()) {
                return read;
            }
        }
        var before = progress.open();
        boolean trustsLease = trustsLease(level);
        if (before == null || !mayReadAsPrimary(before, trustsLease) || isAboutToApply(level, before.raft())) {
            return Optional.empty();
        }
        BooleanSupplier isStillPrimary = () -> {
            var after = progress.open();
            return after != null
                    && mayReadAsPrimary(after, trustsLease)
                    && after.raft().term().equals(before.raft().term());
        };
        var unconfirmed = needsMajority(trustsLease, before.raft()) ? before.raft() : null;
        return new Permission(true, unconfirmed, isStillPrimary).read(reading, otherwise);
    }

    private boolean mayReadAsPrimary(ReplicaStatus.Open now, boolean trustsLease) {
        return trustsLease ? now.isLeased(clock) : isConfirmable(now);
    }

    /**
     * The condition under which a read is served: the role of the primary, or data that is fresh enough. The condition must still
     * hold after the read has taken its snapshot of the store.
     */
    static final class Permission {
        final boolean isPrimary;
        /** See {@link ReadGate.Result#unconfirmed}. */
        final @Nullable Status unconfirmed;

        private final BooleanSupplier holds;
        /** The result of {@link #recheck}; null if that was not called. */
        private @Nullable Boolean hasHeld;

        Permission(boolean isPrimary, @Nullable Status unconfirmed, BooleanSupplier holds) {
            this.isPrimary = isPrimary;
            this.unconfirmed = unconfirmed;
            this.holds = holds;
        }

        /**
         * Checks the condition again. A read calls this as soon as it has its snapshot of the store, because the rest
         * of the read may outlast the lease.
         */
        void recheck() {
            hasHeld = holds.getAsBoolean();
        }

        <T> Optional<T> read(Function<Permission, T> reading, Consumer<T> otherwise) {
            T read = reading.apply(this);
            if (hasHeld == null ? holds.getAsBoolean() : hasHeld) {
                return Optional.of(read);
            }
            otherwise.accept(read);
            return Optional.empty();
        }
    }

    /**
     * Whether a read must wait because its read session has seen the index of a FAST write that is in this log, but not
     * applied yet. If that write was lost with an earlier primary, the log may end before its index, and the read does
     * not wait.
     */
    private boolean isAboutToApply(ReadLevel level, Status now) {
        return level instanceof ReadLevel.Session session
                && session.index() > progress.appliedIndex()
                && session.index() <= Math.max(now.lastIndex().value(), progress.applyingIndex());
    }

    /** Whether this replica has applied enough for a read level. It need not be primary. */
    private boolean isFreshEnough(ReadLevel level) {
        if (level instanceof ReadLevel.Session session) {
            return session.index() <= progress.appliedIndex() && hasApplied();
        }
        if (level instanceof ReadLevel.Live live) {
            return live.index() <= progress.appliedIndex() && hasApplied() && progress.getsNewEntries();
        }
        Invariant.checkKind(level, level instanceof ReadLevel.Eventual || level instanceof ReadLevel.Strong);
        return level instanceof ReadLevel.Eventual eventual
                && isMember()
                && hasApplied()
                && (eventual.maxStalenessMillis() == 0 || isWithin(eventual.maxStalenessMillis()));
    }

    /**
     * Whether the replica's data is at most this old. False if the machine may have paused in that time, because the age is then
     * unknown.
     */
    private boolean isWithin(long maxStalenessMillis) {
        long nanos = TimeUnit.MILLISECONDS.toNanos(maxStalenessMillis);
        long now = clock.nanos();
        return staleness.isWithin(nanos, progress.appliedIndex(), now) && !clock.hasJumpedSince(now - nanos);
    }

    /** Whether the replica has some state of its partition. Otherwise it may be about to receive a snapshot, or the rest of a load. */
    private boolean hasApplied() {
        return progress.appliedIndex() > 0 && !generation.isPartial(store.applyState());
    }

    /** Whether the replica belongs to its group. If not, it may lag far behind without knowing. */
    private boolean isMember() {
        var now = progress.raft();
        return now != null && now.membership().contains(self);
    }
}

package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.Turns;
import io.aitta.proto.record.v1.AppliedWrites;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.DeclinedPin;
import io.aitta.proto.record.v1.LockOutcome;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Locks;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.TurnWrites;
import io.aitta.proto.v1.TurnNumber;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * A partition's side of transactions across partitions, at its primary. The table's coordinator works in numbered turns. It
 * sends the partition a {@link LockRequest} that locks keys, evaluates its requests over their rows, commits the changes in its own
 * log, and sends them as a <em>write set</em> with the lock request of a later turn. The partition follows these rules:
 *
 * <ol>
 *   <li>A lock request whose turn is below the stored turn, the <em>fence</em>, has no effect.
 *   <li>A write set is applied only if it belongs to the turn whose locks the partition holds. Otherwise it was applied
 *       before.
 *   <li>A lock request of a new turn releases the old locks, in the same log entry as it applies the write set. Nothing else
 *       releases a lock.
 *   <li>No other operation touches a locked key ({@link LockedKeys}).
 * </ol>
 *
 * <p>Usually that entry also takes the new locks. But if requests have waited for the old locks, or a split is due, the
 * lock request <em>yields</em>: it takes no locks, and the coordinator sends it again. So a key that every turn locks cannot starve
 * the partition's own requests.
 *
 * <p>A forced recovery breaks rule 3: the partition may lose some or all of the locks that a turn relies on. The partition
 * then drops that turn's write set as a whole, like the other writes that it has lost.
 *
 * <p>The locks and the fence are part of the log ({@code Effects.locks}) and of the apply state, so they survive failovers
 * and are in snapshots. Not thread-safe.
 */
final class PartitionLocks {
    /**
     * How long the lock requests of one turn yield at most. It covers a round trip between continents. A recalled connection that
     * never returns, because its node has died, delays the coordinator once by this time.
     */
    static final long MAX_YIELD_MILLIS = 250;

    private final Deduplicator retries;
    private final WaiterService waiters;
    private final LockResponder responder;
    private final long recoveryEpoch;
    private final IntFunction<Optional<String>> pinRejection;
    private final LockWaits waits = new LockWaits();

    /** As of the newest entry. Invariant: the turn never decreases, and within a turn no lock is released. */
    private LockedKeys locked;

    /** See {@link Evaluator#yieldLocks}. */
    private boolean isGapWanted;

    private long monotonicMillis;

    /** The turn that has last yielded, and the monotonic time when it first did. */
    private @Nullable TurnNumber yieldingTurn;

    private long yieldingSinceMillis;

    PartitionLocks(Locks applied, Deduplicator retries, WaiterService waiters, EvaluatorSettings settings) {
        this.locked = new LockedKeys(applied);
        this.retries = retries;
        this.waiters = waiters;
        this.responder = new LockResponder(retries, settings.deferral());
        this.recoveryEpoch = settings.recoveryEpoch();
        this.pinRejection = settings.pinRejection();
    }

    LockedKeys locked() {
        return locked;
    }

    LockWaits waits() {
        return waits;
    }

    void advanceTo(long nowMillis) {
        monotonicMillis = nowMillis;
    }

    void wantGap(boolean isWanted) {
        isGapWanted = isWanted;
    }

    /** Evaluates a lock request. Evaluating it again, at any later time, does no harm. */
    Verdict evaluate(LockRequest request, EntryBuilder entry) {
        int order = Turns.ORDER.compare(request.getTurn(), fence());
        if (order < 0) {
            return entry.answer(outcome(LockOutcome.newBuilder().setStatus(LockOutcome.Status.FENCED), entry));
        }
        boolean appliesWrites = order > 0 && request.hasWrites() && hasKeptLocksOf(request.getWrites(), entry.slots());
        if (appliesWrites && !hasCapacityFor(request.getWrites(), entry)) {
            return Delayed.ENTRY_FULL;
        }
        if (appliesWrites) {
            apply(request.getWrites(), entry);
        } else if (!locked.isEmpty() && request.getTurn().getTerm() > fence().getTerm()) {
            // These locks may belong to a turn that has only read, whose write set is lost with its coordinator.
            entry.keys().clock().raiseTo(locked.message().getTimeMillis() + Turns.UNLOGGED_MILLIS, 0);
        }
        if (order > 0) {
            passLostVersions(request.getTurn(), entry);
            store(Locks.newBuilder().setTurn(request.getTurn()).build(), entry);
            waits.recall();
            // An element of the write set goes to the oldest waiter, before the next turn can take it.
            waiters.serve(entry);
        }
        var outcome = lock(request, entry);
        for (var pin : request.getPinsList()) {
            if (!Pins.opens(pin) || outcome.getStatus() == LockOutcome.Status.GRANTED) {
                Pins.log(pin, entry.effects(), pinRejection)
                        .ifPresent(why -> outcome.addDeclinedPins(
                                DeclinedPin.newBuilder().setName(pin.getName()).setMessage(why)));
            }
        }
        return entry.answerRegardless(outcome(outcome, entry));
    }

    /**
     * A coordinator that went through a forced recovery may have lost a write set whose versions a client has seen. So the
     * partition continues above all revisions of earlier recovery epochs, as if it had been recovered itself.
     */
    private static void passLostVersions(TurnNumber turn, EntryBuilder entry) {
        entry.raiseRevision(RecoveryEpochs.firstRevisionOf(RecoveryEpochs.ofTerm(turn.getTerm())));
    }

    private TurnNumber fence() {
        return locked.message().getTurn();
    }

    private Outcome outcome(LockOutcome.Builder outcome, EntryBuilder entry) {
        return Outcome.newBuilder()
                .setLock(outcome.setSlots(SlotRanges.encode(entry.slots())).setTurn(fence()))
                .build();
    }

    private void store(Locks next, EntryBuilder entry) {
        if (!next.equals(locked.message())) {
            locked = new LockedKeys(next);
            entry.effects().setLocks(next);
            entry.keys().respect(locked);
        }
    }

    // ---- write sets ---------------------------------------------------------------------------------------------

    /**
     * Whether the keys of a write set have been locked ever since its turn has read them. The changes are valid only for
     * those rows: applied to other rows, they would corrupt collections and lower versions.
     */
    private boolean hasKeptLocksOf(TurnWrites writes, SlotRange owned) {
        if (!locked.areHeldBy(writes.getTurn())) {
            return false;
        }
        if (writes.hasRecoveryEpoch() && locked.message().getRecoveryEpoch() > writes.getRecoveryEpoch()) {
            // A lock request that arrived after the forced recovery may have taken a lost lock again.
            return false;
        }
        boolean isCovered = writes.getChangesList().stream().allMatch(change -> isLocked(change, owned));
        Invariant.check(
                isCovered || recoveryEpoch > writes.getRecoveryEpoch(),
                "a write set changes a key that its turn has not locked in this partition");
        return isCovered;
    }

    private boolean isLocked(Change change, SlotRange owned) {
        return change.getKind() == Change.Kind.RANGE_DELETED
                ? locked.isAll()
                : change.hasFollowing() || owns(owned, change.getKey()) && locked.contains(change.getKey());
    }

    /** An entry has at most one write set, so that a backup can stop between any two turns. */
    private static boolean hasCapacityFor(TurnWrites writes, EntryBuilder entry) {
        return entry.fits(writes.getSerializedSize()) && !entry.effects().hasAppliedWrites();
    }

    private void apply(TurnWrites writes, EntryBuilder entry) {
        List<Change> changes = writes.getChangesList().stream()
                .map(change -> ownPartOf(change, entry.slots()))
                .toList();
        if (!changes.isEmpty()) {
            entry.effects()
                    .setAppliedWrites(AppliedWrites.newBuilder()
                            .setTurn(writes.getTurn())
                            .setTimestampMillis(writes.getTimestampMillis())
                            .setPartitions(writes.getPartitions())
                            .setFirstChange(entry.changes().size())
                            .setChanges(changes.size()));
        }
        entry.keys().begin(Integer.MAX_VALUE);
        TurnAdoption.adopt(entry.keys(), writes, changes);
        entry.commit();
        for (var applied : writes.getSessionsList()) {
            entry.countSessionOverhead(applied.getSerializedSize());
            retries.rememberCommitted(applied, entry.timestampMillis());
        }
    }

    private static Change ownPartOf(Change change, SlotRange owned) {
        return change.getKind() == Change.Kind.RANGE_DELETED ? RangeDeletion.restrict(change, owned) : change;
    }

    // ---- locking ------------------------------------------------------------------------------------------------

    /** Takes all locks of a lock request of the current turn, or none. */
    private LockOutcome.Builder lock(LockRequest request, EntryBuilder entry) {
        var owned = entry.slots();
        if (request.hasAll() && !request.getAll().equals(SlotRanges.encode(owned))
                || !request.getKeysList().stream().allMatch(key -> owns(owned, key))) {
            return LockOutcome.newBuilder().setStatus(LockOutcome.Status.MOVED);
        }
        var next = withLocksOf(request, entry.keys().revision(), entry.keys().clockMillis());
        // A lock request that adds to the locks of its turn never yields: whoever waits would meet the earlier locks
        // again.
        if (locked.isEmpty() && LockedKeys.holdsAny(next)) {
            if (mustYield(next)) {
                return LockOutcome.newBuilder().setStatus(LockOutcome.Status.YIELDED);
            }
            waits.forgetRecalled();
        }
        store(next, entry);
        entry.keys().respect(LockedKeys.NONE);
        var granted = responder.grant(request, entry);
        entry.keys().respect(locked);
        return granted.setLockedSinceMillis(next.getTimeMillis());
    }

    private static boolean owns(SlotRange owned, ByteString key) {
        int bucket = KeyHash.bucketOf(key.toByteArray());
        return bucket >= owned.firstBucket() && bucket <= owned.lastBucket();
    }

    private Locks withLocksOf(LockRequest request, long revision, long nowMillis) {
        if (locked.isAll()
                || !request.hasAll() && request.getKeysList().stream().allMatch(locked::contains)) {
            return locked.message();
        }
        var next = Locks.newBuilder()
                .setTurn(request.getTurn())
                .setRecoveryEpoch(RecoveryEpochs.ofRevision(revision))
                .setRevision(locked.isEmpty() ? revision : locked.message().getRevision())
                .setTimeMillis(locked.isEmpty() ? nowMillis : locked.message().getTimeMillis());
        if (request.hasAll()) {
            return next.setAll(true).build();
        }
        var keys = new LinkedHashSet<>(locked.message().getKeysList());
        // Copies: a key is a view of the whole lock request, which may have a large write set.
        request.getKeysList().forEach(key -> keys.add(ByteString.copyFrom(key.asReadOnlyByteBuffer())));
        return next.addAllKeys(keys).build();
    }

    private boolean mustYield(Locks wanted) {
        if (!isGapWanted && !waits.hasRecalled() && !waiters.isAboutToPop(wanted)) {
            return false;
        }
        if (!wanted.getTurn().equals(yieldingTurn)) {
            yieldingTurn = wanted.getTurn();
            yieldingSinceMillis = monotonicMillis;
        }
        return monotonicMillis - yieldingSinceMillis < MAX_YIELD_MILLIS;
    }
}

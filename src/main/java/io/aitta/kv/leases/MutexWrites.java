package io.aitta.kv.leases;

import com.google.protobuf.ByteString;
import io.aitta.kv.leases.LeaseTimer.Kind;
import io.aitta.kv.leases.MutexRow.Waiter;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.StoredClaim;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Runs a {@link MutexOperation}. Only the {@link MutexRow} decides who holds a mutex, and only a release or the holder's timer frees it.
 * The mutex's own key repeats the holder's claim. Whoever deletes or overwrites that key ends the holder's renewals, and frees nothing.
 *
 * <p>A release makes the first waiter the holder in the same write. That waiter's node may have died, so it gets only a short time, an
 * <em>offer</em>, until its node fetches the grant by a renewal.
 */
public final class MutexWrites {
    static final int MAX_WAITERS = 20_000;

    /** The most silent waiters that one release passes over. The next one gets an offer, which runs out. */
    private static final int MAX_SKIPPED = 200;

    private final KeySpace keys;
    private final LeaseTimers timers;
    private final Consumer<Runnable> onCommit;
    private final MutexOperation operation;
    private final Claim claim;
    private final MutexRow mutex;

    /** @param onCommit as for {@link LeaseWrites} */
    public MutexWrites(KeySpace keys, LeaseTimers timers, Consumer<Runnable> onCommit, MutexOperation operation) {
        this.keys = keys;
        this.timers = timers;
        this.onCommit = onCommit;
        this.operation = operation;
        claim = operation.getClaim().getInfo().getClaim();
        mutex = new MutexRow(keys, operation.getKey());
    }

    /** The keys that an operation declares. */
    public static List<ByteString> keysOf(MutexOperation operation) {
        return List.of(operation.getKey(), LeaseKeys.ofMutex(operation.getKey()));
    }

    public Tenure run() throws Rejected {
        return switch (operation.getStep()) {
            case ACQUIRE -> acquire(true);
            case TRY_ACQUIRE -> acquire(false);
            case RENEW -> renew();
            case RELEASE -> releaseIf(stored -> stored.getInfo().getClaim().equals(claim));
            case WITHDRAW ->
                releaseIf(stored -> stored.getCall() == operation.getClaim().getCall());
            case RELEASE_IF_OVER -> releaseIfOver();
            case EVICT -> evict();
            case ADOPT -> adopt();
            case STEP_UNSPECIFIED, UNRECOGNIZED ->
                throw new Rejected(ErrorReason.MALFORMED_OPERATION, "the step is unknown");
        };
    }

    // ---- taking ----------------------------------------------------------------------------------------------------

    private Tenure acquire(boolean waits) throws Rejected {
        if (!timers.rules().isRunning()) {
            throw new Rejected(
                    ErrorReason.OVERLOADED,
                    "the primary does not know yet that it serves this table's locks; try again");
        } else if (holdsOtherData()) {
            throw new Rejected(ErrorReason.WRONG_TYPE, ClaimText.NOT_A_LOCK);
        } else if (!timers.rules().mayHold(mutex.name, claim.getId()) || hasExpiringClaim()) {
            return LeaseTimers.tenure(State.WAITING);
        } else if (!mutex.state.hasHolder()) {
            timers.admit(ErrorReason.QUOTA_EXCEEDED);
            return grant(operation.getClaim());
        } else if (mutex.holder().getId().equals(claim.getId())) {
            requireSame(mutex.holder());
            if (mutex.state.getIsEvicted()) {
                return LeaseTimers.tenure(State.WAITING);
            }
            // The earlier call may have delivered its grant, so this one must not withdraw it.
            return grant(operation.getClaim().toBuilder().clearCall().build());
        } else if (waits) {
            join();
        }
        return LeaseTimers.tenure(State.WAITING);
    }

    private boolean holdsOtherData() {
        return keys.get(mutex.name)
                .filter(value -> value.getFields() > 0
                        || ClaimText.parse(value.getValue()).isEmpty())
                .isPresent();
    }

    /** A claim that was stored before cluster version 7 has no row, and holds the mutex until its key expires. */
    private boolean hasExpiringClaim() {
        return !mutex.state.hasHolder()
                && keys.get(mutex.name)
                        .filter(value -> value.getExpiresAtMillis() != 0)
                        .isPresent();
    }

    private void requireSame(Claim stored) throws Rejected {
        if (!stored.equals(claim)) {
            throw new Rejected(ErrorReason.BAD_CLAIM, "another claim on this lock has the same id; use a random UUID");
        }
    }

    private Tenure grant(StoredClaim holder) {
        keys.put(mutex.name, ClaimText.of(claim), 0);
        hold(holder);
        return Tenure.newBuilder().setState(State.HELD).setToken(keys.version()).build();
    }

    private void hold(StoredClaim holder) {
        setHolder(holder);
        long version = keys.version();
        onCommit.accept(() ->
                timers.start(mutex.timerOf(claim), Kind.HOLDER, LeaseTimers.nanosOf(claim.getLeaseMillis()), version));
    }

    private void setHolder(StoredClaim holder) {
        mutex.state
                .setHolder(sinceNow(holder))
                .setToken(keys.version())
                .clearAge()
                .clearIsEvicted();
        mutex.save();
    }

    private StoredClaim sinceNow(StoredClaim stored) {
        return stored.toBuilder()
                .setInfo(stored.getInfo().toBuilder().setSinceMillis(keys.clockMillis()))
                .build();
    }

    /** A claim that has a place keeps it, and belongs to this call from now on. */
    private void join() throws Rejected {
        Waiter earlier = mutex.waiter(claim.getId()).orElse(null);
        if (earlier != null) {
            requireSame(earlier.claim().getInfo().getClaim());
            long call = operation.getClaim().getCall();
            mutex.replace(new Waiter(
                    earlier.number(), earlier.claim().toBuilder().setCall(call).build()));
        } else if (mutex.waiters() >= MAX_WAITERS) {
            throw new Rejected(ErrorReason.QUOTA_EXCEEDED, MAX_WAITERS + " claims wait for this lock; try again later");
        } else {
            timers.admit(ErrorReason.QUOTA_EXCEEDED);
            mutex.enqueue(sinceNow(operation.getClaim()));
        }
        mutex.save();
        onCommit.accept(() -> timers.start(mutex.timerOf(claim), Kind.PLACE, LeaseTimers.PLACE_NANOS, 0));
    }

    private Tenure adopt() {
        if (!mutex.state.hasHolder()) {
            hold(operation.getClaim());
        }
        return LeaseTimers.tenure(mutex.isHeldBy(claim) ? State.HELD : State.GONE);
    }

    private Tenure renew() {
        if (!timers.rules().isRunning()) {
            return LeaseTimers.tenure(State.UNKNOWN);
        } else if (!mutex.isHeldBy(claim)
                || !mutex.showsHolder()
                || !timers.rules().mayHold(mutex.name, claim.getId())) {
            return LeaseTimers.tenure(State.GONE);
        }
        var name = mutex.timerOf(claim);
        Tenure tenure = timers.renewByWrite(name, 0);
        if (tenure.getState() == State.HELD) {
            if (timers.isValid(mutex.state.getAge())) {
                mutex.state.clearAge();
                mutex.save();
            }
            long revision = keys.hasWritten() ? keys.version() : keys.revision();
            onCommit.accept(() -> timers.markAgeless(name, revision));
        }
        return tenure.toBuilder()
                .setToken(Math.max(mutex.state.getToken(), timers.firstRevision))
                .build();
    }

    // ---- freeing ---------------------------------------------------------------------------------------------------

    private Tenure releaseIfOver() {
        var name = mutex.timerOf(claim);
        if (timers.isOver(name) || keys.isTrial()) {
            onCommit.accept(() -> timers.stop(name));
            return releaseIf(stored -> true);
        }
        timers.takeAge(name, keys.version()).ifPresent(age -> {
            mutex.state.setAge(age);
            mutex.save();
        });
        return LeaseTimers.tenure(State.UNKNOWN);
    }

    /** Removes the holder or the waiter that has the claim's id, if it is the one that the operation means. */
    private Tenure releaseIf(Predicate<StoredClaim> isMeant) {
        if (mutex.holder().getId().equals(claim.getId())) {
            if (isMeant.test(mutex.state.getHolder())) {
                stopTimerOf(claim);
                handOver();
            }
        } else {
            mutex.waiter(claim.getId())
                    .filter(waiter -> isMeant.test(waiter.claim()))
                    .ifPresent(waiter -> {
                        stopTimerOf(claim);
                        mutex.remove(waiter);
                        mutex.save();
                    });
        }
        return LeaseTimers.tenure(State.GONE);
    }

    private void stopTimerOf(Claim ended) {
        onCommit.accept(() -> timers.stop(mutex.timerOf(ended)));
    }

    private void handOver() {
        var skipped = new ArrayList<Waiter>();
        var next = new ArrayList<Waiter>(1);
        mutex.visitWaiters(0, (number, waiter) -> {
            boolean isSkipped = skipped.size() < MAX_SKIPPED
                    && timers.isSilent(mutex.timerOf(waiter.getInfo().getClaim()));
            (isSkipped ? skipped : next).add(new Waiter(number, waiter));
            return isSkipped;
        });
        skipped.forEach(waiter -> stopTimerOf(waiter.claim().getInfo().getClaim()));
        if (next.isEmpty()) {
            if (mutex.showsHolder()) {
                keys.delete(mutex.name);
            }
            mutex.delete();
        } else {
            skipped.forEach(mutex::remove);
            offer(next.getFirst());
        }
    }

    private void offer(Waiter waiter) {
        Claim next = waiter.claim().getInfo().getClaim();
        if (!holdsOtherData()) {
            keys.put(mutex.name, ClaimText.of(next), 0);
        }
        mutex.remove(waiter);
        mutex.state.setFirstNumber(waiter.number() + 1);
        setHolder(waiter.claim());
        onCommit.accept(() -> timers.offer(mutex.timerOf(next), LeaseTimers.nanosOf(next.getLeaseMillis())));
    }

    private Tenure evict() {
        if (!mutex.state.hasHolder()
                || !claim.getId().isEmpty()
                        && !claim.getId().equals(mutex.holder().getId())) {
            return LeaseTimers.tenure(State.GONE);
        }
        if (mutex.showsHolder()) {
            keys.delete(mutex.name);
        }
        mutex.state.setIsEvicted(true);
        mutex.save();
        // Until this write is applied, a renewal can still succeed.
        return Tenure.newBuilder()
                .setState(State.HELD)
                .setMillis((int) mutex.holder().getLeaseMillis())
                .build();
    }
}

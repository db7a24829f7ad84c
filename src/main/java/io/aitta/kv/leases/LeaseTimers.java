package io.aitta.kv.leases;

import com.google.protobuf.ByteString;
import io.aitta.common.HeapPool;
import io.aitta.common.KeyHash;
import io.aitta.common.RecoveryEpochs;
import io.aitta.kv.leases.LeaseTimer.Kind;
import io.aitta.kv.rows.LeaseIds;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.Holders;
import io.aitta.proto.record.v1.LoggedAge;
import io.aitta.proto.record.v1.StoredLease;
import io.aitta.proto.record.v1.Tenure;
import io.aitta.proto.record.v1.Tenure.State;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/**
 * The deadlines of a partition's leases and claims, at its primary. They follow the rows as of the newest log entry, and live as long as
 * the primary's evaluator. The promise is that nothing runs out within its duration after a successful renewal was sent:
 *
 * <ul>
 *   <li>A renewal only notes the time here. It succeeds once a majority has confirmed the primary, as for a strong read. So any successor
 *       takes over after the renewal was sent, and starts the duration again.
 *   <li>A timer that has run out is {@linkplain LeaseTimer#isOver over} under the same lock that renewals take, before its end is proposed.
 *       The operation that ends it asks the timers again, so it does nothing at another primary.
 *   <li>Failovers would keep a dead holder alive for ever, so the age of a silent one is logged at growing intervals, and a successor
 *       continues from there. A renewal must then remove that age from the row, and only that renewal is a write.
 * </ul>
 *
 * <p>Thread-safe. It reads the clock under its lock, so renewals and {@link #due} agree on their order.
 */
public final class LeaseTimers {
    /** A waiter whose node has not renewed its place for this long is passed over, and an offer is withdrawn. */
    static final long SILENCE_NANOS = 3_000_000_000L;

    /** A silent place is kept for this long, unless its turn comes, so that its client can repeat the call on another node. */
    static final long PLACE_NANOS = 60_000_000_000L;

    /** After this time, a timer that {@link #due} has returned is returned again, unless its row has changed. */
    private static final long RETRY_NANOS = 2_000_000_000L;

    /** Late renewals count for one to two of these periods. */
    private static final long LATE_PERIOD_NANOS = 2_000_000_000L;

    /** Fewer late renewals than this, or than one in twenty timers, are the holders' own problem. */
    private static final int MIN_LATE = 100;

    /** @param claim the id of a claim on the mutex with this row; empty for a lease */
    public record Name(ByteString row, String claim) {
        public static Name ofLease(String id) {
            return new Name(LeaseKeys.of(id), "");
        }

        public boolean isLease() {
            return claim.isEmpty();
        }
    }

    /** @param isLost whether a holder has just been found to have run out of time */
    public record Due(Name name, boolean isLost) {}

    public record Counts(long leases, long locks, long waiters) {}

    private final LongSupplier clock;
    private final long createdNanos;
    private final HeapPool.Charge memory;
    private final Map<Name, LeaseTimer> timers = new HashMap<>();
    private final TreeSet<LeaseTimer> queue = new TreeSet<>((one, other) -> one.checkNanos != other.checkNanos
            ? Long.signum(one.checkNanos - other.checkNanos)
            : Long.compare(one.sequence, other.sequence));
    private final int[] countByKind = new int[Kind.values().length];

    /** No token is below this, so that one which a restore has brought back is above those that were issued since its backup. */
    final long firstRevision;

    /** See {@link #isValid}. */
    private long voidAgesRevision;

    private volatile LeaseRules rules = LeaseRules.RUNNING;
    private long sequence;
    private boolean isClosed;

    /** What the last call of {@link #due} has found. */
    private boolean wasRunning = true;

    private long latePeriod;
    private int late;
    private int lateBefore;

    /** @param clock monotonic, in nanoseconds */
    public LeaseTimers(LongSupplier clock, HeapPool memory, long recoveryEpoch) {
        this.clock = clock;
        createdNanos = clock.getAsLong();
        this.memory = memory.newCharge();
        firstRevision = RecoveryEpochs.firstRevisionOf(recoveryEpoch);
        voidAgesRevision = firstRevision;
    }

    /** Call this before the timers are used. */
    public synchronized void obey(LeaseRules current) {
        rules = current;
        wasRunning = current.isRunning();
    }

    LeaseRules rules() {
        return rules;
    }

    // ---- following the rows --------------------------------------------------------------------------------------

    /** @param revision that of the write which has removed any age */
    synchronized LeaseTimer start(Name name, Kind kind, long durationNanos, long revision) {
        var timer = new LeaseTimer(name, kind, durationNanos);
        timer.agelessRevision = revision;
        timer.restart(clock.getAsLong());
        add(timer);
        return timer;
    }

    synchronized void startLease(String id, StoredLease terms) {
        var timer = start(Name.ofLease(id), Kind.LEASE, nanosOf(terms.getLeaseMillis()), 0);
        timer.user = userOf(terms);
        timer.isFresh = true;
    }

    synchronized void offer(Name name, long claimNanos) {
        start(name, Kind.OFFER, Math.min(SILENCE_NANOS, claimNanos), 0).claimNanos = claimNanos;
    }

    static long userOf(StoredLease terms) {
        return terms.hasOwner() ? LeaseTimer.hashOf(terms.getOwner().getUser()) : 0;
    }

    static long nanosOf(long millis) {
        return millis * 1_000_000;
    }

    /**
     * Whether a successor continues from a logged age. It does not after a forced recovery, which may have lost the renewal that removed the
     * age, nor after a seal, which rejects such a write.
     */
    synchronized boolean isValid(LoggedAge age) {
        return age.getVersion() > voidAgesRevision;
    }

    /** @param revision see {@code Seal.void_ages_revision}, by which every successor learns of this */
    public synchronized void voidAgesUpTo(long revision) {
        voidAgesRevision = Math.max(voidAgesRevision, revision);
    }

    /** Adds the timer of a stored row, unless it has one. */
    synchronized void inherit(LeaseTimer timer, long rowVersion, LoggedAge age) {
        if (!timers.containsKey(timer.name)) {
            timer.isLoaded = rowVersion <= firstRevision;
            if (isValid(age)) {
                timer.inheritedNanos = nanosOf(age.getMillis());
                timer.agelessRevision = Long.MAX_VALUE;
            }
            timer.inherit(clock.getAsLong());
            add(timer);
        }
    }

    private void add(LeaseTimer timer) {
        stop(timer.name);
        timers.put(timer.name, timer);
        countByKind[timer.kind.ordinal()]++;
        memory.set(memory.bytes() + timer.bytes());
        timer.sequence = sequence++;
        timer.checkNanos = timer.dueNanos();
        queue.add(timer);
    }

    public synchronized void stop(Name name) {
        var timer = timers.remove(name);
        if (timer != null) {
            queue.remove(timer);
            countByKind[timer.kind.ordinal()]--;
            memory.set(memory.bytes() - timer.bytes());
        }
    }

    private void checkAt(LeaseTimer timer, long nanos) {
        queue.remove(timer);
        timer.checkNanos = nanos;
        queue.add(timer);
    }

    /** The row says that the lease or the claim has ended. Unless that row is deleted soon, {@link #due} returns it. */
    public synchronized void markClosed(Name name) {
        var timer = timers.get(name);
        if (timer != null) {
            timer.isOver = true;
            checkAt(timer, clock.getAsLong() + RETRY_NANOS);
        }
    }

    /** From now on, nothing can be renewed here. */
    public synchronized void close() {
        isClosed = true;
        timers.clear();
        queue.clear();
        Arrays.fill(countByKind, 0);
        memory.set(0);
    }

    // ---- renewals ------------------------------------------------------------------------------------------------

    /**
     * Renews a lease, or a claim that holds its mutex.
     *
     * @param user see {@link LeaseTimer#user}
     * @param revision up to which the rows are committed, or will be when the renewal succeeds
     */
    synchronized Tenure renew(Name name, long user, long revision) {
        var timer = timers.get(name);
        if (isClosed) {
            return tenure(State.UNKNOWN);
        } else if (timer == null || timer.isOver || timer.kind == Kind.PLACE) {
            return tenure(State.GONE);
        } else if (timer.user != 0 && timer.user != user) {
            return tenure(State.FOREIGN);
        } else if (timer.kind == Kind.OFFER) {
            timer = start(name, Kind.HOLDER, timer.claimNanos, timer.agelessRevision);
        }
        long now = clock.getAsLong();
        noteLateness(timer, now);
        timer.restart(now);
        timer.isFresh = false;
        return Tenure.newBuilder()
                .setState(revision < timer.agelessRevision ? State.NEEDS_WRITE : State.HELD)
                .setMillis((int) (timer.durationNanos / 1_000_000))
                .build();
    }

    /** Like {@link #renew}, by an operation that removes the age from the row. */
    Tenure renewByWrite(Name name, long user) {
        return renew(name, user, Long.MAX_VALUE);
    }

    synchronized void markAgeless(Name name, long revision) {
        var timer = timers.get(name);
        if (timer != null) {
            timer.agelessRevision = revision;
        }
    }

    /** Renews a place in a queue. If the claim has just been offered the mutex, the next read will show that. */
    synchronized void renewPlace(Name name) {
        var timer = timers.get(name);
        if (timer == null && !isClosed) {
            // Either an earlier primary has given the place, or its removal is on the way. Then this timer soon runs
            // out.
            start(name, Kind.PLACE, 2 * SILENCE_NANOS, 0);
        } else if (timer != null && !timer.isOver && !timer.isHeld()) {
            timer.restart(clock.getAsLong());
        }
    }

    static Tenure tenure(State state) {
        return Tenure.newBuilder().setState(state).build();
    }

    // ---- running out ---------------------------------------------------------------------------------------------

    /** The timers that are over, or whose age should be logged. The caller sends an operation for each, which asks again. */
    public synchronized List<Due> due(int limit) {
        long now = clock.getAsLong();
        boolean isRunning = rules.isRunning();
        if (isRunning && !wasRunning) {
            timers.values().forEach(timer -> timer.inherit(now));
        }
        wasRunning = isRunning;
        var due = new ArrayList<Due>(0);
        while (isRunning && due.size() < limit && !queue.isEmpty() && queue.first().checkNanos - now <= 0) {
            var timer = queue.first();
            boolean hasRunOut = !timer.isOver && timer.endNanos() - now <= 0;
            timer.isOver |= hasRunOut;
            if (timer.isOver || timer.dueNanos() - now <= 0) {
                due.add(new Due(timer.name, hasRunOut && timer.isHeld()));
                checkAt(timer, now + (timer.isOver ? RETRY_NANOS : Math.min(RETRY_NANOS, timer.endNanos() - now)));
            } else {
                checkAt(timer, timer.dueNanos());
            }
        }
        return due;
    }

    synchronized boolean isOver(Name name) {
        var timer = timers.get(name);
        return timer != null && timer.isOver;
    }

    /** Makes a {@linkplain LeaseTimer#isFresh fresh} timer over, and returns whether it was fresh. */
    synchronized boolean endIfFresh(Name name) {
        var timer = timers.get(name);
        boolean isFresh = timer != null && timer.isFresh;
        if (isFresh) {
            markClosed(name);
        }
        return isFresh;
    }

    synchronized boolean isSilent(Name place) {
        var timer = timers.get(place);
        return clock.getAsLong() - (timer == null ? createdNanos : timer.renewedNanos) >= SILENCE_NANOS;
    }

    /** The age that the write with this version should log; empty if none is due. Renewals need a write from now on. */
    synchronized Optional<LoggedAge> takeAge(Name name, long version) {
        var timer = timers.get(name);
        long now = clock.getAsLong();
        if (timer == null || !timer.isHeld() || !wasRunning || timer.ageDueNanos - now > 0) {
            return Optional.empty();
        }
        long ageNanos = Math.min(now - timer.renewedNanos, timer.durationNanos);
        timer.agelessRevision = Long.MAX_VALUE;
        timer.ageDueNanos = now + Math.max(LeaseTimer.MIN_AGE_NANOS, ageNanos - timer.inheritedNanos);
        return Optional.of(LoggedAge.newBuilder()
                .setMillis((int) (ageNanos / 1_000_000))
                .setVersion(version)
                .build());
    }

    // ---- admission -----------------------------------------------------------------------------------------------

    private void noteLateness(LeaseTimer timer, long nowNanos) {
        long twentieths = (nowNanos - timer.renewedNanos) / (timer.durationNanos / 20);
        if (timer.isPunctual && twentieths >= 6) {
            advanceLatePeriod(nowNanos);
            late++;
        }
        timer.isPunctual |= twentieths == 3 || twentieths == 4;
    }

    private void advanceLatePeriod(long nowNanos) {
        long period = Math.floorDiv(nowNanos, LATE_PERIOD_NANOS);
        if (period != latePeriod) {
            lateBefore = period == latePeriod + 1 ? late : 0;
            late = 0;
            latePeriod = period;
        }
    }

    /**
     * Rejects a new timer while that would harm the holders. If many punctual holders are late, something between them and this primary
     * is overloaded, and a further holder would add to that.
     *
     * @param ifFull the reason if there is no memory.
     */
    synchronized void admit(ErrorReason ifFull) throws Rejected {
        advanceLatePeriod(clock.getAsLong());
        if (late + lateBefore >= Math.max(MIN_LATE, timers.size() / 20)) {
            throw new Rejected(
                    ErrorReason.OVERLOADED,
                    "the renewals of many leases and locks arrive late, so no new one is granted; try again later");
        } else if (memory.pool().usedBytes() >= limitIn(memory.pool().limitBytes())) {
            throw new Rejected(
                    ifFull,
                    "the node has no memory for further leases and locks; end some, attach more keys to each lease, or give"
                            + " the nodes more heap");
        }
    }

    /** An eighth of the pool is left to blocked Redis commands. */
    public static long limitIn(long poolBytes) {
        return poolBytes / 8 * 7;
    }

    // ---- inspection and loads ------------------------------------------------------------------------------------

    public synchronized boolean isEmpty() {
        return timers.isEmpty();
    }

    public synchronized Counts counts() {
        return new Counts(
                countByKind[Kind.LEASE.ordinal()],
                countByKind[Kind.HOLDER.ordinal()] + countByKind[Kind.OFFER.ordinal()],
                countByKind[Kind.PLACE.ordinal()]);
    }

    synchronized long remainingMillis(Name name) {
        var timer = timers.get(name);
        if (timer == null || timer.isOver) {
            return 0;
        }
        return Math.max(
                1, Math.ceilDiv(timer.isHeld() ? timer.endNanos() - clock.getAsLong() : timer.claimNanos, 1_000_000));
    }

    private static long tagOf(LeaseTimer lease) {
        return LeaseIds.tagOf(LeaseKeys.idIn(lease.name.row()));
    }

    private static long keyHashOf(LeaseTimer claim) {
        return KeyHash.fingerprintOf(LeaseKeys.nameIn(claim.name.row()).toByteArray());
    }

    /** What a client may believe that it holds. */
    public synchronized Holders holders() {
        var holders = Holders.newBuilder();
        for (LeaseTimer timer : queue) {
            if (timer.isOver || timer.kind == Kind.PLACE) {
                continue;
            }
            if (timer.kind == Kind.LEASE) {
                holders.addLeases(tagOf(timer));
            } else {
                holders.addMutexesBuilder()
                        .setFirstSlot(KeyHash.slotOf(timer.name.row().toByteArray()))
                        .setKeyHash(keyHashOf(timer))
                        .setClaim(timer.name.claim())
                        .setMillis((int) (timer.claimNanos / 1_000_000));
            }
        }
        return holders.build();
    }

    /** The leases and holders that a restore has brought back, although they have ended since the backup. */
    public synchronized List<Name> loadedExcept(Holders alive) {
        var tags = new HashSet<>(alive.getLeasesList());
        var claims = alive.getMutexesList().stream()
                .map(held -> Map.entry(held.getKeyHash(), held.getClaim()))
                .collect(Collectors.toSet());
        var revived = new ArrayList<Name>();
        for (LeaseTimer timer : queue) {
            boolean isAlive = timer.kind == Kind.LEASE
                    ? tags.contains(tagOf(timer))
                    : claims.contains(Map.entry(keyHashOf(timer), timer.name.claim()));
            if (timer.isLoaded && !timer.isOver && !isAlive) {
                revived.add(timer.name);
            }
        }
        return revived;
    }
}

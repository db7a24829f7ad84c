package io.aitta.kv.coordinator;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.Deduplicator;
import io.aitta.kv.Delayed;
import io.aitta.kv.EntryBuilder;
import io.aitta.kv.EvaluatorSettings;
import io.aitta.kv.Execution;
import io.aitta.kv.FinalRejections;
import io.aitta.kv.LogClock;
import io.aitta.kv.LogTail;
import io.aitta.kv.Seals;
import io.aitta.kv.Trials;
import io.aitta.kv.Verdict;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.RequestWatch;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Makes single attempts and trials of a turn's operations. The operations see the whole table as one partition, through
 * the same {@link EntryBuilder} as anywhere else. An attempt that misses a lock or a row is rolled back, with the clock, so that
 * the next attempt repeats it. The operations before it stay valid, because the turn keeps its locks.
 *
 * <p>The verdict {@link #MISSED} asks for another attempt, and {@link Delayed#KEY_LOCKED} sets an operation aside
 * for a partition that is down. Not thread-safe.
 */
final class TurnRunner {
    /** The limit for the changes and the outcomes of an operation with a write session. It is below {@link SizeLimits#ENTRY}. */
    private static final int MAX_ENTRY_BYTES = 512 << 20;

    /**
     * How long operations wait for a partition that is down, which covers its election of a primary. After that they
     * are rejected at once, until the partition responds again.
     */
    static final long OUTAGE_GRACE_NANOS = 5_000_000_000L;

    /** The heap for the rows of a turn that needs no claim of {@link WorkMemory}. */
    private static final long UNCLAIMED_BYTES = 256 << 10;

    /** No further trial of the operations behind the current one begins after this time. */
    private static final long LOOK_AHEAD_NANOS = 20_000_000;

    /**
     * A trial of an operation behind the current one gets this fraction of the time limit, and {@link #GUESSES_AHEAD}
     * guesses.
     */
    private static final int TRIAL_AHEAD_DIVISOR = 50;

    private static final int GUESSES_AHEAD = 1_000;

    /** The heap that is assumed for a guessed row, so that a trial asks for about as many rows as the turn can keep. */
    private static final int BYTES_PER_GUESS = 256;

    /** The operation needs locks or rows, which are recorded as needed. */
    static final Delayed MISSED = Delayed.COLD_ROWS;

    /** Identifies an operation among the attempts in one turn. */
    private record SessionItem(ByteString client, long sequence, int item) {
        SessionItem(SessionStamp stamp) {
            this(stamp.getClientId(), stamp.getSequence(), stamp.getItem());
        }
    }

    /** An outcome for the write session in the partition of {@code firstKey}. */
    record SessionOutcome(ByteString firstKey, SessionRecord record) {}

    final EntryBuilder entry;
    private final TurnRows rows;
    private final TurnReader reader;
    private final MeteredRows metered;
    private final LogClock clock;
    private final TimeLimit timeLimit;

    /**
     * The turn's only memory claim, shared by its entry, its fetched rows and its trials. With two claims, one could
     * wait forever for the memory that the other holds.
     */
    private final WorkMemory.Claim claim;

    /** The names of the snapshots that the entry's outcomes have. */
    final Set<ByteString> takenSnapshots = new HashSet<>();

    private final Set<ByteString> writtenKeys = new HashSet<>();
    private final Map<SessionItem, SessionOutcome> remembered = new LinkedHashMap<>();

    /** The part of the {@link #claim} that covers the {@link #rows}. */
    private long claimedForRows;

    /** How often waiting attempts have read from other nodes. */
    private int roundTrips;

    TurnRunner(
            TurnRows rows, EntryBuilder.Capacity capacity, LogTail tail, LogClock clock, EvaluatorSettings settings) {
        this.rows = rows;
        this.clock = clock;
        timeLimit = settings.timeLimit();
        claim = settings.workMemory().claim();
        reader = new TurnReader(rows, partition -> Optional.empty());
        metered = meter(reader);
        entry = EntryBuilder.ofTable(tail, capacity, metered, claim, clock, settings, rows::followingByPartition);
    }

    private MeteredRows meter(RowReader base) {
        return MeteredRows.ofEntry(base, SlotRange.ALL, timeLimit, claim, false, Optional.empty());
    }

    int roundTrips() {
        return roundTrips;
    }

    Collection<SessionOutcome> remembered() {
        return remembered.values();
    }

    /**
     * Runs the current operation, and some of the operations behind it, only to record the locks and rows that they are likely
     * to need. Each trial sees the writes of the trials before it: the jobs of a pipeline get their keys from one counter.
     *
     * @param maxNanos for the trial of the current operation
     */
    void runTrials(TurnOperation current, long maxNanos, Stream<TurnOperation> behind, Reconnaissance reconnaissance) {
        long claimedBefore = claim.bytes();
        var guesser = new TurnReader(rows, reconnaissance.hints());
        var guessed = meter(metered.batch().over(guesser));
        guesser.allowGuesses(rows.fetched.capacityBytes() / BYTES_PER_GUESS);
        runTrial(current, guessed, maxNanos);
        long fromNanos = timeLimit.clock().getAsLong();
        behind.takeWhile(later -> !rows.hasManyKeys()
                        && guessed.logBytes() < SizeLimits.BATCH
                        && timeLimit.clock().getAsLong() - fromNanos <= LOOK_AHEAD_NANOS)
                .forEach(later -> {
                    guesser.allowGuesses(GUESSES_AHEAD);
                    runTrial(later, guessed, timeLimit.nanos() / TRIAL_AHEAD_DIVISOR);
                });
        claim.reduceTo(claimedBefore);
    }

    private void runTrial(TurnOperation operation, MeteredRows guessed, long maxNanos) {
        if (timeLimit.watch().tryBegin(operation.operation())) {
            guessed.allow(new MeteredRows.Allowance(0, maxNanos));
            Trials.run(operation.operation(), operation.commands(), guessed, entry.revision(), clock);
            timeLimit.watch().end();
        }
    }

    /** Like {@link #attempt}, but blocks while it reads the missing rows of locked keys from {@code source}. */
    Verdict attemptWaiting(Attempts attempts, RowSource source) {
        var fetcher = new RowFetcher(
                source, rows, timeLimit.clock(), () -> attempts.nanosLeft(metered.earnedNanos()), this::claimRows);
        var verdict = reader.waitingFor(fetcher, () -> attempt(attempts));
        roundTrips += fetcher.roundTrips();
        return verdict;
    }

    /** Runs an operation once, completely or not at all. */
    Verdict attempt(Attempts attempts) {
        var clockBefore = clock.copy();
        long claimedForChanges = claim.bytes() - claimedForRows;
        rows.beginOperation();
        metered.allow(attempts.begin(reader.isWaiting()));
        var verdict = run(attempts);
        // If the entry's first operation has failed, the entry has released the shared claim, including the rows' part.
        claimedForRows = Math.min(claimedForRows, claim.bytes());
        if (!verdict.equals(MISSED)) {
            return verdict;
        }
        clock.restore(clockBefore);
        claim.reduceTo(claimedForChanges + claimedForRows);
        attempts.onMiss(rows.wantsLocks(), metered.earnedNanos());
        return rows.unavailable()
                .map(this::goWithout)
                .orElseGet(() -> attempts.nanosLeft(0) > 0
                        ? MISSED
                        : reject(attempts.operation, attempts.timedOut(metered.earnedNanos())));
    }

    private Verdict run(Attempts attempts) {
        var operation = attempts.operation;
        if (!operation.need(rows)) {
            return MISSED;
        }
        var known = knownOutcome(operation);
        if (!known.isEmpty()) {
            return entry.answer(known.toByteArray());
        }
        try {
            claimRows();
        } catch (WorkMemory.Exhausted busy) {
            return Delayed.NO_WORK_MEMORY;
        }
        var execution = execute(operation);
        if (execution instanceof Execution.Failed failed) {
            if (rows.sealLevel() == SealLevel.SEAL_LEVEL_ALL) {
                // The table is sealed against reads, and an error such as WRONG_TYPE would reveal its outdated content.
                return entry.answer(Seals.rejection(SealLevel.SEAL_LEVEL_ALL));
            }
            if (failed.rejection().getRejected().getReason() != ErrorReason.REQUEST_TOO_SLOW
                    || failed.rejection().getRejected().getIsFinal()
                    || failed.rejection().getRejected().getMessage().equals(RequestWatch.QUARANTINED)) {
                return reject(operation, failed.rejection());
            }
            return attempts.onTimeout(reader.isWaiting())
                    ? MISSED
                    : reject(operation, attempts.timedOut(metered.earnedNanos()));
        }
        return execution instanceof Execution.Completed ran ? keep(operation, ran.outcome()) : (Delayed) execution;
    }

    /**
     * Responds with a rejection, and remembers it if it is one of the {@link FinalRejections}. An operation can run out of time
     * before the turn has the rows of its earlier attempts. Its rejection is then not final.
     */
    private Verdict reject(TurnOperation operation, Outcome rejection) {
        if (!FinalRejections.mustRemember(operation.operation(), rejection) || !operation.need(rows)) {
            return entry.answer(rejection);
        }
        var known = knownOutcome(operation);
        if (!known.isEmpty()) {
            return entry.answer(known.toByteArray());
        }
        metered.allow(new MeteredRows.Allowance(0, Long.MAX_VALUE));
        var execution = entry.reject(operation.operation(), rejection, true);
        if (execution instanceof Execution.Completed ran) {
            return ran.outcome().hasRejected() ? keep(operation, ran.outcome()) : answerWithoutWrites(ran.outcome());
        }
        return entry.answer(execution instanceof Execution.Failed failed ? failed.rejection() : rejection);
    }

    private Verdict answerWithoutWrites(Outcome outcome) {
        entry.rollBack();
        return entry.answer(outcome);
    }

    private Execution execute(TurnOperation operation) {
        var compared = operation.withComparedWatches(
                watched -> rows.hasChanged(watched) || writtenKeys.contains(watched.getKey()));
        try {
            return entry.execute(compared, true);
        } catch (RowReader.Failure corrupt) {
            // Fail only this operation. The corrupt row is from a partition's store, so the coordinator need not stop.
            entry.rollBack();
            return new Execution.Failed(Rejected.outcome(
                    ErrorReason.INTERNAL, "the operation failed and had no effect: " + corrupt.getMessage()));
        }
    }

    /** The outcome of an earlier attempt, in this turn or before, or a rejection by the write session; else empty. */
    private ByteString knownOutcome(TurnOperation operation) {
        var session = operation.session();
        if (session == null) {
            return ByteString.EMPTY;
        }
        var earlier = remembered.get(new SessionItem(session.getStamp()));
        if (earlier == null) {
            return rows.knownOutcome(operation.firstKey(), session);
        }
        return earlier.record.getKeysChecksum() == session.getKeysChecksum()
                ? earlier.record.getOutcome()
                : Deduplicator.reused(session.getStamp()).toByteString();
    }

    /** @throws WorkMemory.Exhausted if the node cannot spare the memory for the turn's rows */
    private void claimRows() {
        long more = rows.fetched.heapBytes() - UNCLAIMED_BYTES - claimedForRows;
        if (more > 0) {
            claim.add(more);
            claimedForRows += more;
        }
    }

    private Verdict goWithout(TurnRows.Unavailable down) {
        long nowNanos = timeLimit.clock().getAsLong();
        if (nowNanos - down.sinceNanos() < OUTAGE_GRACE_NANOS) {
            return Delayed.KEY_LOCKED;
        }
        return entry.answer(Rejected.outcome(
                ErrorReason.NO_QUORUM,
                "the request needs partition " + down.partition() + ", which has been unavailable for "
                        + (nowNanos - down.sinceNanos()) / 1_000_000_000 + " s: " + down.why()
                        + ". The request had no effect; 'aitta check' shows what the partition lacks"));
    }

    /** Keeps the writes of an operation that has run to its end, if they are locked, allowed, and fit. */
    private Verdict keep(TurnOperation operation, Outcome result) {
        boolean isLocked = true;
        for (var change : entry.ownChanges()) {
            isLocked &= change.hasFollowing() || rows.needLocksFor(change);
        }
        if (!isLocked) {
            entry.rollBack();
            return MISSED;
        }
        byte[] outcome = (result.hasRejected() ? result : withPositions(result)).toByteArray();
        var session = operation.session();
        var rejection = rejectionOf(operation, outcome);
        if (rejection != null) {
            entry.rollBack();
            return reject(operation, rejection);
        }
        var keys = entry.ownChanges().stream()
                .filter(change -> !change.hasRequest())
                .map(Change::getKey)
                .toList();
        if (!entry.keep(outcome, session == null ? 0 : session.getSerializedSize() + outcome.length)) {
            return Delayed.ENTRY_FULL;
        }
        writtenKeys.addAll(keys);
        if (result.hasPinned()) {
            takenSnapshots.add(result.getPinned());
        }
        if (session != null) {
            var record = session.toBuilder().setOutcome(UnsafeByteOperations.unsafeWrap(outcome));
            remembered.put(
                    new SessionItem(session.getStamp()), new SessionOutcome(operation.firstKey(), record.build()));
        }
        boolean isRepeatable =
                operation.operation().getIsRepeatable() && keys.isEmpty() && result.getPublishedIn() == 0;
        return isRepeatable ? Verdict.Answered.unlogged(outcome) : new Verdict.Answered(outcome, false);
    }

    private Outcome withPositions(Outcome result) {
        var outcome = result.toBuilder().addAllLockedAt(rows.lockedAt());
        if (result.hasParts()) {
            var parts = outcome.getPartsBuilder().clearSlots();
            outcome.getLockedAtList()
                    .forEach(locked -> parts.addSlots(SlotRanges.encode(rows.slotsOf(locked.getPartition()))));
        }
        return outcome.build();
    }

    private @Nullable Outcome rejectionOf(TurnOperation operation, byte[] outcome) {
        var declined = operation.operation().hasPin()
                ? rows.rejectionOfPin(operation.operation().getPin().getPin().getName())
                : Optional.<String>empty();
        if (declined.isPresent()) {
            return Rejected.outcome(ErrorReason.TOO_MANY_SNAPSHOTS, declined.get());
        }
        if (Seals.rejects(rows.sealLevel(), entry.ownChanges())) {
            return Seals.rejection(rows.sealLevel());
        }
        long changeBytes = 0;
        for (var change : entry.ownChanges()) {
            changeBytes += change.getSerializedSize();
            boolean isOfKey = !change.hasFollowing() && change.getKind() != Change.Kind.RANGE_DELETED;
            String diskFull = isOfKey ? rows.growthRejectionOf(change.getKey()) : "";
            if (!diskFull.isEmpty() && operation.addsData(change)) {
                return Rejected.outcome(ErrorReason.DISK_FULL, diskFull);
            }
        }
        // The entry has the outcome twice, for the lane's session and for the client's: see SizeLimits.ENTRY.
        boolean fits = operation.session() == null || changeBytes + 2L * outcome.length <= MAX_ENTRY_BYTES;
        return fits ? null : Rejected.resultsTooLarge(MAX_ENTRY_BYTES / 4).outcome();
    }

    /** Releases the memory of the entry and of the rows. */
    void close() {
        claim.close();
    }
}

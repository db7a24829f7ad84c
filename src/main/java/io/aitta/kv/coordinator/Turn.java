package io.aitta.kv.coordinator;

import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.Deduplicator;
import io.aitta.kv.Delayed;
import io.aitta.kv.EntryBuilder;
import io.aitta.kv.Evaluator;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.EvaluatorSettings;
import io.aitta.kv.LogClock;
import io.aitta.kv.LogTail;
import io.aitta.kv.RequestCursor;
import io.aitta.kv.SessionTable;
import io.aitta.kv.Verdict;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.Turns;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RemoveExpiredOutcome;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.record.v1.TurnWrites;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Builds the log entry of one turn. It evaluates one operation after the other, and pauses whenever the current operation
 * needs locks or rows; {@link Attempts} bounds how often. The changes are not logged as the coordinator's own, but as one
 * stored write set for each partition.
 *
 * <p>The revision and the time are raised to the highest that a partition has reported with its locks. So a key's new
 * version is above its old one, and no key that a partition has found expired reappears. Nothing else advances the time
 * between the attempts of an operation. Not thread-safe.
 */
final class Turn {
    /** After this long, a turn with outcomes commits instead of waiting for the rows of a further operation. */
    private static final long TARGET_NANOS = 100_000_000;

    /**
     * A turn whose operations together have missed locks this often locks the table. Otherwise a pipeline whose keys cannot be
     * guessed would take a commit for each operation.
     */
    private static final int MAX_LOCK_MISSES = 8;

    /**
     * A complete entry.
     *
     * @param tail the coordinator's state after the entry
     * @param writeSets by partition
     */
    record Built(
            Evaluator.Result result, LogTail tail, List<SessionUpdate> sessions, Map<Integer, TurnWrites> writeSets) {}

    private sealed interface State {}

    /** The declared keys are being locked. That counts against no operation's time limit. */
    private record Locking() implements State {}

    /** The current operation makes its next attempt when the partitions have responded. */
    private record Fetching(Attempts attempts) implements State {}

    /** Invariant: only the attempt's thread touches {@link #rows}, {@link #runner} and {@link #clock}. */
    private record Waiting(Attempts attempts, WaitingAttempt attempt) implements State {}

    private record Complete() implements State {}

    private final LogClock clock;
    private final SessionTable sessions;
    private final Participants participants;
    private final TimeLimit timeLimit;
    private final Reconnaissance reconnaissance;
    private final TurnRows rows;
    private final TurnRunner runner;
    private final EntryBuilder entry;
    private final RequestCursor cursor;
    private final TurnBatch batch;
    private final long begunNanos;

    private State state;

    /** How often an operation has missed a lock or a row, and was attempted again. */
    private int reruns;

    private int lockMisses;
    private boolean hasLockedTable;

    Turn(
            List<Request> requests,
            EntryBuilder.Capacity capacity,
            LogTail tail,
            LogClock clock,
            SessionTable sessions,
            Participants participants,
            EvaluatorSettings settings,
            Reconnaissance reconnaissance) {
        this.reconnaissance = reconnaissance;
        this.clock = clock;
        this.sessions = sessions;
        this.participants = participants;
        timeLimit = settings.timeLimit();
        begunNanos = nanos();
        rows = new TurnRows(participants);
        runner = new TurnRunner(rows, capacity, tail, clock, settings);
        entry = runner.entry;
        cursor = new RequestCursor(requests, entry, new Deduplicator(sessions));
        batch = new TurnBatch(requests, rows, settings.commands());
        state = cursor.advance() ? new Locking() : new Complete();
        batch.declareFrom(cursor);
        if (batch.onlyReads()) {
            cursor.keepNoOutcomes();
        }
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    void onGranted(TurnMessage.LockResponse response) {
        Invariant.check(!(state instanceof Waiting), "a partition grants locks during an attempt");
        rows.onGranted(response);
        // The partition's next operation, which may be in the entry of a pin, is a microsecond later.
        clock.raiseToMicros(response.outcome().getTimeMicros() + 1);
        entry.raiseRevision(response.outcome().getRevision());
    }

    /** See {@link TurnRows#onRead}. A waiting attempt begins only when the turn expects no such response. */
    void onRead(TurnMessage.ReadRows read, @Nullable Rows found) {
        if (!(state instanceof Waiting)) {
            rows.onRead(read, found, nanos());
        }
    }

    // ---- evaluation ---------------------------------------------------------------------------------------------

    /**
     * Evaluates until the turn has to wait, and returns whether the entry is complete.
     *
     * @param messages gets the reads that are due
     * @param launcher gets an attempt that must run on another thread
     */
    boolean proceed(List<TurnMessage> messages, Consumer<WaitingAttempt> launcher) {
        if (state instanceof Locking) {
            rows.proceed(messages, !rows.fetched.isFull(), nanos());
            state = rows.awaitsLocks() ? state : beginOperation();
        } else if (state instanceof Waiting waiting) {
            waiting.attempt.verdict().ifPresent(verdict -> {
                rows.reportOutages();
                state = onVerdict(waiting.attempts, verdict);
            });
        } else {
            Invariant.checkKind(state, state instanceof Fetching || state instanceof Complete);
        }
        while (state instanceof Fetching fetching) {
            var attempts = fetching.attempts;
            rows.proceed(messages, attempts.guessingNanosLeft() > 0 && !rows.fetched.isFull(), nanos());
            if (rows.isWaiting()) {
                break;
            } else if (hasLockedTable || attempts.waitsForRows() || rows.fetched.isFull()) {
                rows.detach();
                var attempt = new WaitingAttempt(source -> runner.attemptWaiting(attempts, source));
                state = new Waiting(attempts, attempt);
                launcher.accept(attempt);
            } else {
                state = onVerdict(attempts, runner.attempt(attempts));
            }
        }
        return state instanceof Complete;
    }

    /** Begins the cursor's operation. Operations that need no attempt are settled at once. */
    private State beginOperation() {
        do {
            if (!batch.has(cursor)) {
                cursor.settle(Delayed.ENTRY_FULL);
                break;
            }
            var operation = batch.take(cursor).orElse(null);
            var deferral = cursor.deferral();
            if (deferral != null) {
                cursor.settle(deferral);
            } else if (operation == null) {
                cursor.settle(entry.answer(RequestCursor.MALFORMED));
            } else if (operation.isInternal()) {
                cursor.settle(runInternal(operation.operation()));
            } else {
                var deadlines = cursor.request().deadlines();
                var deadline =
                        deadlines.isEmpty() ? OptionalLong.empty() : OptionalLong.of(deadlines.get(cursor.position()));
                return new Fetching(new Attempts(operation, reconnaissance.tries(), timeLimit, deadline));
            }
        } while (cursor.advance());
        return new Complete();
    }

    private Verdict runInternal(Operation operation) {
        var outcome = Outcome.newBuilder();
        if (operation.hasUnlockWanted()) {
            participants.onUnlockWanted(operation.getUnlockWanted().getPartition());
            outcome.setMarker(true);
        } else if (operation.hasRemoveExpired()) {
            outcome.setRemoveExpired(RemoveExpiredOutcome.getDefaultInstance());
        } else if (operation.hasCancel()) {
            outcome.setCanceled(true);
        } else {
            outcome.setMarker(true);
        }
        var verdict = entry.answer(outcome.build());
        if (operation.hasMarker() && verdict instanceof Verdict.Answered) {
            entry.effects().addMarkers(operation.getMarker());
        }
        return verdict;
    }

    private State onVerdict(Attempts attempts, Verdict verdict) {
        if (!verdict.equals(TurnRunner.MISSED)) {
            cursor.settle(verdict);
            // Cancel the prefetches of a slow operation, because waiting for them would keep the keys locked even
            // longer.
            if (attempts.guessingNanosLeft() <= 0) {
                rows.forgetWantedRows();
            }
            return cursor.advance() ? beginOperation() : new Complete();
        } else if (entry.hasOutcomes() && nanos() - begunNanos > TARGET_NANOS) {
            cursor.settle(Delayed.ENTRY_FULL);
            return new Complete();
        }
        reruns++;
        lockMisses += rows.wantsLocks() ? 1 : 0;
        if (attempts.locksTable() || lockMisses >= MAX_LOCK_MISSES) {
            hasLockedTable = true;
            rows.needSlots(SlotRange.ALL);
        }
        if (attempts.trialNanos() > 0) {
            runner.runTrials(
                    attempts.operation,
                    attempts.trialNanos(),
                    reruns <= MAX_LOCK_MISSES ? batch.remaining() : Stream.empty(),
                    reconnaissance);
        }
        return new Fetching(attempts);
    }

    // ---- the end ------------------------------------------------------------------------------------------------

    /** Whether the evaluated turn has only read, at a time that its partitions will reach even without their write sets. */
    boolean needsNoEntry() {
        return batch.onlyReads()
                && entry.isWithoutEffect()
                && !sessions.hasUpdates()
                && rows.wereLockedAfter(clock.millis() - Turns.UNLOGGED_MILLIS);
    }

    private static boolean isOwn(Change change) {
        return change.hasFollowing() && !change.hasSlots();
    }

    /** By partition. */
    Map<Integer, TurnWrites> writeSets() {
        var writeSets = new WriteSets(rows);
        entry.changes().stream().filter(change -> !isOwn(change)).forEach(writeSets::add);
        runner.remembered().forEach(outcome -> writeSets.add(outcome.firstKey(), outcome.record()));
        return writeSets.build(participants.turn(), entry.revision(), clock.millis(), clock.shownMicros());
    }

    Built build(StoredWriteSets stored) {
        var ownChanges = entry.changes().stream().filter(Turn::isOwn).toList();
        var byPartition = writeSets();
        var built = entry.build(sessions, clock.millis());
        var effects = built.effects()
                .clearChanges()
                .addAllChanges(ownChanges)
                .addAllChanges(stored.update(byPartition, participants));
        return new Built(resultWith(EffectsCodec.encode(effects)), built.tail(), built.sessions(), byPartition);
    }

    Evaluator.Result resultWith(byte[] logEntry) {
        return new Evaluator.Result(
                logEntry, cursor.responses(), Map.of(), entry.bugs(), cursor.delayOfNext(), 0, List.of(), List.of());
    }

    /** Pins are logged with the locks, also for operations that are then rejected or left to a later turn. No client can close those. */
    void closeUnusedPins(boolean isCommitted) {
        rows.closePinsExcept(isCommitted ? runner.takenSnapshots : Set.of());
    }

    TurnSummary summary() {
        int operations = cursor.responses().stream().mapToInt(List::size).sum();
        return new TurnSummary(
                operations, reruns, 1 + reruns + runner.roundTrips(), hasLockedTable, nanos() - begunNanos);
    }

    private long nanos() {
        return timeLimit.clock().getAsLong();
    }

    /** Releases the turn's memory, now or at the end of the attempt that is running. */
    void close() {
        if (state instanceof Waiting waiting) {
            waiting.attempt.abandon(runner::close);
        } else {
            runner.close();
        }
    }
}

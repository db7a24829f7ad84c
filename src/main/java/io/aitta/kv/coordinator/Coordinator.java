package io.aitta.kv.coordinator;

import static java.util.Objects.requireNonNull;

import io.aitta.common.HeapPool;
import io.aitta.common.HeapShare;
import io.aitta.common.Invariant;
import io.aitta.common.SlotMap;
import io.aitta.kv.EntryBuilder;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.Evaluator.Result;
import io.aitta.kv.EvaluatorSettings;
import io.aitta.kv.LogClock;
import io.aitta.kv.LogTail;
import io.aitta.kv.SessionTable;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.TurnWrites;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs a table's transactions across partitions, on the primary of the table's coordinator, for one term. It is what an
 * {@link Evaluator} is to an ordinary partition, except that an entry takes a <em>turn</em>:
 *
 * <ol>
 *   <li>{@link #begin} takes a batch of requests, and asks the partitions to lock their keys.
 *   <li>The batch is evaluated once, over the locked rows. It pauses whenever it needs further locks or rows, and while
 *       a {@link WaitingAttempt} runs on another thread.
 *   <li>{@link #finish} returns one log entry, with the outcomes and each partition's write set. Its commit is the
 *       commit of the transactions. A turn that only reads may instead {@link #finishConfirmed} (rule 6).
 *   <li>{@link #applied} begins the next turn, whose lock requests deliver the write sets and release the locks.
 * </ol>
 *
 * <p>After any call, the caller must call {@link #proceed} and send the messages that it returns. While
 * {@link #isBusy}, it must also call {@link #proceed} every {@link #TICK_NANOS}. As with an evaluator, the caller must create
 * a coordinator only when the store has applied the whole log, and release an outcome only when its entry is committed.
 * It must not create two coordinators in one term, because their turns would have the same numbers.
 *
 * <p>Not thread-safe.
 */
public final class Coordinator {

    public static final long TICK_NANOS = 10_000_000;

    /** While turns follow each other this closely, the release of a turn's locks may wait to share the entry of later ones. */
    public static final long STEADY_NANOS = 20_000_000;

    private sealed interface State {}

    /** The current turn has no requests. */
    private record Idle() implements State {}

    private record Evaluating(Turn turn) implements State {}

    /** The entry is complete, and the caller has not taken it yet. */
    private record Evaluated(Turn turn) implements State {}

    /** The entry is in the log. */
    private record Committing(Turn turn, Turn.Built built) implements State {}

    private final RowReader store;
    private final EvaluatorSettings settings;
    private final Reconnaissance reconnaissance;
    private final Participants participants;
    private final StoredWriteSets stored;
    private final LogClock clock;

    /** For the write sets that are not acknowledged yet. A turn's rows and changes claim {@link WorkMemory}. */
    private final HeapPool.Charge writeSetMemory;

    /** When the last turn has ended; empty before the first. */
    private OptionalLong endedNanos = OptionalLong.empty();

    /** Whether the newest turn has begun within {@link #STEADY_NANOS} after the one before. */
    private boolean isSteady;

    private State state = new Idle();
    private LogTail tail;
    private long sessionFloorMillis;

    /** The write sessions of the lanes; null until a turn needs them. Those of clients stay in the partitions. */
    private @Nullable SessionTable sessions;

    /**
     * Loads the stored write sets, which the first lock requests deliver again. The caller must {@link #close} the coordinator.
     *
     * @param store reads the newest rows of the coordinator's own store
     * @param term the Raft term of this primary
     * @param partitions the table's partitions as the node knows them now; complete, and possibly stale
     * @throws RowReader.Failure if the store cannot be read
     */
    public Coordinator(
            RowReader store,
            ApplyStateRecord applied,
            long term,
            EvaluatorSettings settings,
            Supplier<SlotMap> partitions,
            Reconnaissance reconnaissance) {
        this.reconnaissance = reconnaissance;
        this.store = store;
        this.settings = settings;
        var writeSets = StoredWriteSets.read(store);
        stored = new StoredWriteSets(writeSets);
        participants = new Participants(term, partitions, writeSets);
        writeSetMemory = settings.heap().pool(HeapShare.UNCOMMITTED).newCharge();
        tail = LogTail.of(applied, settings.recoveryEpoch());
        clock = new LogClock(applied.getTimestampMillis());
        sessionFloorMillis = applied.getSessionFloorMillis();
    }

    // ---- a turn -------------------------------------------------------------------------------------------------

    /** Whether a turn may {@link #begin}. */
    public boolean isIdle() {
        return state instanceof Idle;
    }

    /** See {@link Evaluator#doubtTime}. */
    public void doubtTime(long millis) {
        clock.doubt(millis);
    }

    /**
     * Gives the current turn its requests.
     *
     * @param nowMicros the primary's wall clock, in Unix microseconds
     * @param maxBytes see {@link Evaluator#evaluate(List, long, long, int)}
     * @throws RowReader.Failure if the store cannot be read. The coordinator must then be discarded
     */
    public void begin(List<Request> requests, long nowMicros, long maxBytes, int maxOperations) {
        Invariant.check(isIdle(), "a turn begins before the previous one is committed");
        if (sessions == null) {
            var pool = settings.heap().pool(HeapShare.SESSIONS);
            sessions = new SessionTable(store, tail.slots(), sessionFloorMillis, settings.sessionLimits(), pool);
        }
        isSteady = endedNanos.isPresent() && nanos() - endedNanos.getAsLong() < STEADY_NANOS;
        clock.advanceToMicros(nowMicros);
        sessions.evictUnused(clock.millis(), settings.timeLimit().clock().getAsLong());
        var capacity = new EntryBuilder.Capacity(maxBytes, maxOperations);
        state = new Evaluating(
                new Turn(requests, capacity, tail, clock, sessions, participants, settings, reconnaissance));
    }

    /**
     * Evaluates as far as the responses so far allow, and returns the messages that are due.
     *
     * @param launcher must have the attempt run on another thread, or after this call has returned
     * @throws Invariant.Broken if Aitta has a bug that is not confined to one operation. The coordinator must then be
     *     discarded
     */
    public List<TurnMessage> proceed(Consumer<WaitingAttempt> launcher) {
        var messages = new ArrayList<TurnMessage>();
        if (state instanceof Evaluating evaluating && evaluating.turn.proceed(messages, launcher)) {
            state = new Evaluated(evaluating.turn);
        }
        participants.addLockRequests(messages, isSteady, nanos());
        writeSetMemory.set(participants.unacknowledgedBytes());
        return messages;
    }

    /** Whether the turn's entry is complete, so that the caller must {@link #finish} or {@link #abort} the turn. */
    public boolean isEvaluated() {
        return state instanceof Evaluated;
    }

    /** Returns the turn's entry, which the caller must append to the log, or else discard the coordinator. */
    public Result finish() {
        if (!(state instanceof Evaluated evaluated)) {
            throw Invariant.broken("a turn is finished before it is evaluated");
        }
        var built = evaluated.turn.build(stored);
        state = new Committing(evaluated.turn, built);
        return built.result();
    }

    /** Whether the turn is evaluated, and needs no log entry if a majority confirms the primary. */
    public boolean mayBeConfirmed() {
        return state instanceof Evaluated evaluated && evaluated.turn.needsNoEntry();
    }

    /** The outcomes of a turn that has no log entry, and its statistics. */
    public record Confirmed(Result result, TurnSummary summary) {}

    /**
     * Ends a turn that {@link #mayBeConfirmed}. Since it was evaluated, a majority must have been in the primary's term. So no later
     * coordinator can have released its locks before it had read everything.
     */
    public Confirmed finishConfirmed() {
        if (!(state instanceof Evaluated evaluated && mayBeConfirmed())) {
            throw Invariant.broken("a turn ends without the log entry that it needs");
        }
        var turn = evaluated.turn;
        return new Confirmed(turn.resultWith(new byte[0]), end(turn, turn.writeSets()));
    }

    /** Ends an evaluated turn without effect, because the log takes no entry now. */
    public void abort() {
        if (!(state instanceof Evaluated evaluated)) {
            throw Invariant.broken("a turn is aborted that is not evaluated");
        }
        evaluated.turn.closeUnusedPins(false);
        // Drop the cached write sessions: they contain the outcomes of this turn, which will never be logged.
        close();
        sessions = null;
        participants.committed(Map.of());
        state = new Idle();
    }

    /** Reports that the turn's entry is committed, and that the store has applied it. */
    public TurnSummary applied() {
        if (!(state instanceof Committing committing)) {
            throw Invariant.broken("the store has applied an entry that the coordinator has not produced");
        }
        var table = requireNonNull(sessions);
        committing.built.sessions().forEach(table::stored);
        table.unloadIfMemoryIsShort(List.of());
        sessionFloorMillis = table.floorMillis();
        tail = committing.built.tail();
        return end(committing.turn, committing.built.writeSets());
    }

    private TurnSummary end(Turn turn, Map<Integer, TurnWrites> writeSets) {
        turn.closeUnusedPins(true);
        participants.committed(writeSets);
        turn.close();
        endedNanos = OptionalLong.of(nanos());
        state = new Idle();
        return turn.summary();
    }

    // ---- the partitions -----------------------------------------------------------------------------------------

    /** Takes the one response to a message that {@link #proceed} has returned. */
    public void onResponse(TurnMessage.Response response) {
        if (response.request() instanceof TurnMessage.SendLockRequest sent && participants.hasReplaced(sent)) {
            return;
        }
        var turn = state instanceof Evaluating evaluating ? evaluating.turn : null;
        if (response instanceof TurnMessage.LockResponse lockResponse) {
            if (participants.onLockResponse(lockResponse, nanos())) {
                requireNonNull(turn, "locks are granted outside of an evaluation")
                        .onGranted(lockResponse);
            }
        } else if (response.request() instanceof TurnMessage.SendLockRequest lockRequest) {
            participants.onFailure(lockRequest, ((TurnMessage.Failed) response).why(), nanos());
        } else if (turn != null) {
            Invariant.checkKind(
                    response, response instanceof TurnMessage.RowsRead || response instanceof TurnMessage.Failed);
            var found = response instanceof TurnMessage.RowsRead read ? read.rows() : null;
            turn.onRead((TurnMessage.ReadRows) response.request(), found);
        }
    }

    /** Whether the coordinator waits for a partition, or has to try one again. */
    public boolean isBusy() {
        return state instanceof Evaluating || participants.isBusy();
    }

    /**
     * Whether a partition that was down has responded since the last call that returned true. The caller should then
     * tell the lanes to send the operations that were set aside. False during a turn, which may still set some aside.
     */
    public boolean takeRecovery() {
        return isIdle() && participants.takeRecovery();
    }

    /** Whether the store has write sets that are no longer needed. Any turn deletes them, also an empty one. */
    public boolean hasObsoleteWriteSets() {
        return stored.hasObsolete(participants);
    }

    private long nanos() {
        return settings.timeLimit().clock().getAsLong();
    }

    // ---- memory -------------------------------------------------------------------------------------------------

    /** False if the next turn is going to read the write sessions from the store. */
    public boolean hasSessions() {
        return sessions != null;
    }

    /** See {@link Evaluator#evictIdleSessions}. */
    public void evictIdleSessions() {
        if (isIdle() && sessions != null) {
            sessions.unloadIfIdle(List.of());
        }
    }

    /** Releases the memory of the turn and of the sessions. */
    public void close() {
        writeSetMemory.set(0);
        switch (state) {
            case Evaluating evaluating -> evaluating.turn.close();
            case Evaluated evaluated -> evaluated.turn.close();
            case Committing committing -> committing.turn.close();
            case Idle _ -> {}
        }
        if (sessions != null) {
            sessions.close();
        }
    }
}

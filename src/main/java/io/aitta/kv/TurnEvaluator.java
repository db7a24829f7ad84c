package io.aitta.kv;

import io.aitta.common.HeapShare;
import io.aitta.common.SlotRange;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.turns.Participants;
import io.aitta.kv.turns.StoredWriteSets;
import io.aitta.kv.turns.TurnMessage;
import io.aitta.kv.turns.TurnRows;
import io.aitta.kv.turns.TurnSummary;
import io.aitta.kv.turns.WriteSets;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.record.v1.TurnWrites;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Builds the log entry of one turn. The operations see the whole table as one partition, through the same
 * {@link WriteView} and {@link EntryBuilder} as anywhere else. Their changes are not logged as the coordinator's own,
 * but as one stored write set for each partition.
 *
 * <p>The revision and the time are raised to the highest that a partition has reported with its locks. So a key's new
 * version is above its old one, and no key that a partition has found expired reappears. Not thread-safe.
 */
final class TurnEvaluator {

    /**
     * A complete entry.
     *
     * @param tail the coordinator's state after the entry
     * @param writeSets by partition
     */
    record Built(
            Evaluator.Result result, LogTail tail, List<SessionUpdate> sessions, Map<Integer, TurnWrites> writeSets) {}

    /** The trials of a turn take no memory from real operations. */
    private static final WorkMemory NO_MEMORY = WorkMemory.strict(0);

    private final LogClock clock;
    private final SessionTable sessions;
    private final Participants participants;
    private final EvaluatorSettings settings;
    private final TurnRows rows;
    private final WorkMemory.Claim claim;
    private final WriteView keys;
    private final EntryBuilder entry;
    private final TurnRunner runner;
    private final TurnRequests requests;
    private final long begunNanos;

    /** The time that the turn has spent outside of {@link #evaluate}, which counts against no operation's limit. */
    private long pausedNanos;

    private long pausedSinceNanos;

    /** How often the turn has waited for the partitions. */
    private int roundTrips;

    TurnEvaluator(
            List<Request> batch,
            EntryBuilder.Capacity capacity,
            LogTail tail,
            LogClock clock,
            SessionTable sessions,
            Participants participants,
            EvaluatorSettings settings) {
        this.clock = clock;
        this.sessions = sessions;
        this.participants = participants;
        this.settings = settings;
        begunNanos = nanos();
        pausedSinceNanos = begunNanos;
        rows = new TurnRows(participants);
        claim = settings.workMemory().claim();
        // Every write reads the old row, as in a partition with collections. So trials find the keys of blind writes
        // too.
        var before = new LogTail(SlotRange.ALL, tail.position(), tail.revision(), true, tail.following());
        var limit = new TimeLimit(settings.timeLimit().nanos(), () -> nanos() - pausedNanos);
        keys = WriteView.ofTurn(
                MeteredRows.ofEntry(rows.reader(0), SlotRange.ALL, limit, claim, false, Optional.empty()),
                before,
                clock,
                settings,
                rows::followingByPartition);
        var operations = new OperationRunner(keys, Deferral.NEVER, before.nextPosition(), false);
        var noWaiters = new Waiters(settings.heap().pool(HeapShare.WAITERS));
        entry = new EntryBuilder(before, capacity, keys, claim, operations, noWaiters);
        runner = new TurnRunner(entry, rows, claim);
        requests = new TurnRequests(
                batch, entry, runner, rows, new Deduplicator(sessions), participants, settings.timeLimit());
    }

    TurnRows rows() {
        return rows;
    }

    /** Evaluates until the turn has to wait, adds the reads that are due, and returns whether the entry is complete. */
    boolean proceed(List<TurnMessage> messages, long nowMicros) {
        while (true) {
            if (requests.hasTooManyRows()) {
                rows.forgetWantedRows();
            }
            rows.proceed(messages, nanos());
            if (rows.isWaiting()) {
                return false;
            } else if (evaluate(nowMicros)) {
                return true;
            }
        }
    }

    private boolean evaluate(long nowMicros) {
        roundTrips++;
        pausedNanos += nanos() - pausedSinceNanos;
        clock.advanceToMicros(Math.max(nowMicros, rows.timeMicros()));
        keys.begin(0);
        keys.writes().raiseRevision(rows.revision());
        keys.commit();
        boolean isComplete = requests.proceed(this::runTrial);
        pausedSinceNanos = nanos();
        return isComplete;
    }

    private void runTrial(TurnOperation operation, int effort, int guesses) {
        var state = ApplyStateRecord.newBuilder()
                .setRevision(keys.revision())
                .setMayHoldCollections(true)
                .build();
        var trials =
                new Trials(state, false, clock.millis(), settings.timeLimit().clock());
        trials.ofWrite(operation.encoded(), settings.timeLimit().nanos(), NO_MEMORY)
                .run(keys.rows().batch().over(rows.reader(guesses)), effort);
    }

    Built build(StoredWriteSets stored) {
        var writeSets = new WriteSets(rows);
        var ownChanges = new ArrayList<Change>();
        for (var change : entry.changes()) {
            if (change.hasFollowing() && !change.hasSlots()) {
                ownChanges.add(change);
            } else {
                writeSets.add(change);
            }
        }
        runner.remembered().forEach(outcome -> writeSets.add(outcome.firstKey(), outcome.record()));
        var byPartition = writeSets.build(participants.turn(), keys.revision(), clock.millis(), clock.shownMicros());
        var built = entry.build(sessions, clock.millis());
        var effects = built.effects()
                .clearChanges()
                .addAllChanges(ownChanges)
                .addAllChanges(stored.update(byPartition, participants));
        var result = new Evaluator.Result(
                EffectsCodec.encode(effects),
                requests.responses(),
                Map.of(),
                entry.bugs(),
                requests.delayOfNext(),
                0,
                List.of());
        return new Built(result, built.tail(), built.sessions(), byPartition);
    }

    TurnSummary summary() {
        int operations = requests.responses().stream().mapToInt(List::size).sum();
        return new TurnSummary(operations, roundTrips, nanos() - begunNanos);
    }

    private long nanos() {
        return settings.timeLimit().clock().getAsLong();
    }

    void close() {
        claim.close();
    }
}

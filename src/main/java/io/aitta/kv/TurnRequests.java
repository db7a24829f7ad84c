package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Invariant;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.TurnRunner.Result;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.turns.Participants;
import io.aitta.kv.turns.TurnRows;
import io.aitta.proto.record.v1.BatchOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RemoveExpiredOutcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Takes a turn through its requests, exactly once and in order, as {@link RequestEvaluator} does for a partition. It
 * differs in that it can pause at an operation, and continue there when the partitions have responded.
 *
 * <p>The turn first asks for the declared keys of its operations. When an operation stalls at something undeclared, a
 * {@link Trial} finds what else it is likely to need, and so do trials of the operations behind it. So a batch takes about
 * as many round trips as its most demanding operation. Not thread-safe.
 */
final class TurnRequests {

    /** After this long, a turn with outcomes commits instead of waiting for the rows of a further operation. */
    private static final long TARGET_NANOS = 100_000_000;

    /** The time for the trials of the operations behind a stalled one. */
    private static final long LOOK_AHEAD_NANOS = 20_000_000;

    /** How often a turn runs those trials: for undeclared keys, for their headers' elements, and for an index's rows. */
    private static final int MAX_LOOK_AHEADS = 3;

    private static final int GUESSES_AHEAD = 200;

    /** The effort, and the guessed rows, of the trials of an operation that has stalled repeatedly. */
    private static final int HIGH_EFFORT = 8;

    private static final int GUESSES_PER_EFFORT = 10_000;

    private final List<Request> requests;

    /** The operations of the requests, as far as the turn takes them. Null stands for a malformed operation. */
    private final List<@Nullable TurnOperation> operations = new ArrayList<>();

    private final EntryBuilder entry;
    private final TurnRunner runner;
    private final TurnRows rows;
    private final Deduplicator retries;
    private final Participants participants;
    private final TimeLimit timeLimit;
    private final long begunNanos;

    private final List<List<byte[]>> responses = new ArrayList<>();

    /** The outcomes of the current request so far; null until the request has been begun. */
    private @Nullable List<byte[]> outcomes;

    /** The connections that have an operation set aside in the current request. */
    private final Set<Integer> setAside = new HashSet<>();

    /** The position of the current operation in {@link #operations}. */
    private int position;

    /** How often the current operation has stalled, and when it did first. */
    private int stalls;

    private long stalledNanos;
    private int lookAheads;

    private Optional<WriteDelay> delayOfNext = Optional.empty();

    TurnRequests(
            List<Request> requests,
            EntryBuilder entry,
            TurnRunner runner,
            TurnRows rows,
            Deduplicator retries,
            Participants participants,
            TimeLimit timeLimit) {
        this.requests = requests;
        this.entry = entry;
        this.runner = runner;
        this.rows = rows;
        this.retries = retries;
        this.participants = participants;
        this.timeLimit = timeLimit;
        begunNanos = timeLimit.clock().getAsLong();
        declare();
    }

    /** Records what the operations declare, up to the operation that would make the turn lock too many keys. */
    private void declare() {
        for (var request : requests) {
            for (byte[] encoded : request.operations()) {
                if (!operations.isEmpty() && rows.hasManyKeys()) {
                    return;
                }
                var operation = TurnOperation.decode(encoded).orElse(null);
                operations.add(operation);
                if (operation != null && !operation.isInternal()) {
                    operation.need(rows);
                }
            }
        }
    }

    /** See {@link Evaluator.Result#responses}. */
    List<List<byte[]>> responses() {
        return responses;
    }

    /** See {@link Evaluator.Result#delay}. */
    Optional<WriteDelay> delayOfNext() {
        return delayOfNext;
    }

    /** Whether the rows take so much memory that no more are fetched. */
    boolean hasTooManyRows() {
        var operation = position < operations.size() ? operations.get(position) : null;
        return rows.heapBytes()
                > maxRowBytes(operation == null ? Operation.getDefaultInstance() : operation.operation());
    }

    /** Twice the read limit of an operation, because rows are read ahead, and small rows take more heap than bytes. */
    private static long maxRowBytes(Operation operation) {
        return 2L * Math.max(MeteredRows.MIN_READ_BYTES, Operations.maxBytes(operation));
    }

    /**
     * Evaluates operations until one of them stalls.
     *
     * @param trials runs an operation's trial with the given effort and number of guesses
     * @return whether the entry is complete
     */
    boolean proceed(TrialRunner trials) {
        while (responses.size() < requests.size()) {
            var request = requests.get(responses.size());
            if (outcomes == null && isReplayed(request)) {
                position += request.operations().size();
                continue;
            }
            var current = outcomes == null ? new ArrayList<byte[]>() : outcomes;
            outcomes = current;
            while (current.size() < request.operations().size()) {
                int tag = request.tags().isEmpty() ? 0 : request.tags().get(current.size());
                var result = next(Deferral.connectionOf(tag), trials);
                if (result instanceof Result.Stalled) {
                    return false;
                } else if (result instanceof Result.Cut cut) {
                    end(request, current, cut.reason());
                    return true;
                }
                current.add(((Result.Answered) result).outcome());
                position++;
                stalls = 0;
            }
            respond(request, current);
        }
        return true;
    }

    /** Runs the trial of an operation over the turn's rows. */
    @FunctionalInterface
    interface TrialRunner {
        void run(TurnOperation operation, int effort, int guesses);
    }

    // ---- requests -----------------------------------------------------------------------------------------------

    /** Responds to a request that must not be evaluated, and returns whether it was one. */
    private boolean isReplayed(Request request) {
        var stamp = request.stamp();
        if (stamp == null) {
            return false;
        }
        var known = retries.respond(stamp, 0, entry.timestampMillis())
                .map(bytes -> entry.parse(Outcome.parser(), bytes))
                .orElse(retries.isInTurn(stamp) ? null : RequestEvaluator.OUT_OF_TURN);
        if (known == null) {
            return false;
        }
        responses.add(
                known.hasRejected()
                        ? List.of(Outcome.newBuilder()
                                .setBatchRejected(known.getRejected())
                                .build()
                                .toByteArray())
                        : known.getBatch().getOutcomesList().stream()
                                .map(ByteString::toByteArray)
                                .toList());
        return true;
    }

    private void end(Request request, List<byte[]> prefix, WriteDelay reason) {
        Invariant.check(
                reason != WriteDelay.ENTRY_FULL || !entry.isEmpty() || !responses.isEmpty(),
                "an operation does not fit into an empty turn, so it would be evaluated for ever");
        if (prefix.isEmpty()) {
            delayOfNext = Optional.of(reason);
        } else {
            respond(request, prefix);
            delayOfNext = responses.size() < requests.size() ? Optional.of(WriteDelay.ENTRY_FULL) : Optional.empty();
        }
    }

    private void respond(Request request, List<byte[]> prefix) {
        responses.add(prefix);
        var stamp = request.stamp();
        if (stamp != null) {
            var kept = BatchOutcome.newBuilder();
            prefix.forEach(outcome -> kept.addOutcomes(UnsafeByteOperations.unsafeWrap(outcome)));
            entry.countSessionOverhead(retries.overheadOf(stamp));
            retries.remember(
                    stamp, 0, Outcome.newBuilder().setBatch(kept).build().toByteArray(), entry.timestampMillis());
            if (prefix.size() == request.operations().size() && setAside.isEmpty()) {
                retries.markComplete(stamp);
            }
        }
        outcomes = null;
        setAside.clear();
    }

    // ---- operations ---------------------------------------------------------------------------------------------

    /** Runs the current operation. The result is never {@link Result.SetAside}. */
    private Result next(int connection, TrialRunner trials) {
        if (position >= operations.size() || entry.hasOutcomes() && entry.isFull()) {
            return new Result.Cut(WriteDelay.ENTRY_FULL);
        }
        var operation = operations.get(position);
        if (setAside.contains(connection)) {
            return runner.answer(RequestEvaluator.LOCKED);
        } else if (operation == null) {
            return runner.reject(ErrorReason.MALFORMED_OPERATION, RequestEvaluator.MALFORMED);
        } else if (operation.isInternal()) {
            return runInternal(operation.operation());
        }
        long nowNanos = timeLimit.clock().getAsLong();
        var result = runner.run(operation, nowNanos);
        if (result instanceof Result.SetAside) {
            setAside.add(connection);
            return runner.answer(RequestEvaluator.LOCKED);
        }
        return result instanceof Result.Stalled ? onStall(operation, trials, nowNanos) : result;
    }

    private Result runInternal(Operation operation) {
        var outcome = Outcome.newBuilder();
        if (operation.hasStepWanted()) {
            participants.onStepWanted(operation.getStepWanted().getPartition());
            outcome.setMarker(true);
        } else if (operation.hasRemoveExpired()) {
            outcome.setRemoveExpired(RemoveExpiredOutcome.getDefaultInstance());
        } else if (operation.hasCancel()) {
            outcome.setCanceled(true);
        } else {
            outcome.setMarker(true);
        }
        var result = runner.answer(outcome.build().toByteArray());
        if (operation.hasMarker() && result instanceof Result.Answered) {
            entry.effects().addMarkers(operation.getMarker());
        }
        return result;
    }

    /** Decides whether the turn waits for what an operation has missed, and if so looks for what else is needed. */
    private Result onStall(TurnOperation operation, TrialRunner trials, long nowNanos) {
        if (stalls++ == 0) {
            stalledNanos = nowNanos;
        }
        if (entry.hasOutcomes() && (nowNanos - begunNanos > TARGET_NANOS || hasTooManyRows())) {
            return new Result.Cut(WriteDelay.ENTRY_FULL);
        } else if (hasTooManyRows()) {
            return runner.reject(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "the request would read more than " + maxRowBytes(operation.operation())
                            + " bytes from several partitions, and had no effect; split it, or give its keys one hash tag");
        } else if (nowNanos - stalledNanos > timeLimit.nanos() + timeLimit.earnedNanos(rows.rowCount())) {
            return runner.reject(
                    ErrorReason.REQUEST_TOO_SLOW,
                    "the request exceeded the time limit of " + timeLimit.nanos() / 1_000_000
                            + " ms while it fetched rows"
                            + " from several partitions in " + stalls
                            + " round trips, and had no effect; split it, or give"
                            + " its keys one hash tag");
        }
        // In a chain of dependent reads, a trial finds no more than the run itself. So trials become rarer.
        if (stalls <= 4 || Integer.bitCount(stalls) == 1 || rows.rowCount() > stalls * GUESSES_PER_EFFORT / 10) {
            int effort = stalls <= 2 ? 1 : HIGH_EFFORT;
            trials.run(operation, effort, effort * GUESSES_PER_EFFORT);
        }
        if (lookAheads++ < MAX_LOOK_AHEADS) {
            lookAhead(trials);
        }
        return new Result.Stalled();
    }

    private void lookAhead(TrialRunner trials) {
        long fromNanos = timeLimit.clock().getAsLong();
        for (int i = position + 1; i < operations.size(); i++) {
            var later = operations.get(i);
            if (rows.hasManyKeys() || timeLimit.clock().getAsLong() - fromNanos > LOOK_AHEAD_NANOS) {
                break;
            } else if (later != null && !later.isInternal()) {
                trials.run(later, 1, GUESSES_AHEAD);
            }
        }
    }
}

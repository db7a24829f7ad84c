package io.aitta.kv;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.Invariant;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.BatchOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Evaluates the requests of one entry, exactly once and in order. A retry gets the outcomes of its first attempt, from
 * the {@link Deduplicator}.
 *
 * <p>Whatever holds an operation back returns {@link Delayed}, and this class reacts in one of two ways. A deferral
 * gives the operation and the later operations of its connection the outcome {@code deferred} or {@code locked}, and the entry continues.
 * Any other delay ends the entry before the operation. Either way, no operation overtakes an earlier one of its
 * connection.
 */
final class RequestEvaluator {
    private static final byte[] DEFERRED =
            Outcome.newBuilder().setDeferred(true).build().toByteArray();

    static final byte[] LOCKED = Outcome.newBuilder().setLocked(true).build().toByteArray();

    static final String MALFORMED = "the operation does not decode, or lacks its kind, a key or a condition's kind";

    static final Outcome OUT_OF_TURN =
            Rejected.outcome(ErrorReason.INVALID_SESSION, "the previous batch of the session is not complete");

    private final EntryBuilder entry;
    private final ExpiryDebt.Admits admits;
    private final Deduplicator retries;
    private final WaiterService waiters;
    private final PartitionLocks locks;

    /** Only the last response may lack outcomes for some operations of its request. */
    private final List<List<byte[]>> responses = new ArrayList<>();

    /** The connections that have a deferred operation in the current request, each with that operation's outcome. */
    private final Map<Integer, byte[]> deferredConnections = new HashMap<>();

    /** The connections that have a misrouted Redis command or transaction in the current request. */
    private final Set<Integer> misroutedConnections = new HashSet<>();

    private final Operation.Builder scratch = Operation.newBuilder();

    RequestEvaluator(
            EntryBuilder entry,
            ExpiryDebt.Admits admits,
            Deduplicator retries,
            WaiterService waiters,
            PartitionLocks locks) {
        this.entry = entry;
        this.admits = admits;
        this.retries = retries;
        this.waiters = waiters;
        this.locks = locks;
    }

    /**
     * What an entry has done with its requests.
     *
     * @param responses see {@link Evaluator.Result#responses}
     * @param end why the entry has ended before some operation; empty if it has all operations of all requests
     * @param isCut whether that operation belongs to the request of the last response
     */
    record Evaluated(List<List<byte[]>> responses, Optional<WriteDelay> end, boolean isCut) {
        /** See {@link Evaluator.Result#delay}. The request behind a cut request is not tried. */
        Optional<WriteDelay> delayOfNext(int requests) {
            if (!isCut) {
                return end;
            }
            return responses.size() < requests ? Optional.of(WriteDelay.ENTRY_FULL) : Optional.empty();
        }
    }

    /** Evaluates as many operations as the entry accepts. */
    Evaluated evaluate(List<Request> requests) {
        if (admits == ExpiryDebt.Admits.NOTHING && !requests.isEmpty()) {
            return new Evaluated(responses, Optional.of(WriteDelay.EXPIRY_DEBT), false);
        }
        for (var request : requests) {
            int begun = responses.size();
            var end = add(request);
            if (end.isPresent()) {
                Invariant.check(
                        end.get() != WriteDelay.ENTRY_FULL || !entry.isEmpty(),
                        "an operation does not fit into an empty entry, so it would be evaluated for ever");
                return new Evaluated(responses, end, responses.size() > begun);
            }
        }
        return new Evaluated(responses, Optional.empty(), false);
    }

    // ---- requests -----------------------------------------------------------------------------------------------

    /** Returns the reason if the entry ends before the request's last operation has an outcome. */
    private Optional<WriteDelay> add(Request request) {
        var stamp = request.stamp();
        var known = stamp == null ? Optional.<byte[]>empty() : retries.respond(stamp, 0, entry.timestampMillis());
        if (known.isPresent()) {
            responses.add(replay(request, entry.parse(Outcome.parser(), known.get())));
            return Optional.empty();
        }
        if (stamp != null && !retries.isInTurn(stamp)) {
            responses.add(replay(request, OUT_OF_TURN));
            return Optional.empty();
        }
        return addOperations(request);
    }

    private Optional<WriteDelay> addOperations(Request request) {
        var outcomes = new ArrayList<byte[]>(request.operations().size());
        var kept = BatchOutcome.newBuilder();
        var end = Optional.<WriteDelay>empty();
        deferredConnections.clear();
        misroutedConnections.clear();
        for (byte[] operation : request.operations()) {
            int tag = request.tags().isEmpty() ? 0 : request.tags().get(outcomes.size());
            if (!request.loading().isEmpty() && request.loading().contains(outcomes.size())) {
                deferredConnections.putIfAbsent(Deferral.connectionOf(tag), DEFERRED);
            }
            var verdict = addInOrder(operation, tag);
            if (!(verdict instanceof Verdict.Answered answered)) {
                end = Optional.of(((Delayed) verdict).reason());
                break;
            }
            outcomes.add(answered.outcome());
            if (request.stamp() != null) {
                locks.waits().onOutcome(request.stamp().getClientId(), tag, answered.outcome() == LOCKED);
            }
            kept.addOutcomes(
                    answered.isInOwnSession() ? ByteString.EMPTY : UnsafeByteOperations.unsafeWrap(answered.outcome()));
            waiters.serve(entry);
        }
        if (!outcomes.isEmpty()) {
            responses.add(outcomes);
            var stamp = request.stamp();
            if (stamp != null) {
                remember(stamp, kept, end.isEmpty() && outcomes.stream().noneMatch(WriteDelay::mustBeSentAgain));
            }
        }
        return end;
    }

    /** @param isComplete whether the lane will send none of the batch's operations again */
    private void remember(SessionStamp stamp, BatchOutcome.Builder outcomes, boolean isComplete) {
        entry.countSessionOverhead(retries.overheadOf(stamp));
        byte[] outcome = Outcome.newBuilder().setBatch(outcomes).build().toByteArray();
        retries.remember(stamp, 0, outcome, entry.timestampMillis());
        if (isComplete) {
            retries.markComplete(stamp);
        }
    }

    private List<byte[]> replay(Request request, Outcome known) {
        if (known.hasRejected()) {
            return List.of(Outcome.newBuilder()
                    .setBatchRejected(known.getRejected())
                    .build()
                    .toByteArray());
        }
        var outcomes = new ArrayList<byte[]>();
        for (var outcome : known.getBatch().getOutcomesList()) {
            outcomes.add(
                    outcome.isEmpty()
                            ? fromOwnSession(request.operations().get(outcomes.size()))
                            : outcome.toByteArray());
        }
        return outcomes;
    }

    /**
     * For a retried batch, looks up the outcome that an operation has in its own write session. The operation was
     * applied, so if that session has expired since, the result is {@code OUTCOME_UNKNOWN} and not an error that
     * implies no effect.
     */
    private byte[] fromOwnSession(byte[] encoded) {
        return OperationType.decode(encoded)
                .flatMap(operation -> retries.respond(
                        operation.getSession(), Operations.checksum(operation), entry.timestampMillis()))
                .filter(outcome -> !entry.parse(Outcome.parser(), outcome).hasRejected())
                .orElseGet(() -> Rejected.outcome(ErrorReason.OUTCOME_UNKNOWN, "its session has been forgotten")
                        .toByteArray());
    }

    // ---- operations ---------------------------------------------------------------------------------------------

    /** Evaluates or defers an operation. A {@link Delayed} result ends the entry. */
    private Verdict addInOrder(byte[] operation, int tag) {
        // End the entry if it is full, or if a waiter is ready but did not fit: a later operation must not take that
        // waiter's element.
        if (entry.hasOutcomes() && entry.isFull() || !entry.isEmpty() && waiters.hasReadyWaiter()) {
            return Delayed.ENTRY_FULL;
        }
        byte[] ofEarlier = deferredConnections.isEmpty() ? null : deferredConnections.get(Deferral.connectionOf(tag));
        if (ofEarlier != null) {
            return entry.answer(ofEarlier);
        }
        var verdict = add(operation, tag);
        if (verdict instanceof Delayed delayed && delayed.isDeferral()) {
            byte[] outcome = delayed.reason() == WriteDelay.KEY_LOCKED ? LOCKED : DEFERRED;
            deferredConnections.put(Deferral.connectionOf(tag), outcome);
            return entry.answer(outcome);
        }
        return verdict;
    }

    private Verdict add(byte[] encoded, int tag) {
        var operation = OperationType.decode(encoded, scratch)
                .filter(decoded -> !decoded.hasPoll())
                .orElse(null);
        if (operation == null) {
            return entry.answer(Rejected.outcome(ErrorReason.MALFORMED_OPERATION, MALFORMED));
        }
        if (operation.hasStep()) {
            return locks.step(operation.getStep(), entry);
        }

        int connection = Deferral.connectionOf(tag);
        if (connection == 0 || operation.hasWait() || operation.hasCancel() || operation.hasPutBack()) {
            return add(operation, Deferral.mayDefer(tag));
        }
        // A misrouted operation that can have several keys may run later at the coordinator. The following operations
        // of
        // its connection must not overtake it, so they count as misrouted too.
        if (!misroutedConnections.isEmpty() && misroutedConnections.contains(connection)) {
            return answerMisrouted();
        }
        var verdict = add(operation, Deferral.mayDefer(tag));
        if ((operation.hasRedis() || operation.hasTransaction())
                && verdict instanceof Verdict.Answered answered
                && WriteDelay.ofOutcome(answered.outcome()) == WriteDelay.MISROUTED) {
            misroutedConnections.add(connection);
        }
        return verdict;
    }

    private Verdict answerMisrouted() {
        return entry.answer(Rejected.outcome(ErrorReason.WRONG_PARTITION, WrongPartition.describe(entry.slots())));
    }

    private Verdict add(Operation operation, boolean mayDefer) {
        if (operation.hasWakeUpUsed()) {
            return waiters.onUsed(operation.getWakeUpUsed(), entry);
        }
        // Check the slots before looking up the session: the remembered outcome may come from an attempt that
        // covered fewer slots.
        if (operation.hasSlots() && !operation.getSlots().equals(SlotRanges.encode(entry.slots()))) {
            return answerMisrouted();
        }
        return operation.hasWait() || operation.hasCancel()
                ? waiters.add(operation, mayDefer, entry)
                : addWrite(operation, mayDefer);
    }

    private Verdict addWrite(Operation operation, boolean mayDefer) {
        int keysChecksum = operation.hasSession() ? Operations.checksum(operation) : 0;
        if (operation.hasSession()) {
            var known = retries.respond(operation.getSession(), keysChecksum, entry.timestampMillis());
            if (known.isPresent()) {
                return entry.answer(known.get());
            }
        }
        var execution = executeAfterPreempted(operation, mayDefer);
        if (!(execution instanceof Execution.Ran ran)) {
            return entry.answerUnsuccessful(execution);
        }
        if (admits != ExpiryDebt.Admits.ALL
                && !entry.isOperationSlow()
                && ExpiryDebt.expiryTimesIn(entry.ownChanges()) > 0) {
            entry.rollBack();
            return Delayed.EXPIRY_DEBT;
        }
        return keep(operation, ran.outcome().toByteArray(), keysChecksum);
    }

    /** Runs a write, but first serves the waiters whose held elements the write would discard. */
    private Execution executeAfterPreempted(Operation operation, boolean mayDefer) {
        var execution = entry.execute(operation, mayDefer);
        while (execution instanceof Execution.Ran && waiters.preempts(entry)) {
            entry.rollBack();
            execution = waiters.serve(entry) ? entry.execute(operation, mayDefer) : Delayed.ENTRY_FULL;
        }
        return execution;
    }

    /** Adds a write that has run to the entry, with its marker and its session's record, if they all fit. */
    private Verdict keep(Operation operation, byte[] outcome, int keysChecksum) {
        int overhead = (operation.hasSession() ? retries.overheadOf(operation.getSession()) : 0)
                + (operation.hasMarker() ? operation.getSerializedSize() : 0);
        if (!entry.keep(outcome, overhead)) {
            return Delayed.ENTRY_FULL;
        }
        if (operation.hasMarker()) {
            entry.effects().addMarkers(operation.getMarker());
        }
        if (operation.hasSession()) {
            retries.remember(operation.getSession(), keysChecksum, outcome, entry.timestampMillis());
        }
        return new Verdict.Answered(outcome, operation.hasSession());
    }
}

package io.aitta.kv;

import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.PinOperation;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.function.LongSupplier;

/** Evaluates the operations of one entry of a partition, in the order in which a {@link RequestCursor} yields them. */
final class RequestEvaluator {
    private final EntryBuilder entry;
    private final ExpiryDebt.Admission admission;
    private final Deduplicator retries;
    private final WaiterService waiters;
    private final PartitionLocks locks;
    private final PartitionLoad load;
    private final IntFunction<Optional<String>> pinRejection;

    /** The connections that have a misrouted Redis command or transaction in the current request. */
    private final Set<Integer> misroutedConnections = new HashSet<>();

    private final Operation.Builder scratch = Operation.newBuilder();
    private final List<Evaluator.Timed> timed = new ArrayList<>(0);

    RequestEvaluator(
            EntryBuilder entry,
            ExpiryDebt.Admission admission,
            Deduplicator retries,
            WaiterService waiters,
            PartitionLocks locks,
            PartitionLoad load,
            IntFunction<Optional<String>> pinRejection) {
        this.entry = entry;
        this.admission = admission;
        this.retries = retries;
        this.waiters = waiters;
        this.locks = locks;
        this.load = load;
        this.pinRejection = pinRejection;
    }

    /**
     * Evaluates as many operations as the entry accepts, and returns the cursor at its end.
     *
     * @param clock monotonic, in nanoseconds; only for {@link #timed}
     */
    RequestCursor evaluate(List<Request> requests, LongSupplier clock) {
        var cursor = new RequestCursor(requests, entry, retries);
        if (admission == ExpiryDebt.Admission.NOTHING && !requests.isEmpty()) {
            cursor.endFor(WriteDelay.EXPIRY_DEBT);
        }
        long nowNanos = clock.getAsLong();
        while (cursor.advance()) {
            var stamp = cursor.request().stamp();
            int tag = cursor.tag();
            if (cursor.position() == 0) {
                misroutedConnections.clear();
            }
            byte[] operation = cursor.request().operations().get(cursor.position());
            if (cursor.settle(addCurrent(cursor, tag)) instanceof Verdict.Answered answered) {
                if (stamp != null) {
                    locks.waits().onOutcome(stamp.getClientId(), tag, answered.outcome() == RequestCursor.LOCKED);
                }
                waiters.serve(entry);
            }
            long begunNanos = nowNanos;
            nowNanos = clock.getAsLong();
            if (nowNanos - begunNanos >= Evaluator.Timed.MIN_NANOS) {
                timed.add(new Evaluator.Timed(operation, nowNanos - begunNanos));
            }
        }
        return cursor;
    }

    /** See {@link Evaluator.Result#timed}. */
    List<Evaluator.Timed> timed() {
        return timed;
    }

    private Verdict addCurrent(RequestCursor cursor, int tag) {
        // A waiter is ready but did not fit. A later operation must not take that waiter's element.
        if (!entry.isEmpty() && waiters.hasReadyWaiter()) {
            return Delayed.ENTRY_FULL;
        }
        var deferral = cursor.deferral();
        return deferral != null ? deferral : add(cursor.request().operations().get(cursor.position()), tag);
    }

    private Verdict add(byte[] encoded, int tag) {
        var operation = OperationType.decode(encoded, entry.commands(), scratch)
                .filter(decoded -> !decoded.hasPoll())
                .orElse(null);
        if (operation == null) {
            return entry.answer(RequestCursor.MALFORMED);
        }
        if (operation.hasLock()) {
            return locks.evaluate(operation.getLock(), entry);
        }

        int connection = Deferral.connectionOf(tag);
        if (connection == 0 || operation.hasWait() || operation.hasCancel() || operation.hasPutBack()) {
            return add(operation, Deferral.mayDefer(tag));
        }
        // A misrouted operation that can have several keys may run later at the coordinator. The following operations
        // of its connection must not overtake it, so they count as misrouted too.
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
        return switch (operation.getKindCase()) {
            case RUN -> load.append(operation.getRun(), entry);
            case SEAL -> seal(operation.getSeal(), entry);
            case OPEN -> load.open(operation.getOpen(), entry);
            default ->
                operation.hasWait() || operation.hasCancel()
                        ? waiters.add(operation, mayDefer, entry)
                        : addWrite(operation, mayDefer);
        };
    }

    /**
     * A seal against reads also ends all blocked commands, each with the seal's rejection. Their nodes thus learn that the
     * commands have taken nothing, and may run them again in the next generation.
     */
    private Verdict seal(Seal wanted, EntryBuilder entry) {
        var verdict = load.seal(wanted, entry);
        if (load.sealLevel() == SealLevel.SEAL_LEVEL_ALL) {
            waiters.retryAll();
        }
        return verdict;
    }

    private Verdict addWrite(Operation operation, boolean mayDefer) {
        int keysChecksum = operation.hasSession() ? Operations.checksum(operation, entry.commands()) : 0;
        if (operation.hasSession()) {
            var known = retries.respond(operation.getSession(), keysChecksum, entry.timestampMillis());
            if (known.isPresent()) {
                return entry.answer(known.get());
            }
        }
        var execution = executeAfterPreempted(operation, mayDefer);
        if (execution instanceof Execution.Failed failed
                && FinalRejections.mustRemember(operation, failed.rejection())) {
            execution = entry.reject(operation, failed.rejection(), false);
        }
        if (!(execution instanceof Execution.Completed ran)) {
            return entry.answerUnsuccessful(execution);
        }
        if (admission != ExpiryDebt.Admission.ALL
                && !entry.isOperationSlow()
                && ExpiryDebt.expiryTimesIn(entry.ownChanges()) > 0) {
            entry.rollBack();
            return Delayed.EXPIRY_DEBT;
        }
        return operation.hasPin()
                ? keepPin(operation.getPin(), ran.outcome())
                : keep(operation, ran.outcome().toByteArray(), keysChecksum);
    }

    /** Runs a write, but first serves the waiters whose held elements the write would discard. */
    private Execution executeAfterPreempted(Operation operation, boolean mayDefer) {
        var execution = entry.execute(operation, mayDefer);
        while (execution instanceof Execution.Completed && waiters.preempts(entry)) {
            entry.rollBack();
            execution = waiters.serve(entry) ? entry.execute(operation, mayDefer) : Delayed.ENTRY_FULL;
        }
        return execution;
    }

    private Verdict keepPin(PinOperation operation, Outcome result) {
        byte[] outcome = result.toByteArray();
        if (!entry.keep(outcome, operation.getSerializedSize())) {
            return Delayed.ENTRY_FULL;
        }
        entry.effects().addAllPins(operation.getClosesList());
        // The response to a retry has the index of a later entry, so it must not describe the state.
        return Pins.log(operation.getPin(), entry.effects(), pinRejection)
                .map(why -> new Verdict.Answered(
                        Rejected.outcome(ErrorReason.TOO_MANY_SNAPSHOTS, why).toByteArray(), false))
                .orElseGet(() -> new Verdict.Answered(
                        outcome, result.toBuilder().clearParts().build().toByteArray()));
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
        return new Verdict.Answered(outcome, operation.hasSession() && !Operations.isRejection(outcome));
    }
}

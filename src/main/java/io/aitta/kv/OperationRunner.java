package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Iterables;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.RequestWatch;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs the operations of one entry, each completely or not at all, and turns their exceptions into an
 * {@link Execution}. So a bug in an operation fails only that request.
 *
 * <p>Two exceptions pass, because they say nothing about the operation: {@link RowReader.Failure} and
 * {@link Invariant.Broken}. After either one, the state of the evaluator cannot be trusted, and its replica must stop.
 */
final class OperationRunner {
    final CommandTable commands;
    private final WriteView keys;
    private final Deferral deferral;
    private final long position;
    private final boolean rejectsGrowth;
    private final Supplier<SealLevel> seal;
    private final List<RuntimeException> bugs = new ArrayList<>(0);

    /** Reused for the outcome of each operation, because this builder is several times as large as an outcome. */
    private final Outcome.Builder outcomes = Outcome.newBuilder();

    /**
     * @param position the entry's {@link LogTail#position}
     * @param rejectsGrowth whether a disk is nearly full
     */
    OperationRunner(
            CommandTable commands,
            WriteView keys,
            Deferral deferral,
            long position,
            boolean rejectsGrowth,
            Supplier<SealLevel> seal) {
        this.commands = commands;
        this.keys = keys;
        this.deferral = deferral;
        this.position = position;
        this.rejectsGrowth = rejectsGrowth;
        this.seal = seal;
    }

    SealLevel sealLevel() {
        return seal.get();
    }

    /** @param mayDefer whether to delay the operation instead of waiting for a slow disk */
    Execution run(Operation operation, boolean mayDefer) {
        return run(operation, null, mayDefer);
    }

    /**
     * Runs an operation again, only to remember its rejection. It completes with the final outcome, which the caller must keep
     * like that of any operation. If the request id has an outcome already, that one wins.
     */
    Execution reject(Operation operation, Outcome rejection, boolean mayDefer) {
        return run(operation, FinalRejections.mark(rejection), mayDefer);
    }

    /** @param rejection null to execute the operation */
    private Execution run(Operation operation, @Nullable Outcome rejection, boolean mayDefer) {
        checkNoneIsOpen();
        keys.begin(Operations.maxBytes(operation));
        if (!mayDefer && deferral.isDiskSlow()) {
            keys.rows().countDiskTime();
        }
        var execution = mayDefer ? attemptWithoutWaiting(operation, rejection) : attempt(operation, rejection);
        if (!(execution instanceof Execution.Completed)) {
            keys.rollBack();
        }
        return execution;
    }

    /** Invariant: the writes of an operation are committed or rolled back before the entry continues or ends. */
    void checkNoneIsOpen() {
        Invariant.check(!keys.hasWritten(), "the writes of an operation were neither committed nor rolled back");
    }

    /** The unexpected exceptions of the operations so far. These operations were rejected. */
    List<RuntimeException> bugs() {
        return bugs;
    }

    private Execution attemptWithoutWaiting(Operation operation, @Nullable Outcome rejection) {
        try {
            var execution = deferral.withoutWaiting(() -> attempt(operation, rejection));
            return execution instanceof Execution.Completed
                            && deferral.slowsDown(keys.writes().ownChanges())
                    ? Delayed.COLD_ROWS
                    : execution;
        } catch (RowReader.NotCached cold) {
            return Delayed.COLD_ROWS;
        }
    }

    private Execution attempt(Operation operation, @Nullable Outcome rejection) {
        var watch = keys.rows().watch();
        if (rejection == null && !watch.tryBegin(operation)) {
            return failed(ErrorReason.REQUEST_TOO_SLOW, RequestWatch.QUARANTINED);
        }
        try {
            var outcome = outcomeOf(operation, rejection);
            var level = seal.get();
            if (level != SealLevel.SEAL_LEVEL_NONE
                    && Seals.rejects(level, keys.writes().ownChanges())) {
                return new Execution.Failed(Seals.rejection(level));
            }
            return outcome.hasRejected() && rejection == null
                    ? new Execution.Failed(outcome)
                    : new Execution.Completed(outcome);
        } catch (Rejected rejected) {
            // If the table is sealed against reads, hide an error such as WRONG_TYPE, which would reveal outdated
            // content.
            return new Execution.Failed(
                    seal.get() == SealLevel.SEAL_LEVEL_ALL
                            ? Seals.rejection(SealLevel.SEAL_LEVEL_ALL)
                            : rejected.outcome());
        } catch (MeteredRows.LimitExceeded exceeded) {
            return failed(exceeded.reason, exceeded.getMessage());
        } catch (WorkMemory.Exhausted busy) {
            return Delayed.NO_WORK_MEMORY;
        } catch (KeyLocked locked) {
            return Delayed.KEY_LOCKED;
        } catch (WrongPartition foreignKey) {
            return failed(ErrorReason.WRONG_PARTITION, WrongPartition.describe(keys.slots()));
        } catch (RowReader.Failure | Invariant.Broken notOfTheOperation) {
            throw notOfTheOperation;
        } catch (RuntimeException bug) {
            bugs.add(bug);
            return failed(ErrorReason.INTERNAL, "the operation failed and had no effect: " + bug);
        } finally {
            if (rejection == null) {
                watch.end();
            }
        }
    }

    private Outcome outcomeOf(Operation operation, @Nullable Outcome rejection) throws Rejected {
        if (!operation.hasRequestId()) {
            return execute(operation, rejection);
        }
        var request = new RememberedRequests(operation, commands, keys);
        var known = request.find();
        if (known.isPresent()) {
            return known.get();
        }
        var outcome = execute(operation, rejection);
        request.remember(outcome);
        return outcome;
    }

    private Outcome execute(Operation operation, @Nullable Outcome rejection) throws Rejected {
        if (rejection == null && rejectsGrowth && Operations.adds(operation, commands)) {
            keys.requireDiskSpace();
        }
        var locked = keys.rows().locked();
        if (!locked.isEmpty() && Operations.keysOf(operation, commands).stream().anyMatch(locked::contains)) {
            // A script need not touch its declared keys. But the coordinator may be running an earlier attempt of this
            // very operation, whose outcome is not in the write session until the first key is released.
            throw new KeyLocked();
        }
        if (rejection != null) {
            return rejection;
        }
        var outcome = outcomes.clear();
        keys.run(operation, commands, outcome);
        if (operation.hasWait() && !keys.writes().ownChanges().isEmpty()) {
            // The last change is that of the source key. If the pop has deleted the key, the change has the
            // key's expiry time only as the time of the stale expiry index entry.
            var source = requireNonNull(Iterables.getLast(keys.writes().ownChanges()));
            outcome.setSourceExpiresAtMillis(Math.max(source.getExpiresAtMillis(), source.getStaleExpiryMillis()));
        }
        return outcome.setPublishedIn(keys.writes().hasPublished() ? position : 0)
                .build();
    }

    private static Execution failed(ErrorReason reason, String message) {
        return new Execution.Failed(Rejected.outcome(reason, message));
    }
}

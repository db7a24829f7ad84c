package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Makes the {@link Trial}s of reads and writes. A trial runs the same function as the request itself, so no command has to
 * declare its rows. The trial of a read ends early if it is slow or large, because the read itself may wait for the
 * disk. The trial of a write gets as far as the write would, if it is given the effort and the memory.
 *
 * @param applied the state of the replica
 * @param nowMillis the current time in Unix milliseconds, which decides whether keys have expired
 * @param nanos a monotonic clock
 */
public record Trials(
        CommandTable commands, ApplyStateRecord applied, EventOptions events, long nowMillis, LongSupplier nanos) {
    private static final long COMMAND_NANOS = 1_000_000_000;

    /**
     * The time limit for the trial of a script, at the least effort. It is shorter than {@link #COMMAND_NANOS}, because
     * a script may loop for ever on an invented row.
     */
    private static final long SCRIPT_NANOS = 100_000_000;

    /**
     * A pool that is always exhausted. A trial that needs more than a small request therefore ends, instead of taking
     * memory from real requests.
     */
    private static final WorkMemory NO_MEMORY = WorkMemory.strict(0);

    @FunctionalInterface
    private interface Attempt {
        void run() throws Rejected;
    }

    /** The trials of reads, which the caller is going to serve on a thread that may wait for the disk. */
    public List<Trial> ofReads(List<GetOperation> gets) {
        var trials = new ArrayList<Trial>();
        var ofValues = new ArrayList<GetOperation>();
        for (var get : gets) {
            if (get.hasSince()) {
                trials.addAll(ofReads(get.getSince().getGetsList()));
            } else if (readsOnlyValues(get)) {
                ofValues.add(get);
            } else {
                // A range is iterated sequentially, so prefetching it helps only in parallel with other reads. For a
                // single command, the trial stops at the first range, which would otherwise just be read twice.
                trials.add(
                        (rows, effort) -> read(get, gets.size() > 1 || get.hasAttempt() ? rows : withoutRanges(rows)));
            }
        }
        if (!ofValues.isEmpty()) {
            trials.add((rows, effort) -> {
                attempt(() -> ofValues.forEach(get -> keysOf(get).forEach(key -> rows.get(RowLayout.value(key)))));
                return Trial.End.INDEPENDENT;
            });
        }
        return trials;
    }

    private boolean readsOnlyValues(GetOperation get) {
        var request = get.getRedis();
        return Queries.needsOnlyValue(get)
                || request.getCommandsCount() == 1 && commands.readsOnlyValues(request.getCommands(0));
    }

    private List<ByteString> keysOf(GetOperation get) {
        return Queries.needsOnlyValue(get)
                ? List.of(get.getKey())
                : commands.keysOf(get.getRedis().getCommands(0));
    }

    private Trial.End read(GetOperation get, RowReader rows) {
        boolean hasScript = Operations.hasScript(get.getAttempt().getOperation());
        var limit = new TimeLimit(hasScript ? SCRIPT_NANOS : COMMAND_NANOS, nanos);
        attempt(() -> Queries.serve(
                get,
                commands,
                rows,
                SlotRanges.of(applied),
                ApplyStates.revisionOf(applied),
                ReadTime.at(nowMillis),
                limit,
                NO_MEMORY,
                Queries::rethrow));
        return Trial.End.DEPENDENT;
    }

    /**
     * @param encoded a serialized {@code aitta.record.v1.Operation}
     * @param limitNanos the time limit of the write itself
     * @param memory for a trial that needs more than a small request gets
     */
    public Trial ofWrite(byte[] encoded, long limitNanos, WorkMemory memory) {
        return (rows, effort) -> OperationType.decode(encoded, commands)
                .filter(operation -> OperationType.of(operation).hasAction())
                .map(operation ->
                        attempt(() -> write(operation, rows, timeLimit(operation, limitNanos, effort), memory)))
                .orElse(Trial.End.INDEPENDENT);
    }

    private TimeLimit timeLimit(Operation operation, long limitNanos, int effort) {
        long granted = effort * (Operations.hasScript(operation) ? SCRIPT_NANOS : COMMAND_NANOS);
        return new TimeLimit(effort == Trial.FULL_EFFORT ? limitNanos : Math.min(limitNanos, granted), nanos);
    }

    private void write(Operation operation, RowReader rows, TimeLimit limit, WorkMemory memory) throws Rejected {
        try (var claim = memory.claim()) {
            var metered = MeteredRows.ofEntry(rows, SlotRanges.of(applied), limit, claim, false, Optional.empty());
            write(operation, commands, WriteView.ofTrial(metered, applied, new LogClock(nowMillis), events));
        }
    }

    /**
     * Runs the trial of a write once, for a table's coordinator.
     *
     * @param rows the rows and the limits of the trial, which writes to these rows
     * @param revision the revision before the write
     * @param clock the time of the write; the trial does not advance this clock
     */
    public static void run(
            Operation operation, CommandTable commands, MeteredRows rows, long revision, LogClock clock) {
        var state = ApplyStateRecord.newBuilder()
                .setRevision(revision)
                .setMayHoldCollections(true)
                .build();
        attempt(() -> write(operation, commands, WriteView.ofTrial(rows, state, clock.copy(), EventOptions.NONE)));
    }

    private static void write(Operation operation, CommandTable commands, WriteView keys) throws Rejected {
        keys.begin(Operations.maxBytes(operation));
        if (operation.hasRequestId()) {
            new RememberedRequests(operation, commands, keys).touch();
        }
        keys.run(operation, commands, Outcome.newBuilder());
    }

    private static Trial.End attempt(Attempt attempt) {
        try {
            attempt.run();
        } catch (MeteredRows.LimitExceeded exceeded) {
            return exceeded.reason == ErrorReason.REQUEST_TOO_SLOW ? Trial.End.OUT_OF_TIME : Trial.End.DEPENDENT;
        } catch (Rejected | RuntimeException ended) {
            // Invented rows can cause any failure. A real failure will happen again when the request itself runs, and
            // is reported then. That includes a broken invariant, because a trial's state is its own and is dropped.
        }
        return Trial.End.DEPENDENT;
    }

    private static RowReader withoutRanges(RowReader rows) {
        return new RowReader() {
            @Override
            public byte @Nullable [] get(byte[] key) {
                return rows.get(key);
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                throw new NotCached();
            }

            @Override
            public Failure corrupt(String evidence) {
                return rows.corrupt(evidence);
            }
        };
    }
}

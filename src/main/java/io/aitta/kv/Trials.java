package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.kv.redis.DataCommand;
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
import io.aitta.proto.record.v1.RedisCommand;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Makes the {@link Trial}s of reads and writes. A trial runs the same function as the request itself, so no command has to
 * declare its rows. A trial ends early if it is slow, or needs more memory than a small request gets.
 *
 * @param applied the state of the replica
 * @param announcesExpired see {@link EvaluatorSettings#announcesExpired}
 * @param nowMillis the current time in Unix milliseconds, which decides whether keys have expired
 * @param nanos a monotonic clock
 */
public record Trials(ApplyStateRecord applied, boolean announcesExpired, long nowMillis, LongSupplier nanos) {
    private static final long COMMAND_NANOS = 1_000_000_000;

    /**
     * The time limit for the trial of a script. It is shorter than {@link #COMMAND_NANOS}, because a script may loop
     * for ever on an invented row.
     */
    private static final long SCRIPT_NANOS = 100_000_000;

    /**
     * A pool that is always exhausted. A trial that needs more than a small request therefore ends, instead of taking
     * memory from real requests.
     */
    private static final WorkMemory NO_MEMORY = new WorkMemory(0);

    static {
        NO_MEMORY.claim().add(1);
    }

    @FunctionalInterface
    private interface Attempt {
        void run() throws Rejected;
    }

    /** The trials of reads, which the caller is going to serve on a thread that may wait for the disk. */
    public List<Trial> ofReads(List<GetOperation> gets) {
        var trials = new ArrayList<Trial>();
        var ofValues = new ArrayList<GetOperation>();
        for (var get : gets) {
            if (readsOnlyValues(get)) {
                ofValues.add(get);
            } else {
                // A range is iterated sequentially, so loading it ahead helps only in parallel with other reads. For a
                // single read, the trial stops at the first range, which would otherwise just be read twice.
                trials.add(rows -> read(get, gets.size() > 1 ? rows : withoutRanges(rows)));
            }
        }
        if (!ofValues.isEmpty()) {
            trials.add(rows -> {
                attempt(() -> ofValues.forEach(get -> keysOf(get).forEach(key -> rows.get(RowLayout.value(key)))));
                return false;
            });
        }
        return trials;
    }

    private static boolean readsOnlyValues(GetOperation get) {
        var request = get.getRedis();
        var command = request.getCommandsCount() == 1 ? DataCommands.find(request.getCommands(0)) : null;
        return Queries.needsOnlyValue(get) || command != null && command.access() == DataCommand.Access.READ_VALUE;
    }

    private static List<ByteString> keysOf(GetOperation get) {
        return Queries.needsOnlyValue(get)
                ? List.of(get.getKey())
                : DataCommands.keysOf(get.getRedis().getCommands(0));
    }

    private boolean read(GetOperation get, RowReader rows) {
        var limit = new TimeLimit(COMMAND_NANOS, nanos);
        attempt(() ->
                Queries.serve(get, rows, SlotRanges.of(applied), applied.getRevision(), nowMillis, limit, NO_MEMORY));
        return true;
    }

    /** @param encoded a serialized {@code aitta.record.v1.Operation} */
    public Trial ofWrite(byte[] encoded) {
        return rows -> {
            OperationType.decode(encoded)
                    .filter(operation -> !operation.hasCancel() && !operation.hasPoll())
                    .ifPresent(operation -> attempt(() -> write(operation, rows)));
            return true;
        };
    }

    private void write(Operation operation, RowReader rows) throws Rejected {
        boolean hasScript = operation.getRedis().getCommandsList().stream().anyMatch(RedisCommand::hasScript);
        var limit = new TimeLimit(hasScript ? SCRIPT_NANOS : COMMAND_NANOS, nanos);
        var metered =
                MeteredRows.ofEntry(rows, SlotRanges.of(applied), limit, NO_MEMORY.claim(), false, Optional.empty());
        var keys = WriteView.ofTrial(metered, applied, nowMillis, announcesExpired);
        keys.begin(Operations.maxBytes(operation));
        OperationType.of(operation).action().run(operation, keys, Outcome.newBuilder());
    }

    private static void attempt(Attempt attempt) {
        try {
            attempt.run();
        } catch (Rejected | RuntimeException ended) {
            // Invented rows can cause any failure. A real failure will happen again when the request itself runs, and
            // is reported then. That includes a broken invariant, because a trial's state is its own and is dropped.
        }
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

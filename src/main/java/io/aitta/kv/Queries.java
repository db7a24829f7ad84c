package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.leases.LeaseReads;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.KeyLocked;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.space.WrongPartition;
import io.aitta.kv.types.Strings;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Serves reads on any replica. A Redis command runs as on the primary, but over a {@link ReadView}.
 *
 * <p>A bug in a command fails only that command: its reply is an error, and the argument {@code onBug} gets the exception, for
 * the log. An {@link Invariant.Broken} is thrown instead, because the replica's data may be wrong.
 */
public final class Queries {
    private static final int BATCH_BYTES = 4 << 20;

    private Queries() {}

    /**
     * Whether a read needs nothing but the value of its key, so that the store can serve many such reads with one
     * multi-get. The value is a single row, unless the read {@link #needsChunks}.
     */
    public static boolean needsOnlyValue(GetOperation get) {
        // A get with no field at all reads the empty key, for MGET or EXISTS in a split table.
        return !get.getKey().isEmpty()
                || !(get.hasRedis() || get.hasRows() || get.hasSince() || get.hasAttempt() || get.hasLeases());
    }

    /** Whether a read only renews leases or claims, which must not wait behind other requests. */
    public static boolean onlyRenews(GetOperation get) {
        return get.hasLeases() && LeaseReads.onlyRenews(get.getLeases());
    }

    /** Whether a read that {@link #needsOnlyValue} cannot be served from its key's row alone. */
    public static boolean needsChunks(GetOperation get, Optional<StoredValue> stored) {
        return stored.isPresent() && Chunks.isChunked(stored.get()) && !get.getOmitsBytes();
    }

    /** The size up to which a read returns a large bitmap whole. */
    static int maxWholeBytes(GetOperation get) {
        if (get.hasRedis()) {
            return KeySpace.maxBytes(get.getRedis().getTable());
        } else if (get.hasAttempt()) {
            return Operations.maxBytes(get.getAttempt().getOperation());
        }
        return get.getMaxWholeBytes() == 0 ? SizeLimits.DEFAULT_REQUEST : get.getMaxWholeBytes();
    }

    /**
     * The limit in bytes for the results of a batch of reads. Once the results so far reach this size, the replica
     * leaves out the remaining reads.
     */
    public static long maxBytes(List<GetOperation> gets) {
        var first = gets.get(0);
        return first.hasRedis() || first.getMaxReplyBytes() == 0 ? BATCH_BYTES : first.getMaxReplyBytes();
    }

    /**
     * Serves a read that {@link #needsOnlyValue}, unless it {@link #needsChunks}.
     *
     * @param stored the key's row, expired or not
     */
    public static GetOutcome serve(
            GetOperation get,
            CommandTable commands,
            Optional<StoredValue> stored,
            ReadTime time,
            Consumer<RuntimeException> onBug) {
        stored.ifPresent(time::check);
        Function<ByteString, Optional<StoredValue>> onlyKey = key -> {
            Invariant.check(key.equals(get.getKey()), "a read of one value reads another key");
            return stored;
        };
        return serve(get, commands, new ReadView(onlyKey, time.millis()), null, onBug);
    }

    /**
     * Serves any read.
     *
     * @param rows must not change during the call
     * @param revision the rows include all writes up to this revision, and perhaps later ones
     * @throws RowReader.Failure if the rows cannot be read
     * @throws WorkMemory.Exhausted if there is no memory for a large reply now
     */
    public static GetOutcome serve(
            GetOperation get,
            CommandTable commands,
            RowReader rows,
            SlotRange slots,
            long revision,
            ReadTime time,
            TimeLimit timeLimit,
            WorkMemory memory,
            Consumer<RuntimeException> onBug) {
        if (get.hasRows()) {
            return GetOutcome.newBuilder()
                    .setRows(LockedRows.serve(get.getRows(), rows))
                    .build();
        }
        try (var claim = memory.claim()) {
            var metered = MeteredRows.ofRead(rows, slots, timeLimit, claim);
            metered.limitTo(maxWholeBytes(get));
            if (get.hasLeases()) {
                return GetOutcome.newBuilder()
                        .setLeases(LeaseReads.fromRows(new ReadView(metered, revision, time, false), get.getLeases()))
                        .build();
            }
            return get.hasAttempt()
                    ? ReadAttempts.serve(get.getAttempt(), commands, metered, revision, time, onBug)
                    : serve(get, commands, new ReadView(metered, revision, time, false), claim::add, onBug);
        }
    }

    /**
     * The keys as of one time, for a reader that is not a command, such as a search.
     *
     * @param nowMillis 0 to see expired keys too
     */
    public static KeySpace keys(MeteredRows rows, long revision, long nowMillis) {
        return new ReadView(rows, revision, nowMillis);
    }

    /** @param memory see {@link CommandTable#read} */
    static GetOutcome serve(
            GetOperation get,
            CommandTable commands,
            KeySpace keys,
            @Nullable LongConsumer memory,
            Consumer<RuntimeException> onBug) {
        var outcome = GetOutcome.newBuilder();
        if (get.hasRedis()) {
            run(get, commands, keys, memory, outcome, onBug);
            outcome.setHits(keys.lookups().hits()).setMisses(keys.lookups().misses());
        } else {
            keys.get(get.getKey())
                    .map(row -> get.getOmitsBytes() ? Chunks.withoutBytes(row) : wholeOrHeader(keys, get.getKey(), row))
                    .ifPresent(outcome::setValue);
        }
        return outcome.build();
    }

    private static StoredValue wholeOrHeader(KeySpace keys, ByteString key, StoredValue row) {
        return Strings.isTooLargeToRead(keys, row) ? row : Strings.whole(keys, key, row);
    }

    private static void run(
            GetOperation get,
            CommandTable commands,
            KeySpace keys,
            @Nullable LongConsumer memory,
            GetOutcome.Builder outcome,
            Consumer<RuntimeException> onBug) {
        try {
            if (!commands.isComplete(get.getRedis())) {
                throw new Rejected(ErrorReason.MALFORMED_OPERATION, "the replica does not know the command");
            }
            commands.read(get, keys, memory, outcome);
        } catch (Rejected rejected) {
            outcome.setRedis(commands.error(rejected.reason(), rejected.getMessage()));
        } catch (MeteredRows.LimitExceeded exceeded) {
            outcome.setRedis(commands.error(exceeded.reason, exceeded.getMessage()));
        } catch (RowReader.Failure | WrongPartition | KeyLocked | WorkMemory.Exhausted | Invariant.Broken failure) {
            throw failure;
        } catch (RuntimeException bug) {
            onBug.accept(bug);
            outcome.setRedis(commands.error(ErrorReason.INTERNAL, "the command failed: " + bug));
        }
    }

    /** The {@code onBug} of a caller that serves a single request, and handles unexpected exceptions itself. */
    static void rethrow(RuntimeException bug) {
        throw bug;
    }
}

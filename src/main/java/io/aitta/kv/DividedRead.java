package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.SlotMap;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A request that only reads, divided into gets of one partition each, for a {@link WatermarkReader}, and the function that
 * combines their outcomes on the client's node.
 */
public final class DividedRead {
    public record Part(int partition, GetOperation get) {}

    @FunctionalInterface
    public interface Combiner {
        /** Removes the outcomes of its parts from {@code found}. Null if the request needs the coordinator after all. */
        @Nullable
        Outcome combine(Queue<GetOutcome> found, long nowMillis);
    }

    private final List<Part> parts;
    private final TableSettings table;
    private final Combiner combiner;

    public DividedRead(List<Part> parts, TableSettings table, Combiner combiner) {
        this.parts = parts;
        this.table = table;
        this.combiner = combiner;
    }

    /** At least one. */
    public List<Part> parts() {
        return parts;
    }

    public int maxBytes() {
        return KeySpace.maxBytes(table);
    }

    /** See {@link Combiner#combine}. */
    public @Nullable Outcome combine(Queue<GetOutcome> found, long nowMillis) {
        return combiner.combine(found, nowMillis);
    }

    /**
     * A command that reads the value of each of its keys once, in order, as MGET does.
     *
     * @param omitsBytes whether the command needs only the types and versions of the values
     */
    public static DividedRead byKey(GetOperation get, CommandTable commands, boolean omitsBytes, SlotMap slots) {
        var table = get.getRedis().getTable();
        var keys = commands.keysOf(get.getRedis().getCommands(0));
        // The values are consumed from a queue, so each can be garbage collected as soon as it has been copied into the
        // reply.
        // The reader has claimed their memory already.
        return new DividedRead(
                valuesOf(keys, key -> omitsBytes, table, slots),
                table,
                (found, nowMillis) -> outcomeOf(Queries.serve(
                        get, commands, new ReadView(inOrder(keys, found), 0), bytes -> {}, Queries::rethrow)));
    }

    private static Function<ByteString, Optional<StoredValue>> inOrder(List<ByteString> keys, Queue<GetOutcome> found) {
        var expected = keys.iterator();
        return key -> {
            Invariant.check(
                    key.equals(expected.next()), "a command that is divided by key reads its keys out of order");
            return valueOf(found.remove());
        };
    }

    /** The result of a Redis read, in the form in which the coordinator returns it. */
    public static Outcome outcomeOf(GetOutcome found) {
        var outcome = Outcome.newBuilder()
                .setRedis(found.getRedis())
                .setHits(found.getHits())
                .setMisses(found.getMisses());
        return (found.hasPacked() ? outcome.setPacked(found.getPacked()) : outcome).build();
    }

    /**
     * @param operation a gRPC transaction that {@linkplain Operations#onlyReads only reads}
     * @return null if it has a range, which only locks protect against phantoms
     */
    public static @Nullable DividedRead ofTransaction(Operation operation, SlotMap slots) {
        var request = operation.getTransaction();
        if (!Transactions.ranges(request).isEmpty()) {
            return null;
        }
        var keys = Transactions.WRITE.keys(request).stream().distinct().toList();
        var needBytes = Transactions.keysWithReadValues(request);
        return new DividedRead(
                valuesOf(keys, key -> !needBytes.contains(key), operation.getTable(), slots),
                operation.getTable(),
                (found, nowMillis) -> {
                    var values = new HashMap<ByteString, StoredValue>();
                    keys.forEach(key -> valueOf(found.remove()).ifPresent(value -> values.put(key, value)));
                    // The partitions have decided what has expired, so the node's time must not expire a further value.
                    long millis = values.values().stream()
                            .mapToLong(value -> value.getExpiresAtMillis() - 1)
                            .filter(last -> last >= 0)
                            .reduce(nowMillis, Math::min);
                    var view = new ReadView(key -> Optional.ofNullable(values.get(key)), millis);
                    try {
                        return Outcome.newBuilder()
                                .setTransaction(
                                        Transactions.run(new KeyWrites(view, operation.getTable(), null), request))
                                .build();
                    } catch (Rejected rejected) {
                        return rejected.outcome();
                    } catch (MeteredRows.LimitExceeded exceeded) {
                        return Rejected.outcome(exceeded.reason, exceeded.getMessage());
                    }
                });
    }

    /** The gets that fetch the values of keys, in order. */
    public static List<Part> valuesOf(
            List<ByteString> keys, Predicate<ByteString> omitsBytes, TableSettings table, SlotMap slots) {
        var parts = new ArrayList<Part>(keys.size());
        for (var key : keys) {
            var get = GetOperation.newBuilder()
                    .setKey(key)
                    .setOmitsBytes(omitsBytes.test(key))
                    .setMaxWholeBytes(table.getMaxRequestBytes());
            parts.add(new Part(slots.partitionOf(key.toByteArray()), get.build()));
        }
        return parts;
    }

    private static Optional<StoredValue> valueOf(GetOutcome found) {
        return found.hasValue() ? Optional.of(found.getValue()) : Optional.empty();
    }
}

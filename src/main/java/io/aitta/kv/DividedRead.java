package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotMap;
import io.aitta.kv.redis.Blocking;
import io.aitta.kv.redis.DataCommand;
import io.aitta.kv.redis.Replies;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.SplittableRandom;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A request that only reads, divided into gets of one partition each, for a {@link WatermarkReader}. A command whose keys
 * are in one partition runs there. MGET, EXISTS and gRPC transactions fetch their values, and the client's node builds the
 * reply. Commands that compute over several partitions, such as SINTER, cannot be divided.
 *
 * <p>The factories return null for a request that cannot be divided.
 */
public final class DividedRead {
    public record Part(int partition, GetOperation get) {}

    @FunctionalInterface
    private interface Combiner {
        /** Removes the outcomes of its parts from {@code found}. Null if the request needs the coordinator after all. */
        @Nullable
        Outcome combine(Queue<GetOutcome> found, long nowMillis);
    }

    private static final Outcome NIL =
            Outcome.newBuilder().setRedis(Replies.NIL_ARRAY).build();

    private final List<Part> parts;
    private final TableSettings table;
    private final Combiner combiner;

    private DividedRead(List<Part> parts, TableSettings table, Combiner combiner) {
        this.parts = parts;
        this.table = table;
        this.combiner = combiner;
    }

    /** At least one. */
    public List<Part> parts() {
        return parts;
    }

    int maxBytes() {
        return KeySpace.maxBytes(table);
    }

    /** See {@link Combiner#combine}. */
    @Nullable
    Outcome combine(Queue<GetOutcome> found, long nowMillis) {
        return combiner.combine(found, nowMillis);
    }

    // ---- Redis --------------------------------------------------------------------------------------------------

    /** Whether a request can be divided wherever the table is split, so that it normally needs no coordinator. */
    public static boolean isAlwaysDivisible(RedisRequest request) {
        return request.getWatchedCount() == 0
                && request.getCommandsList().stream()
                        .allMatch(command -> readsDeclaredKeys(command)
                                && (DataCommands.definitionOf(command).split() == DataCommand.Split.BY_KEY
                                        || DataCommands.keysOf(command).stream()
                                                        .map(key -> KeyHash.bucketOf(key.toByteArray()))
                                                        .distinct()
                                                        .count()
                                                == 1));
    }

    /** Whether a command changes nothing, and depends on nothing but the keys that it names. */
    private static boolean readsDeclaredKeys(RedisCommand command) {
        var definition = DataCommands.definitionOf(command);
        return definition.isRead()
                && !definition.name().equals("sort_ro")
                && !definition.name().equals("watch")
                && !definition.keyPositions(command).isEmpty();
    }

    /** @param get a Redis command or transaction */
    public static @Nullable DividedRead of(GetOperation get, SlotMap slots) {
        var request = get.getRedis();
        if (request.getWatchedCount() > 0 || request.getCommandsCount() == 0) {
            return null;
        }
        return request.getTransaction() ? ofMulti(request, slots) : ofCommand(get, slots);
    }

    private static @Nullable DividedRead ofCommand(GetOperation get, SlotMap slots) {
        var table = get.getRedis().getTable();
        var command = get.getRedis().getCommands(0);
        if (!readsDeclaredKeys(command)) {
            return null;
        }

        var definition = DataCommands.definitionOf(command);
        var keys = definition.keysOf(command);
        if (definition.split() == DataCommand.Split.BY_KEY) {
            boolean omitsBytes = definition.access() != DataCommand.Access.READ_VALUE;
            // The command reads each key once, in order. So the values are consumed from a queue, and each can be
            // garbage collected as soon as it has been copied into the reply.
            return new DividedRead(
                    valuesOf(keys, key -> omitsBytes, table, slots),
                    table,
                    (found, nowMillis) ->
                            outcomeOf(Queries.serve(get, new ReadView(inOrder(keys, found), 0), Queries::rethrow)));
        }

        int partition = slots.partitionOf(keys.get(0).toByteArray());
        if (keys.size() == 1 || keys.stream().allMatch(key -> slots.partitionOf(key.toByteArray()) == partition)) {
            return new DividedRead(
                    List.of(new Part(partition, get)), table, (found, nowMillis) -> outcomeOf(found.remove()));
        }
        return definition.name().equals("xread") && !get.getRedis().getTransaction()
                ? ofIdleStreams(get.getRedis(), slots)
                : null;
    }

    private static Function<ByteString, Optional<StoredValue>> inOrder(List<ByteString> keys, Queue<GetOutcome> found) {
        var expected = keys.iterator();
        return key -> {
            Invariant.check(
                    key.equals(expected.next()), "a command that is divided by key reads its keys out of order");
            return valueOf(found.remove());
        };
    }

    /** Each command is a transaction of its own, so that it behaves as it does within MULTI. */
    private static @Nullable DividedRead ofMulti(RedisRequest request, SlotMap slots) {
        var commands = new ArrayList<DividedRead>();
        var parts = new ArrayList<Part>();
        var seeds = new SplittableRandom(DataCommands.seedOf(request));
        for (var command : request.getCommandsList()) {
            var alone = DataCommands.withSeed(request.toBuilder(), seeds.nextLong())
                    .clearCommands()
                    .addCommands(command);
            var divided = ofCommand(GetOperation.newBuilder().setRedis(alone).build(), slots);
            if (divided == null) {
                return null;
            }
            commands.add(divided);
            parts.addAll(divided.parts);
        }
        return new DividedRead(
                parts, request.getTable(), (found, nowMillis) -> concatenate(commands, found, nowMillis));
    }

    private static @Nullable Outcome concatenate(List<DividedRead> commands, Queue<GetOutcome> found, long nowMillis) {
        var all = Outcome.newBuilder();
        var replies = Replies.array();
        long bytes = 0;
        for (var command : commands) {
            var one = requireNonNull(command.combine(found, nowMillis));
            bytes += Replies.heapBytes(one.getRedis());
            if (one.getRedis().getKind() != RedisReply.Kind.ARRAY || bytes > command.maxBytes()) {
                // Fall back to the coordinator, which rejects the whole transaction if it exceeds a limit.
                return null;
            }
            replies.addElements(one.getRedis().getElements(0));
            all.setHits(all.getHits() + one.getHits()).setMisses(all.getMisses() + one.getMisses());
        }
        return all.setRedis(replies).build();
    }

    /** The result of a Redis read, in the form in which the coordinator returns it. */
    public static Outcome outcomeOf(GetOutcome found) {
        var outcome = Outcome.newBuilder()
                .setRedis(found.getRedis())
                .setHits(found.getHits())
                .setMisses(found.getMisses());
        return (found.hasPacked() ? outcome.setPacked(found.getPacked()) : outcome).build();
    }

    // ---- blocking commands --------------------------------------------------------------------------------------

    /**
     * A read that checks, without locks, whether a blocking command would block. Its outcome is nil if the command
     * would find no element. Otherwise it has no outcome, and the command must run at the coordinator. Null for
     * XREADGROUP, which creates its consumer even if it finds nothing.
     */
    public static @Nullable DividedRead ofPrecheck(RedisRequest request, SlotMap slots) {
        var blocking = DataCommands.blocking(request.getCommands(0)).orElseThrow();
        if (blocking.type() == ValueType.VALUE_TYPE_STREAM) {
            return blocking.group().isEmpty() ? ofIdleStreams(request, slots) : null;
        }
        return new DividedRead(
                valuesOf(blocking.keys(), key -> true, request.getTable(), slots),
                request.getTable(),
                (found, nowMillis) -> found.stream().anyMatch(GetOutcome::hasValue) ? null : NIL);
    }

    /** Whether a request needs no coordinator as long as it finds nothing: XREAD, or a command with a {@linkplain #ofPrecheck precheck}. */
    public static boolean canFindNothing(RedisRequest request) {
        if (request.getTransaction()) {
            return false;
        }
        var command = request.getCommands(0);
        return DataCommands.definitionOf(command).name().equals("xread")
                || DataCommands.blocking(command)
                        .filter(blocking -> blocking.type() != ValueType.VALUE_TYPE_STREAM)
                        .isPresent();
    }

    /** An XREAD, which has an outcome only if none of its streams has a new entry. */
    private static DividedRead ofIdleStreams(RedisRequest request, SlotMap slots) {
        var keys = DataCommands.keysOf(request.getCommands(0));
        var parts = new ArrayList<Part>();
        for (int i = 0; i < keys.size(); i++) {
            var ofStream =
                    request.toBuilder().setCommands(0, StandIns.ofStream(request.getCommands(0), keys.size(), i));
            parts.add(new Part(
                    slots.partitionOf(keys.get(i).toByteArray()),
                    GetOperation.newBuilder().setRedis(ofStream).build()));
        }
        return new DividedRead(
                parts,
                request.getTable(),
                (found, nowMillis) -> found.stream().allMatch(each -> Blocking.isNil(each.getRedis()))
                        ? NIL.toBuilder()
                                .setHits(found.stream()
                                        .mapToInt(GetOutcome::getHits)
                                        .sum())
                                .setMisses(found.stream()
                                        .mapToInt(GetOutcome::getMisses)
                                        .sum())
                                .build()
                        : null);
    }

    // ---- gRPC ---------------------------------------------------------------------------------------------------

    /** Like {@link #isAlwaysDivisible(RedisRequest)}, for a gRPC write. */
    public static boolean isAlwaysDivisible(Operation operation) {
        return Operations.onlyReads(operation);
    }

    /** @param operation a gRPC transaction with keys that {@linkplain Operations#onlyReads only reads} */
    public static @Nullable DividedRead ofTransaction(Operation operation, SlotMap slots) {
        var request = operation.getTransaction();
        var keys = Operations.keysOf(operation).stream().distinct().toList();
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
                                .setTransaction(Transactions.run(new KeyWrites(view, operation.getTable()), request))
                                .build();
                    } catch (Rejected rejected) {
                        return rejected.outcome();
                    } catch (MeteredRows.LimitExceeded exceeded) {
                        return Rejected.outcome(exceeded.reason, exceeded.getMessage());
                    }
                });
    }

    private static List<Part> valuesOf(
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

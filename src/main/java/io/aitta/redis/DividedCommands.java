package io.aitta.redis;

import static java.util.Objects.requireNonNull;

import io.aitta.common.KeyHash;
import io.aitta.common.SlotMap;
import io.aitta.kv.Blocking;
import io.aitta.kv.DividedRead;
import io.aitta.kv.DividedRead.Part;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.DataCommand;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.commands.streams.StreamRead;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.SplittableRandom;
import org.jspecify.annotations.Nullable;

/**
 * Divides the commands that only read into a {@link DividedRead}. A command whose keys are in one partition runs there. MGET
 * and EXISTS fetch their values, and the client's node builds the reply. Commands that compute over several partitions, such
 * as SINTER, cannot be divided: the factories return null for them.
 */
public final class DividedCommands {
    private static final Outcome NIL =
            Outcome.newBuilder().setRedis(Replies.NIL_ARRAY).build();

    private DividedCommands() {}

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
            return DividedRead.byKey(get, DataCommands.TABLE, omitsBytes, slots);
        }

        int partition = slots.partitionOf(keys.get(0).toByteArray());
        if (keys.size() == 1 || keys.stream().allMatch(key -> slots.partitionOf(key.toByteArray()) == partition)) {
            return new DividedRead(
                    List.of(new Part(partition, get)),
                    table,
                    (found, nowMillis) -> DividedRead.outcomeOf(found.remove()));
        }
        return definition.name().equals("xread") && !get.getRedis().getTransaction()
                ? ofIdleStreams(get.getRedis(), slots)
                : null;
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
            parts.addAll(divided.parts());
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
                DividedRead.valuesOf(blocking.keys(), key -> true, request.getTable(), slots),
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
                    request.toBuilder().setCommands(0, StreamRead.ofStream(request.getCommands(0), keys.size(), i));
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
}

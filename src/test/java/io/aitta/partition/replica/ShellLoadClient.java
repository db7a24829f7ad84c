package io.aitta.partition.replica;

import static io.aitta.partition.replica.ShellLoadModel.HOT_KEYS;
import static io.aitta.sim.World.MILLI;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.common.collect.Iterables;
import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.partition.replica.ShellLoads.Situation;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.SpanningReply;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DividedCommands;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/** A client that uses whichever generation its node takes for the table, and shows all responses to the {@link ShellLoadModel}. */
final class ShellLoadClient {
    private static final long DEADLINE = 300 * MILLI;

    /** The last writes to this key are also in {@link #LIST}. */
    private static final String LISTED_KEY = HOT_KEYS.get(0);

    private static final String LIST = LISTED_KEY + "-list";
    private static final int LIST_LENGTH = 3;

    /** A write with a session. It ends with a GET of each key, and TIME. */
    private record Stamped(
            ShellLoadModel.Before before, List<String> keys, List<RedisCommand> commands, SessionStamp stamp) {}

    private final ShellNode node;
    private final ShellLoads loads;
    private final ShellWorld world;
    private final ShellLoadModel model;

    /** Null if the next write begins a new session. */
    private SessionStamp.Builder session;

    /** The last acknowledged write. The client repeats it after a switch, as if its response had been lost. */
    private Stamped repeatable;

    private CompletableFuture<?> call = completedFuture(null);
    private ShellProcess asked;
    private long sessionsFromMillis;
    private boolean hasWritten;
    private boolean hasAudited;

    ShellLoadClient(ShellNode node, ShellLoads loads) {
        this.node = node;
        this.loads = loads;
        this.world = loads.world;
        this.model = loads.model;
    }

    void keepCalling() {
        world.time.after(world.random.nextLong((loads.isSwitching() ? 3 : 20) * MILLI), () -> {
            boolean isWanted = world.isQuiet() ? !hasSucceeded() : !world.skipsCall();
            if (isWanted && node.isUp() && (call.isDone() || asked.virtual.isEnded())) {
                asked = node.process().orElseThrow();
                call = nextCall().toCompletableFuture();
                loads.watch(call);
            }
            keepCalling();
        });
    }

    /** In the quiet phase, the client calls until a write and an audit have succeeded since this method. */
    void expectSuccess() {
        hasWritten = false;
        hasAudited = false;
    }

    boolean hasSucceeded() {
        return hasWritten && hasAudited;
    }

    private CompletionStage<?> nextCall() {
        if (loads.readsWhileCutOff) {
            // Any other call would block the client while its node is cut off.
            return read(ReadLevel.EVENTUAL);
        }
        if (repeatable != null && repeatable.before().generation() < table().tableEpoch()) {
            var write = repeatable;
            repeatable = null;
            loads.note(Situation.RETRY_AFTER_SWITCH);
            return send(write);
        }
        return switch (world.random.nextInt(8)) {
            case 0 -> audit();
            case 1 -> readAcross();
            case 2 -> read(ReadLevel.STRONG);
            case 3, 4 -> read(world.pick(List.of(ReadLevel.EVENTUAL, new ReadLevel.Session(0))));
            // An empty table gets its first key at the worst time for a load that needs it empty.
            default -> !loads.staysEmpty() || loads.isSwitching() || world.isQuiet() ? write() : read(ReadLevel.STRONG);
        };
    }

    private PartitionId table() {
        return node.ownerOf(LISTED_KEY);
    }

    // ---- reads --------------------------------------------------------------------------------------------------

    private CompletionStage<?> read(ReadLevel level) {
        String key = world.pick(world.random.nextBoolean() ? HOT_KEYS : ShellLoadModel.KEYS);
        var partition = node.ownerOf(key);
        var before = model.now();
        if (partition.tableEpoch() < before.generation()) {
            loads.note(Situation.READ_AT_STALE_NODE);
        }
        if (asked.store
                .find(partition)
                .filter(replica -> ApplyStates.isLoading(replica.applyState()))
                .isPresent()) {
            loads.note(Situation.READ_AT_HALF_LOADED_REPLICA);
        }
        return asked.router
                .read(partition, List.of(key.getBytes(StandardCharsets.UTF_8)), level, asked.deadline(DEADLINE))
                .thenAccept(reply -> {
                    if (reply instanceof GetReply.Found found) {
                        var stored = found.outcomes().get(0).getValue();
                        String value = stored.getValue().toStringUtf8();
                        if (!level.equals(ReadLevel.STRONG)) {
                            model.saw(partition.tableEpoch(), key, value);
                            return;
                        }
                        model.sawStrongly(before, partition.tableEpoch(), Map.of(key, value));
                        if (!value.isEmpty()) {
                            model.sawVersion(before, partition.tableEpoch(), key, stored);
                        }
                    }
                });
    }

    private static List<RedisCommand> gets(List<String> keys) {
        return keys.stream().map(key -> Commands.command("get", key)).toList();
    }

    private static Map<String, String> valuesIn(List<RedisReply> replies, List<String> keys) {
        return Maps.toMap(keys, key -> replies.get(keys.indexOf(key)).getText().toStringUtf8());
    }

    /** Reads several partitions without their coordinator. */
    private CompletionStage<?> readAcross() {
        var before = model.now();
        var table = table();
        var read = DividedCommands.of(
                GetOperation.newBuilder()
                        .setRedis(Commands.multi(gets(HOT_KEYS)))
                        .build(),
                node.slots());
        return asked.router
                .readAcross(table, List.of(read), asked.deadline(DEADLINE))
                .thenAccept(reply -> {
                    if (reply instanceof SpanningReply.Served served) {
                        served.outcomes()
                                .forEach(outcome -> model.sawStrongly(
                                        before,
                                        table.tableEpoch(),
                                        valuesIn(outcome.getRedis().getElementsList(), HOT_KEYS)));
                    }
                });
    }

    /** Reads all keys in one transaction. */
    private CompletionStage<?> audit() {
        var before = model.now();
        long generation = table().tableEpoch();
        var commands = new ArrayList<>(gets(ShellLoadModel.KEYS));
        commands.add(Commands.command("lrange", LIST, 0, -1));
        return transact(commands, SlotRange.ALL, null).thenAccept(outcome -> {
            if (outcome.hasRedis()) {
                var replies = outcome.getRedis().getElementsList();
                var values = valuesIn(replies, ShellLoadModel.KEYS);
                model.sawStrongly(before, generation, values);
                var writes = ShellLoadModel.writesIn(values.get(LISTED_KEY));
                var listed = Commands.texts(Iterables.getLast(replies)).stream()
                        .map(String::strip)
                        .toList();
                model.check(
                        listed.equals(writes.subList(Math.max(0, writes.size() - LIST_LENGTH), writes.size())),
                        "the list is %s after the writes %s",
                        listed,
                        writes);
                hasAudited = true;
            }
        });
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    private CompletionStage<?> write() {
        var keys = Stream.generate(() -> world.pick(HOT_KEYS))
                .limit(1 + world.random.nextInt(2))
                .distinct()
                .toList();
        String id = model.newWrite(keys);
        var commands = new ArrayList<RedisCommand>();
        keys.forEach(key -> commands.add(Commands.command("append", key, id + ",")));
        if (keys.contains(LISTED_KEY)) {
            // The padding keeps the list from being packed into its header.
            commands.add(Commands.command("rpush", LIST, id + " ".repeat(400)));
            commands.add(Commands.command("ltrim", LIST, -LIST_LENGTH, -1));
        }
        if (world.random.nextInt(10) == 0) {
            commands.add(Commands.command("psetex", keys.get(0) + "-expiring", 1 + world.random.nextInt(300), ""));
        }
        commands.addAll(gets(keys));
        commands.add(Commands.command("time"));
        if (session == null || loads.planted == LoadBug.SESSION_FLOOR_IS_TIME_OF_SEAL) {
            session = SessionStamp.newBuilder()
                    .setClientId(ByteString.copyFromUtf8(id))
                    .setStartedMillis(Math.max(sessionsFromMillis, asked.router.nowMillis()));
        }
        session.setSequence(session.getSequence() + 1).setAcknowledgedBelow(session.getSequence());
        return send(new Stamped(model.now(), keys, commands, session.build()));
    }

    private CompletionStage<?> send(Stamped write) {
        long generation = table().tableEpoch();
        var slots = write.keys().stream()
                .mapToInt(key -> KeyHash.slotOf(key.getBytes(StandardCharsets.UTF_8)))
                .summaryStatistics();
        boolean isSpanning = write.keys().stream().map(node::ownerOf).distinct().count() > 1;
        return transact(write.commands(), new SlotRange(slots.getMin(), slots.getMax()), write.stamp())
                .thenAccept(outcome -> {
                    if (outcome.hasRedis()) {
                        acknowledged(write, generation, outcome.getRedis().getElementsList());
                    } else if (outcome.getRejected().getReason() == ErrorReason.SESSION_EXPIRED
                            || outcome.getRejected().getReason() == ErrorReason.SESSION_AHEAD) {
                        session = null;
                        sessionsFromMillis = outcome.getRejected().getSessionsFromMillis();
                    } else if (outcome.getRejected().getReason() == ErrorReason.TABLE_PAUSED && isSpanning) {
                        loads.note(Situation.TRANSACTION_MEETS_SEAL);
                    }
                });
    }

    private void acknowledged(Stamped write, long generation, List<RedisReply> replies) {
        int last = replies.size() - 1;
        model.sawWrite(write.before(), generation);
        model.sawStrongly(
                write.before(),
                generation,
                valuesIn(replies.subList(last - write.keys().size(), last), write.keys()));
        var time = Commands.texts(replies.get(last));
        model.sawTime(generation, Long.parseLong(time.get(0)) * 1_000_000 + Long.parseLong(time.get(1)));
        repeatable = generation == write.before().generation() ? write : null;
        hasWritten = true;
    }

    /** The outcome is empty if the call has none. */
    private CompletionStage<Outcome> transact(List<RedisCommand> commands, SlotRange slots, SessionStamp stamp) {
        byte[] operation = Operations.encode(Operation.newBuilder().setRedis(Commands.multi(commands)), stamp);
        return asked.router
                .writeAll(
                        List.of(Write.toKeys(table(), slots, operation).from(1)),
                        Acknowledgement.QUORUM,
                        asked.deadline(DEADLINE))
                .thenApply(responses -> responses.get(0).reply() instanceof WriteReply.Done done
                        ? done.decode()
                        : Outcome.getDefaultInstance());
    }
}

package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.KeySlots;
import io.aitta.kv.ReadAttempts;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.SpanningReply;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import io.aitta.redis.DividedCommands;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * A client of a {@link ShellWorld} that writes keys and hash fields with a time to live, each only once. Around the end of that
 * time, it renews some, and looks for them on every path and at any node. What it has found expired must stay missing. Unless all
 * clocks step, nothing may expire early. In the quiet phase, keys must expire on time.
 */
final class ShellExpiry {
    private static final long DEADLINE = 1_000 * MILLI;

    /** A node keeps its own clock while that nearly agrees with the others, and may lose a short suspension. */
    private static final long TOLERANCE = 4_000 * MILLI;

    private static final long LONG_LIFE_MILLIS = 60_000;

    private final class Item {
        final String key = "{k" + world.random.nextInt(12) + "}-mortal-" + ++count;
        final boolean isField = world.random.nextInt(4) == 0;
        final long lifeMillis = world.random.nextInt(8) == 0 ? LONG_LIFE_MILLIS : 10 + world.random.nextInt(60);
        final long sentNanos = world.now();

        /** Written in the quiet phase, and never renewed. */
        final boolean isPunctual = mustBePunctual;

        long acknowledgedNanos;

        /** When a response first said that it is missing. */
        long missedNanos = Long.MAX_VALUE;
    }

    private final ShellWorld world;
    private final List<Item> items = new ArrayList<>();
    private int count;
    private boolean mustBePunctual;
    private int punctual;
    private boolean isStopped;

    ShellExpiry(ShellWorld world) {
        this.world = world;
    }

    void begin() {
        world.repeat(() -> world.random.nextLong(80 * MILLI), () -> !isStopped, () -> {
            create(new Item());
            if (!items.isEmpty()) {
                look(world.pick(items));
                look(items.get(Math.max(0, items.size() - 1 - world.random.nextInt(6))));
            }
        });
    }

    void expectSuccess() {
        world.trace("%d of %d expiring keys were written", items.size(), count);
        mustBePunctual = true;
    }

    boolean hasSucceeded() {
        return punctual > 0;
    }

    void stop() {
        isStopped = true;
    }

    private void create(Item item) {
        var commands = item.isField
                ? List.of(
                        Commands.command("hset", item.key, "mortal", "", "other", ""),
                        Commands.command("hpexpire", item.key, item.lifeMillis, "FIELDS", 1, "mortal"))
                : List.of(Commands.command("psetex", item.key, item.lifeMillis, ""));
        write(world.chance(0.2) ? acrossPartitions(commands) : commands, reply -> {
            item.acknowledgedNanos = world.now();
            items.add(item);
            if (item.lifeMillis == LONG_LIFE_MILLIS) {
                return;
            }
            long dueInNanos = item.sentNanos + item.lifeMillis * MILLI - world.now();
            if (!item.isPunctual) {
                world.time.after(Math.max(0, dueInNanos - world.random.nextLong(2 * MILLI)), () -> renew(item));
            }
            for (long spread : List.of(2 * MILLI, 4 * MILLI, 40 * MILLI)) {
                world.time.after(Math.max(0, dueInNanos) + world.random.nextLong(spread), () -> look(item));
            }
        });
    }

    private void renew(Item item) {
        long begunNanos = world.now();
        var command = item.isField
                ? Commands.command("hpexpire", item.key, 200, "GT", "FIELDS", 1, "mortal")
                : Commands.command("pexpire", item.key, 200, "GT");
        write(List.of(command), reply -> {
            if ((item.isField ? reply.getElements(0) : reply).getInteger() == 1) {
                check(item, "a renewal", begunNanos, true);
            }
        });
    }

    private void look(Item item) {
        var node = world.pick(List.copyOf(world.nodes()));
        if (!node.isUp() || isStopped) {
            return;
        }
        long begunNanos = world.now();
        var exists =
                item.isField ? Commands.command("hexists", item.key, "mortal") : Commands.command("exists", item.key);
        int path = world.random.nextInt(item.isField ? 4 : 6);
        Consumer<Boolean> found = isFound -> check(item, "path " + path, begunNanos, isFound);
        Consumer<RedisReply> replied = reply -> found.accept(reply.getInteger() == 1);
        switch (path) {
            case 0 -> get(node, item, Commands.read(exists), outcome -> replied.accept(outcome.getRedis()));
            case 1 -> attempt(node, item, exists, replied);
            case 2 -> readByWatermark(node, item, exists, replied);
            case 3 -> write(acrossPartitions(List.of(exists)), replied);
            case 4 -> {
                var value = GetOperation.newBuilder().setKey(ByteString.copyFromUtf8(item.key));
                get(node, item, value.build(), outcome -> found.accept(outcome.hasValue()));
            }
            default -> scan(node, item, found);
        }
    }

    private void check(Item item, String how, long begunNanos, boolean isFound) {
        long lifeNanos = item.lifeMillis * MILLI;
        if (isFound) {
            world.check(begunNanos < item.missedNanos, () -> item.key + " had expired, and returned for " + how);
            world.check(
                    !item.isPunctual || begunNanos < item.acknowledgedNanos + lifeNanos + 5 * MILLI,
                    () -> item.key + " has expired late for " + how);
            return;
        }
        item.missedNanos = Math.min(item.missedNanos, world.now());
        punctual += item.isPunctual ? 1 : 0;
        world.check(
                world.clocks.faults == ShellClocks.Faults.ALL_STEP
                        || world.now() >= item.sentNanos + lifeNanos - TOLERANCE,
                () -> item.key + " has expired early for " + how);
    }

    // ---- the paths --------------------------------------------------------------------------------------------------

    private void get(ShellNode node, Item item, GetOperation get, Consumer<GetOutcome> then) {
        var process = node.process().orElseThrow();
        process.router
                .get(node.ownerOf(item.key), List.of(get), ReadLevel.STRONG, process.deadline(DEADLINE))
                .thenAccept(reply -> {
                    if (reply instanceof GetReply.Found found) {
                        then.accept(found.outcomes().get(0));
                    }
                });
    }

    private void attempt(ShellNode node, Item item, RedisCommand command, Consumer<RedisReply> then) {
        var operation = Operation.newBuilder().setRedis(Commands.multi(List.of(command)));
        get(node, item, ReadAttempts.of(operation, true), outcome -> {
            if (outcome.getAttempt().hasRedis()) {
                then.accept(outcome.getAttempt().getRedis().getElements(0));
            } else {
                write(List.of(command), then);
            }
        });
    }

    private void readByWatermark(ShellNode node, Item item, RedisCommand command, Consumer<RedisReply> then) {
        var request = Commands.multi(List.of(command, Commands.command("get", otherKey())));
        var read =
                DividedCommands.of(GetOperation.newBuilder().setRedis(request).build(), node.slots());
        var process = node.process().orElseThrow();
        process.router
                .readAcross(node.ownerOf(item.key), List.of(read), process.deadline(DEADLINE))
                .thenAccept(reply -> {
                    if (reply instanceof SpanningReply.Served served
                            && !served.outcomes().isEmpty()) {
                        then.accept(served.outcomes().get(0).getRedis().getElements(0));
                    }
                });
    }

    private void scan(ShellNode node, Item item, Consumer<Boolean> then) {
        var key = ByteString.copyFromUtf8(item.key);
        int bucket = KeyHash.bucketOf(key.toByteArray());
        var selection = new Selection(KeySpan.ofKey(key), SlotRange.ofBuckets(bucket, bucket), false);
        var query = ScanQuery.of(selection, ScanQuery.Content.KEYS, 10, 1 << 10);
        var process = node.process().orElseThrow();
        process.router
                .scan(node.ownerOf(item.key), query, ReadLevel.STRONG, process.deadline(DEADLINE))
                .thenAccept(reply -> {
                    if (reply instanceof ScanReply.Page page) {
                        then.accept(!page.rows().rows().isEmpty());
                    }
                });
    }

    private List<RedisCommand> acrossPartitions(List<RedisCommand> commands) {
        var more = new ArrayList<>(commands);
        more.add(Commands.command("incr", otherKey()));
        return more;
    }

    private String otherKey() {
        return "{k" + world.random.nextInt(12) + "}-bystander";
    }

    /** @param then gets the reply to the first command, if the transaction is known to have run */
    private void write(List<RedisCommand> commands, Consumer<RedisReply> then) {
        var node = world.pick(List.copyOf(world.nodes()));
        if (!node.isUp() || isStopped) {
            return;
        }
        var keys = commands.stream()
                .flatMap(command -> DataCommands.keysOf(command).stream())
                .toList();
        var write = Write.toKeys(
                node.ownerOf(keys.get(0).toStringUtf8()), KeySlots.of(keys), Commands.write(Commands.multi(commands)));
        node.process().orElseThrow().write(write, DEADLINE, reply -> {
            var outcome = ShellBank.outcomeIn(reply);
            if (outcome.hasRedis()) {
                var replies = outcome.getRedis().getElementsList();
                world.check(
                        replies.stream().noneMatch(each -> each.getKind() == RedisReply.Kind.ERROR),
                        () -> "a command has failed: " + replies);
                then.accept(replies.get(0));
            }
        });
    }
}

package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.history.Operation;
import io.aitta.history.Response;
import io.aitta.kv.Commands;
import io.aitta.kv.KeySlots;
import io.aitta.kv.ReadAttempts;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * A client of a {@link ShellWorld} that sends scripts and transactions as the Redis port does: as a read attempt, and as a write if
 * the attempt is not served. One script swaps two keys if the first has an expected value, so it writes only sometimes. The
 * other requests read those keys together with a counter that {@link ShellBank} increments across partitions, or add up the
 * bank's accounts without declaring them.
 */
final class ShellScripts {
    private static final long DEADLINE = 1_500 * MILLI;
    private static final int PAIRS = 4;

    private static final String SWAP = """
            local first, second = redis.call('get', KEYS[1]), redis.call('get', KEYS[2])
            if (first or '') ~= ARGV[1] then return {first, second} end
            redis.call('mset', KEYS[1], ARGV[2], KEYS[2], ARGV[2])
            return {}""";
    private static final String READ =
            "return {redis.call('get', KEYS[1]), redis.call('get', KEYS[2]), redis.call('get', KEYS[3])}";
    private static final String AUDIT = """
            local total = 0
            for i = 0, 11 do total = total + (redis.call('get', '{k' .. i .. '}-account') or 0) end
            return total""";

    private final String name;
    private final ShellNode node;
    private final ShellWorld world;

    /** The value that this client has last seen in each first key of a pair. */
    private final Map<String, Optional<String>> seen = new HashMap<>();

    private ShellProcess asked;

    /** The number of the current call. */
    private int call;

    private boolean isStopped;
    private int reads;
    private int swaps;

    ShellScripts(ShellNode node, ShellWorld world) {
        this.name = node.id + "/scripts";
        this.node = node;
        this.world = world;
    }

    void resume() {
        int number = ++call;
        world.time.after(world.random.nextLong(20 * MILLI), () -> {
            if (isStopped) {
                return;
            } else if (!node.isUp() || world.skipsCall()) {
                resume();
                return;
            }
            asked = node.process().orElseThrow();
            String tag = "{k" + world.random.nextInt(PAIRS) + "}";
            switch (world.random.nextInt(6)) {
                case 0 -> audit(tag + "-account");
                case 1, 2 -> read(List.of(tag + "-first", tag + "-second", tag + "-number"));
                default -> swap(tag + "-first", tag + "-second");
            }
            lookAfter(number);
        });
    }

    /** Continues with the next call if the process has exited, because it will never respond. */
    private void lookAfter(int number) {
        world.time.after(200 * MILLI, () -> {
            if (number == call && asked.virtual.isEnded()) {
                resume();
            } else if (number == call) {
                lookAfter(number);
            }
        });
    }

    void expectSuccess() {
        world.trace("%s: %d requests were served as reads, and %d swaps have written", name, reads, swaps);
        reads = 0;
        swaps = 0;
    }

    void stop() {
        isStopped = true;
    }

    /** Whether a request was served as a read, and a swap has written, since {@link #expectSuccess}. */
    boolean hasSucceeded() {
        return reads > 0 && swaps > 0;
    }

    private void swap(String first, String second) {
        var expected = seen.getOrDefault(first, Optional.empty());
        String value = name + "-" + call;
        var operation = new Operation.Transaction(
                List.of(new Operation.Compare(first, expected)),
                List.of(Operation.set(first, value), Operation.set(second, value)),
                gets(List.of(first, second)));
        var script = script(SWAP, List.of(first, second), expected.orElse(""), value);
        record(operation, Commands.request(script), reply -> {
            if (reply.getElementsCount() > 0) {
                seen.put(first, Optional.ofNullable(Commands.texts(reply).get(0)));
                return new Response.Steps(false, values(reply));
            }
            swaps++;
            seen.put(first, Optional.of(value));
            return new Response.Steps(true, List.of(Response.NOTHING, Response.NOTHING));
        });
    }

    private void read(List<String> keys) {
        var request = world.random.nextBoolean()
                ? Commands.request(script(READ, keys))
                : Commands.multi(
                        keys.stream().map(key -> Commands.command("get", key)).toList());
        record(
                new Operation.Transaction(List.of(), gets(keys), List.of()),
                request,
                reply -> new Response.Steps(true, values(reply)));
    }

    private void audit(String declared) {
        send(
                Commands.request(script(AUDIT, List.of(declared))),
                reply -> {
                    if (reply.getKind() != RedisReply.Kind.INTEGER || reply.getInteger() != 0) {
                        world.failed(name + " has seen half a transaction; the total is " + reply);
                    }
                },
                isUnknown -> {});
    }

    private void record(Operation operation, RedisRequest request, Function<RedisReply, Response> toResponse) {
        int id = world.history.invoke(name, operation);
        send(request, reply -> world.history.ok(id, toResponse.apply(reply)), isUnknown -> {
            if (isUnknown) {
                world.history.unknown(id);
            } else {
                world.history.fail(id);
            }
        });
    }

    /** @param onFailure is told whether the outcome is unknown */
    private void send(RedisRequest request, Consumer<RedisReply> onReply, Consumer<Boolean> onFailure) {
        var keys = request.getCommandsList().stream()
                .flatMap(command -> DataCommands.keysOf(command).stream())
                .toList();
        var partition = node.ownerOf(keys.get(0).toStringUtf8());
        var operation = io.aitta.proto.record.v1.Operation.newBuilder().setRedis(request);
        var level = world.planted == ShellBug.SCRIPTS_READ_SECONDARIES ? ReadLevel.EVENTUAL : ReadLevel.STRONG;
        var process = asked;
        process.router
                .getFirst(partition, List.of(ReadAttempts.of(operation, true)), level, process.deadline(DEADLINE))
                .thenAccept(response -> {
                    if (response instanceof GetReply.Found found
                            && found.outcomes().get(0).hasAttempt()) {
                        reads++;
                        complete(found.outcomes().get(0).getAttempt(), false, onReply, onFailure);
                        return;
                    }
                    var write = Write.toKeys(partition, KeySlots.of(keys), Commands.write(request));
                    process.router.write(
                            List.of(write.withScriptsOf(request).from(name.hashCode())),
                            Acknowledgement.QUORUM,
                            process.deadline(DEADLINE),
                            WritePolicy.FAIL_FAST,
                            written -> complete(
                                    ShellBank.outcomeIn(written.reply()),
                                    ShellBank.isUnknown(written.reply()),
                                    onReply,
                                    onFailure));
                });
    }

    private void complete(
            Outcome outcome, boolean isUnknown, Consumer<RedisReply> onReply, Consumer<Boolean> onFailure) {
        if (outcome.getRedis().getKind() == RedisReply.Kind.ERROR) {
            world.failed(name + " got an error: " + outcome);
        } else if (outcome.hasRedis()) {
            onReply.accept(outcome.getRedis());
        } else {
            onFailure.accept(isUnknown);
        }
        resume();
    }

    private static RedisCommand script(String source, List<String> keys, String... arguments) {
        var command = Commands.script(source).toBuilder().setArguments(2, ByteString.copyFromUtf8("" + keys.size()));
        keys.forEach(key -> command.addArguments(ByteString.copyFromUtf8(key)));
        List.of(arguments).forEach(argument -> command.addArguments(ByteString.copyFromUtf8(argument)));
        return command.build();
    }

    private static List<Operation> gets(List<String> keys) {
        return keys.stream().<Operation>map(Operation.Get::new).toList();
    }

    private static List<Response> values(RedisReply reply) {
        return Commands.texts(reply).stream()
                .map(text -> text == null ? Response.absent() : Response.value(text))
                .toList();
    }
}

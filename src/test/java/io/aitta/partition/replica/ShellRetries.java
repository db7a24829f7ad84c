package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.kv.Commands;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.PartitionAccess.Write;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A client of a {@link ShellWorld} that has only request ids. It increments one or two of its own counters, and sends the request to
 * any nodes until it has a response, without waiting for the earlier attempts. Responses get lost, and old requests are sent again
 * much later. Each counter must rise by exactly one for each request, and all responses to a request must be the same.
 */
final class ShellRetries {
    private static final int COUNTERS = 8;

    private final class Request {
        private final List<String> keys;
        private final byte[] operation;
        private RedisReply reply;

        Request(List<String> keys) {
            this.keys = keys;
            var hash = Hashing.murmur3_128().hashUnencodedChars(name + requests.size());
            var commands =
                    keys.stream().map(key -> Commands.command("incr", key)).toList();
            var id = RequestId.newBuilder().setHash(ByteString.copyFrom(hash.asBytes()));
            operation = Operations.encode(
                    Operation.newBuilder().setRedis(Commands.multi(commands)).setRequestId(id), null);
        }
    }

    private final String name;
    private final ShellWorld world;
    private final List<Request> requests = new ArrayList<>();
    private final Map<String, Long> counters = new HashMap<>();
    private int successes;
    private boolean isStopped;

    ShellRetries(String name, ShellWorld world) {
        this.name = name;
        this.world = world;
    }

    void resume() {
        world.within(60, () -> {
            if (isStopped) {
                return;
            }
            if (requests.isEmpty() || requests.get(requests.size() - 1).reply != null) {
                int first = world.random.nextInt(COUNTERS);
                int second = (first + 1 + world.random.nextInt(COUNTERS - 1)) % COUNTERS;
                requests.add(
                        new Request(world.chance(0.5) ? List.of(name + first) : List.of(name + first, name + second)));
            }
            send(requests.get(requests.size() - 1));
            if (world.chance(0.3)) {
                send(world.pick(requests));
            }
            resume();
        });
    }

    private void send(Request request) {
        var node = world.pick(List.copyOf(world.nodes()));
        if (node.isUp()) {
            var slots = KeySlots.of(
                    request.keys.stream().map(ByteString::copyFromUtf8).toList());
            var write = Write.toKeys(node.ownerOf(request.keys.get(0)), slots, request.operation);
            node.process().orElseThrow().write(write, 1_000 * MILLI, reply -> onReply(request, reply));
        }
    }

    private void onReply(Request request, WriteReply response) {
        if (!(response instanceof WriteReply.Done done) || !done.decode().hasRedis() || world.chance(0.2)) {
            return;
        }
        RedisReply reply = done.decode().getRedis();
        if (request.reply != null) {
            world.check(reply.equals(request.reply), () -> "a retry of " + name + " got another reply: " + reply);
            return;
        }
        request.reply = reply;
        successes++;
        for (int i = 0; i < request.keys.size(); i++) {
            String key = request.keys.get(i);
            long expected = counters.merge(key, 1L, Long::sum);
            long value = reply.getElements(i).getInteger();
            world.check(value == expected, () -> key + " is " + value + " after " + expected + " increments");
        }
    }

    void expectSuccess() {
        world.trace("%s: %d requests", name, successes);
        successes = 0;
    }

    boolean hasSucceeded() {
        return successes >= COUNTERS;
    }

    void stop() {
        isStopped = true;
    }
}

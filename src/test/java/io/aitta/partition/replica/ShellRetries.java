package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.RequestRows;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionRequest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A client of a {@link ShellWorld} that has only request ids. It increments one or two of its own counters, and sends the request to
 * any nodes until it has a response, without waiting for the earlier attempts. Responses get lost, and old requests are sent again
 * much later. Each counter must rise by exactly one for each request, and all responses to a request must be the same.
 *
 * <p>A request also increments a gate, which other writes turn into a text and back. So some requests are rejected, and their other
 * attempts arrive when the gate is a number again.
 */
final class ShellRetries {
    private static final int COUNTERS = 8;

    private final class Request {
        private final List<String> keys;
        private final String id = name + requests.size();
        private final TransactionRequest.Builder transaction = TransactionRequest.newBuilder();
        private final SlotRange slots;
        private Outcome reply;

        Request(List<String> keys) {
            this.keys = keys;
            var all = Stream.concat(keys.stream(), Stream.of(gateOf(keys.get(0))))
                    .map(ByteString::copyFromUtf8)
                    .toList();
            all.forEach(key -> transaction
                    .addThenOperationsBuilder()
                    .getIncrementBuilder()
                    .setKey(key)
                    .setAmount(1));
            slots = KeySlots.of(all);
        }

        byte[] operation() {
            String window = world.planted == ShellBug.REQUEST_IDS_FOLLOW_WALL_CLOCK
                    ? "@" + world.clocks.commonErrorMillis() / RequestRows.WINDOW_MILLIS
                    : "";
            var hash = ByteString.copyFrom(
                    Hashing.murmur3_128().hashUnencodedChars(id + window).asBytes());
            return Operations.encode(
                    Operation.newBuilder()
                            .setTransaction(transaction)
                            .setRequestId(RequestId.newBuilder().setHash(hash)),
                    null);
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
            if (world.chance(0.3)) {
                var gate = ByteString.copyFromUtf8(gateOf(name + world.random.nextInt(COUNTERS)));
                byte[] set = Operations.set(gate, ByteString.copyFromUtf8(world.chance(0.3) ? "closed" : "0"), null);
                send(gate.toStringUtf8(), KeySlots.of(List.of(gate)), set, reply -> {});
            }
            send(requests.get(requests.size() - 1));
            if (world.chance(0.3)) {
                send(world.pick(requests));
            }
            resume();
        });
    }

    private static String gateOf(String counter) {
        return "{" + counter + "}gate";
    }

    private void send(Request request) {
        send(request.keys.get(0), request.slots, request.operation(), reply -> onReply(request, reply));
    }

    private void send(String firstKey, SlotRange slots, byte[] operation, Consumer<WriteReply> onReply) {
        var node = world.pick(List.copyOf(world.nodes()));
        if (node.isUp()) {
            var write = Write.toKeys(node.ownerOf(firstKey), slots, operation);
            node.process().orElseThrow().write(write, 1_000 * MILLI, onReply);
        }
    }

    private void onReply(Request request, WriteReply response) {
        if (!(response instanceof WriteReply.Done done) || world.chance(0.2)) {
            return;
        }
        Outcome reply = done.decode().toBuilder().clearLockedAt().build();
        if (!reply.hasTransaction() && reply.getRejected().getReason() != ErrorReason.NOT_A_NUMBER) {
            return;
        }
        if (request.reply != null) {
            world.check(reply.equals(request.reply), () -> "a retry of " + name + " got another reply: " + reply);
            return;
        }
        request.reply = reply;
        if (reply.hasRejected()) {
            return;
        }
        successes++;
        for (int i = 0; i < request.keys.size(); i++) {
            String key = request.keys.get(i);
            long expected = counters.merge(key, 1L, Long::sum);
            long value = reply.getTransaction().getResults(i).getNumber();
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

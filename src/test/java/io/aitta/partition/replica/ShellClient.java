package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.common.primitives.Bytes;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.history.Operation;
import io.aitta.history.Response;
import io.aitta.kv.Operations;
import io.aitta.kv.TestOperations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.ErrorReason;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A client that sends its calls to one node, one after the other. Some calls have many operations, and some values have
 * the maximum size. The responses are recorded in the world's history.
 */
final class ShellClient {
    private static final long DEADLINE = TimeUnit.SECONDS.toNanos(1);
    /** The maximum size of a value: a whole batch except for the key and the operation. */
    private static final int MAX_BYTES = 800_000 - 100;

    private static final Condition NEVER_HOLDS =
            Condition.newBuilder().setVersion(Long.MAX_VALUE).build();

    private final String name;
    private final ShellNode node;
    private final ShellWorld world;
    private final Set<Integer> waiting = new TreeSet<>();

    private ShellProcess asked;
    private int lastValue;
    private boolean mustSucceed;
    private boolean isStopped;
    private int successes;

    /** An acknowledged write with a session, which the client keeps retrying; null if there is none. */
    private Stamped retried;

    private long sequence;

    /** The versions that were acknowledged before the current call began. */
    private Map<String, Long> versionsBefore;

    private record Stamped(String key, byte[] operation, byte[] outcome) {}

    ShellClient(String name, ShellNode node, ShellWorld world) {
        this.name = name;
        this.node = node;
        this.world = world;
    }

    void resume() {
        world.time.after(world.random.nextLong(20 * MILLI), () -> {
            if (isStopped) {
                return;
            }
            if (!node.isUp() || world.skipsCall()) {
                resume();
                return;
            }
            asked = node.process().get();
            versionsBefore = Map.copyOf(world.newestVersions);
            if (retried != null && world.random.nextInt(10) == 0) {
                retry(retried);
            }
            if (world.planted == ShellBug.NONE && world.random.nextInt(50) == 0) {
                writeExpiringKey();
            }
            if (world.planted == ShellBug.FAILS_CONDITION_WITHOUT_LEASE && world.random.nextInt(4) > 0) {
                // Only the first call after a pause can reveal this bug: any other call blocks the client.
                readByCondition();
            } else if (world.planted == ShellBug.RESPONDS_BEFORE_COMMIT && world.random.nextBoolean()) {
                // This bug shows only if a failed condition reads the write of an entry that is then lost.
                readByCondition();
            } else if (world.random.nextInt(100) == 0) {
                writeWithSession();
            } else if (world.random.nextBoolean()) {
                read();
            } else {
                write();
            }
            lookAfter(asked);
        });
    }

    /** Continues with the next call if the process has exited, because it will never respond. */
    private void lookAfter(ShellProcess process) {
        world.time.after(DEADLINE, () -> {
            if (process != asked || waiting.isEmpty()) {
                return;
            }
            if (process.virtual.isEnded()) {
                waiting.clear();
                resume();
            } else {
                lookAfter(process);
            }
        });
    }

    void expectSuccess() {
        mustSucceed = true;
        successes = 0;
    }

    void stop() {
        isStopped = true;
    }

    /** Whether a call has succeeded since {@link #expectSuccess}. */
    boolean hasSucceeded() {
        return successes > 0;
    }

    void checkAllResponded() {
        if (!waiting.isEmpty()) {
            throw new AssertionError(name + " got no response to " + waiting);
        }
    }

    // ---- reads ------------------------------------------------------------------------------------------------------

    private void read() {
        String key = key();
        int call = begin(new Operation.Get(key));
        asked.router
                .read(
                        node.ownerOf(key),
                        List.of(key.getBytes(StandardCharsets.UTF_8)),
                        ReadLevel.STRONG,
                        asked.deadline(DEADLINE))
                .thenAccept(response -> {
                    if (response instanceof GetReply.Found values) {
                        ok(
                                call,
                                values.value(0)
                                        .map(value -> Response.value(nameOf(value.bytes())))
                                        .orElseGet(Response::absent));
                    } else {
                        rejected(call, (Rejection) response);
                    }
                });
    }

    // ---- writes -----------------------------------------------------------------------------------------------------

    private void write() {
        // That bug has a single key, whose history would take long to check with many concurrent writes.
        boolean isBatch = world.random.nextInt(4) == 0 && world.planted != ShellBug.RESPONDS_BEFORE_COMMIT;
        int count = isBatch ? 1 + world.random.nextInt(12) : 1;
        var partition = node.ownerOf(key());
        var keys = new ArrayList<String>();
        var calls = new ArrayList<Integer>();
        var operations = new ArrayList<byte[]>();
        for (int i = 0; i < count; i++) {
            var key = ByteString.copyFromUtf8(keyIn(partition));
            if (world.random.nextInt(3) == 0) {
                key = key.concat(ByteString.copyFromUtf8("-number"));
                calls.add(begin(new Operation.Increment(key.toStringUtf8(), 1)));
                operations.add(TestOperations.increment(key, 1, 0, null));
            } else if (world.random.nextInt(2) == 0) {
                // A condition that always fails writes nothing, and reports the value: it must be a strong read.
                calls.add(begin(new Operation.Get(key.toStringUtf8())));
                operations.add(failingCondition(key));
            } else {
                String value = name + "-" + ++lastValue;
                calls.add(begin(Operation.set(key.toStringUtf8(), value)));
                operations.add(Operations.set(key, bytesOf(value, size()), null));
            }
            keys.add(key.toStringUtf8());
        }
        var writes = new ArrayList<Write>();
        for (int i = 0; i < count; i++) {
            int slot = KeyHash.slotOf(keys.get(i).getBytes(StandardCharsets.UTF_8));
            writes.add(Write.toKeys(partition, slot, operations.get(i)).from(name.hashCode()));
        }
        asked.router.write(
                writes,
                Acknowledgement.QUORUM,
                asked.deadline(DEADLINE),
                WritePolicy.FAIL_FAST,
                response -> responded(
                        calls.get(response.position()),
                        response.partition(),
                        keys.get(response.position()),
                        response.reply()));
    }

    /** No client reads this key. The world checks in the end that it was removed. */
    private void writeExpiringKey() {
        String key = key() + "-expiring";
        byte[] set = TestOperations.set(
                ByteString.copyFromUtf8(key), ByteString.EMPTY, 1 + world.random.nextInt(500), null, false, null);
        send(node.ownerOf(key), set, response -> {});
    }

    private void readByCondition() {
        String key = key();
        var partition = node.ownerOf(key);
        int call = begin(new Operation.Get(key));
        send(
                partition,
                failingCondition(ByteString.copyFromUtf8(key)),
                response -> responded(call, partition, key, response));
    }

    private static byte[] failingCondition(ByteString key) {
        return TestOperations.set(key, ByteString.EMPTY, 0, NEVER_HOLDS, true, null);
    }

    private void writeWithSession() {
        String key = key() + "-number";
        var partition = node.ownerOf(key);
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8(name))
                .setSequence(++sequence)
                .setAcknowledgedBelow(sequence);
        byte[] operation = TestOperations.increment(ByteString.copyFromUtf8(key), 1, 0, stamp.build());
        int call = begin(new Operation.Increment(key, 1));
        retried = null;
        send(partition, operation, response -> {
            if (response instanceof WriteReply.Done done && !outcomeOf(done).hasRejected()) {
                retried = new Stamped(key, operation, done.outcome());
            }
            responded(call, partition, key, response);
        });
    }

    /** Whichever partition owns the key by now must respond with the first outcome. */
    private void retry(Stamped write) {
        send(node.ownerOf(write.key()), write.operation(), response -> {
            if (write == retried
                    && response instanceof WriteReply.Done done
                    && !Arrays.equals(done.outcome(), write.outcome())) {
                world.failed("a retry of " + name + " got another outcome: " + outcomeOf(done));
            }
        });
    }

    private void send(PartitionId partition, byte[] operation, Consumer<WriteReply> then) {
        asked.router.write(
                List.of(Write.toPartition(partition, operation).from(name.hashCode())),
                Acknowledgement.QUORUM,
                asked.deadline(DEADLINE),
                WritePolicy.FAIL_FAST,
                response -> then.accept(response.reply()));
    }

    private void responded(int call, PartitionId partition, String key, WriteReply response) {
        if (response instanceof WriteReply.Done done) {
            var outcome = outcomeOf(done);
            if (outcome.getRejected().getReason() == ErrorReason.WRONG_PARTITION) {
                rejected(
                        call,
                        new Rejection(
                                ErrorReason.WRONG_PARTITION,
                                outcome.getRejected().getMessage()));
            } else {
                ok(call, toResponse(partition, key, outcome));
            }
        } else if (response instanceof Rejection rejected) {
            rejected(call, rejected);
        } else {
            end(call);
            world.history.unknown(call);
            if (mustSucceed) {
                throw world.failed(name + " was told in the quiet phase: " + response);
            }
        }
    }

    private Response toResponse(PartitionId partition, String key, Outcome outcome) {
        var set = outcome.getSet();
        if (outcome.hasSet() && !set.getApplied()) {
            return set.hasPrevious()
                    ? Response.value(nameOf(set.getPrevious().getValue().toByteArray()))
                    : Response.absent();
        }
        long version =
                outcome.hasSet() ? set.getVersion() : outcome.getIncrement().getVersion();
        world.acknowledged(partition, key, version);
        if (version <= versionsBefore.getOrDefault(key, 0L)) {
            world.failed("the version of " + key + " went back to " + version + " in " + partition);
        }
        return switch (outcome.getKindCase()) {
            case SET -> Response.NOTHING;
            case INCREMENT ->
                Response.value(Long.toString(outcome.getIncrement().getValue()));
            default -> throw new AssertionError(outcome);
        };
    }

    private static Outcome outcomeOf(WriteReply.Done done) {
        try {
            return Outcome.parseFrom(done.outcome());
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private int size() {
        if (!world.hasLargeValues) {
            return world.random.nextInt(200);
        }
        int dice = world.random.nextInt(300);
        return dice == 0 ? MAX_BYTES : dice < 4 ? world.random.nextInt(MAX_BYTES) : world.random.nextInt(200);
    }

    /** Returns the value, padded with spaces to {@code size} bytes. */
    private static ByteString bytesOf(String value, int size) {
        return ByteString.copyFromUtf8(value + " ".repeat(Math.max(0, size - value.length())));
    }

    private static String nameOf(byte[] value) {
        int padding = Bytes.indexOf(value, (byte) ' ');
        return new String(value, 0, padding < 0 ? value.length : padding, StandardCharsets.UTF_8);
    }

    // ---- calls ------------------------------------------------------------------------------------------------------

    private String key() {
        int keys = world.planted == ShellBug.RESPONDS_BEFORE_COMMIT ? 1 : world.planted.hasSplits() ? 12 : 5;
        return "{k" + world.random.nextInt(keys) + "}";
    }

    private String keyIn(PartitionId partition) {
        return Stream.generate(this::key)
                .filter(key -> node.ownerOf(key).equals(partition))
                .findFirst()
                .orElseThrow();
    }

    private int begin(Operation operation) {
        int call = world.history.invoke(name, operation);
        waiting.add(call);
        return call;
    }

    private void end(int call) {
        if (!waiting.remove(call)) {
            throw world.failed("call " + call + " of " + name + " was completed twice, or too late");
        }
        if (waiting.isEmpty()) {
            resume();
        }
    }

    private void ok(int call, Response response) {
        successes++;
        world.history.ok(call, response);
        end(call);
    }

    private void rejected(int call, Rejection rejection) {
        world.history.fail(call);
        end(call);
        if (mustSucceed && rejection.reason() != ErrorReason.OVERLOADED) {
            throw world.failed(name + " was rejected in the quiet phase: " + rejection);
        }
    }
}

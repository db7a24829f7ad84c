package io.aitta.partition;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.core.Sizes;
import io.aitta.core.kv.Operations;
import io.aitta.history.Answer;
import io.aitta.history.Operation;
import io.aitta.partition.PartitionAccess.Acknowledgement;
import io.aitta.partition.PartitionAccess.GetAnswer;
import io.aitta.partition.PartitionAccess.ReadLevel;
import io.aitta.partition.PartitionAccess.Refusal;
import io.aitta.partition.PartitionAccess.WriteAnswer;
import io.aitta.proto.record.v1.Outcome;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * A client that sends its calls to one node, one after the other. Some calls have many operations, and some values have the
 * maximum size. The answers are recorded in the world's history.
 */
final class ShellClient {
    private static final long MILLI = 1_000_000;
    private static final long DEADLINE = TimeUnit.SECONDS.toNanos(1);
    /** The maximum size of a value: a whole batch except for the key and the operation. */
    private static final int MAX_BYTES = Sizes.BATCH - 100;

    private final String name;
    private final ShellNode node;
    private final ShellWorld world;
    private final Set<Integer> waiting = new TreeSet<>();
    private ShellNode.Process asked;
    private int lastValue;
    private boolean mustSucceed;
    private boolean isStopped;
    private int successes;

    ShellClient(String name, ShellNode node, ShellWorld world) {
        this.name = name;
        this.node = node;
        this.world = world;
    }

    void goOn() {
        world.time.after(world.random.nextLong(20 * MILLI), () -> {
            if (isStopped) {
                return;
            }
            if (!node.isUp()) {
                goOn();
                return;
            }
            asked = node.process().get();
            if (world.random.nextBoolean()) {
                read();
            } else {
                write();
            }
            lookAfter(asked);
        });
    }

    /** Continues with the next call if the process has ended, because it will never answer. */
    private void lookAfter(ShellNode.Process process) {
        world.time.after(DEADLINE, () -> {
            if (process != asked || waiting.isEmpty()) {
                return;
            }
            if (process.virtual.isEnded()) {
                waiting.clear();
                goOn();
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

    void checkAllAnswered() {
        if (!waiting.isEmpty()) {
            throw new AssertionError(name + " got no answer to " + waiting);
        }
        if (successes == 0) {
            throw new AssertionError(name + " did nothing in peace");
        }
    }

    // ---- reads ------------------------------------------------------------------------------------------------------

    private void read() {
        String key = key();
        int call = begin(new Operation.Get(key));
        asked.router
                .read(
                        ShellWorld.PARTITION,
                        List.of(key.getBytes(StandardCharsets.UTF_8)),
                        ReadLevel.STRONG,
                        asked.deadline(DEADLINE))
                .thenAccept(answer -> {
                    if (answer instanceof GetAnswer.Found values) {
                        ok(
                                call,
                                values.value(0)
                                        .map(value -> Answer.value(nameOf(value.bytes())))
                                        .orElseGet(Answer::absent));
                    } else {
                        refused(call, (Refusal) answer);
                    }
                });
    }

    // ---- writes -----------------------------------------------------------------------------------------------------

    private void write() {
        int count = world.random.nextInt(4) == 0 ? 1 + world.random.nextInt(12) : 1;
        var calls = new ArrayList<Integer>();
        var operations = new ArrayList<byte[]>();
        for (int i = 0; i < count; i++) {
            var key = ByteString.copyFromUtf8(key());
            if (world.random.nextInt(3) == 0) {
                key = key.concat(ByteString.copyFromUtf8("-number"));
                calls.add(begin(new Operation.Increment(key.toStringUtf8(), 1)));
                operations.add(Operations.increment(key, 1, 0, null));
            } else {
                String value = name + "-" + ++lastValue;
                calls.add(begin(Operation.set(key.toStringUtf8(), value)));
                operations.add(Operations.set(key, bytesOf(value, size()), null));
            }
        }
        asked.router.writeAll(
                ShellWorld.PARTITION,
                operations,
                Acknowledgement.QUORUM,
                asked.deadline(DEADLINE),
                (position, answer) -> answered(calls.get(position), answer));
    }

    private void answered(int call, WriteAnswer answer) {
        if (answer instanceof WriteAnswer.Done done) {
            ok(call, answerOf(done));
        } else if (answer instanceof Refusal refused) {
            refused(call, refused);
        } else {
            end(call);
            world.history.unknown(call);
            if (mustSucceed) {
                throw world.failed(name + " was told in peace: " + answer);
            }
        }
    }

    private static Answer answerOf(WriteAnswer.Done done) {
        try {
            var outcome = Outcome.parseFrom(done.outcome());
            return switch (outcome.getKindCase()) {
                case SET -> Answer.NOTHING;
                case INCREMENT ->
                    Answer.value(Long.toString(outcome.getIncrement().getValue()));
                default -> throw new AssertionError(outcome);
            };
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private int size() {
        int dice = world.random.nextInt(300);
        return dice == 0 ? MAX_BYTES : dice < 4 ? world.random.nextInt(MAX_BYTES) : world.random.nextInt(200);
    }

    /** Returns the value, padded with spaces to {@code size} bytes. */
    private static ByteString bytesOf(String value, int size) {
        return ByteString.copyFromUtf8(value + " ".repeat(Math.max(0, size - value.length())));
    }

    private static String nameOf(byte[] value) {
        return new String(value, StandardCharsets.UTF_8).trim();
    }

    // ---- calls ------------------------------------------------------------------------------------------------------

    private String key() {
        return "k" + world.random.nextInt(5);
    }

    private int begin(Operation operation) {
        int call = world.history.invoke(name, operation);
        waiting.add(call);
        return call;
    }

    private void end(int call) {
        if (!waiting.remove(call)) {
            throw world.failed("call " + call + " of " + name + " was answered twice, or too late");
        }
        if (waiting.isEmpty()) {
            goOn();
        }
    }

    private void ok(int call, Answer answer) {
        successes++;
        world.history.ok(call, answer);
        end(call);
    }

    private void refused(int call, PartitionAccess.Refusal refusal) {
        world.history.fail(call);
        end(call);
        if (mustSucceed && refusal.reason() != PartitionAccess.Reason.OVERLOADED) {
            throw world.failed(name + " was refused in peace: " + refusal);
        }
    }
}

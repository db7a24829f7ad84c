package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.redis.DividedCommands;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * A list in a {@link ShellWorld}. One node pushes rising numbers without waiting for the responses, and one consumer pops
 * them with blocking commands, at any node. So it must see them rise, and never see one twice. A wait with an unknown outcome
 * explains one number that is missing, or that was put back and so comes late. Half of the waits also name an empty list,
 * which a split may put into another partition.
 */
final class ShellQueue {
    private static final long DEADLINE = 1_000 * MILLI;

    private final ShellNode producer;
    private final List<ShellNode> nodes;
    private final ShellWorld world;
    private final String key;

    /** The process that pushed each number. Only the writes of one process have an order. */
    private final List<ShellProcess> pushers = new ArrayList<>();

    private final Set<Integer> acknowledged = new TreeSet<>();
    private final Set<Integer> rejected = new HashSet<>();
    private final List<Integer> popped = new ArrayList<>();

    /** Each may have taken one element, at any time. */
    private int unknownWaits;

    private int waits;
    private int poppedInQuiet;
    private long lastPopNanos;
    private boolean isStopped;

    ShellQueue(ShellNode producer, List<ShellNode> nodes, ShellWorld world) {
        this.producer = producer;
        this.nodes = nodes;
        this.world = world;
        this.key = "queue-" + producer.id;
    }

    void begin() {
        produce();
        consume();
    }

    /** Stops the producer. The consumer then empties the list. */
    void stop() {
        isStopped = true;
    }

    /** Whether an element was popped in the quiet phase. */
    boolean hasSucceeded() {
        return poppedInQuiet > 0;
    }

    /** Whether the consumer is still working through a backlog. A consumer that is stuck does not count. */
    boolean isDraining() {
        return popped.size() < pushers.size() && world.time.nanos() - lastPopNanos < DEADLINE;
    }

    private Write write(ShellNode node, Object... command) {
        int slot = KeyHash.slotOf(key.getBytes(StandardCharsets.UTF_8));
        return Write.toKeys(node.ownerOf(key), slot, Commands.write(command));
    }

    private Write popFromEither(ShellNode node) {
        String empty = "empty-" + world.random.nextInt(4);
        var slots = Stream.of(empty, key)
                .mapToInt(each -> KeyHash.slotOf(each.getBytes(StandardCharsets.UTF_8)))
                .summaryStatistics();
        return Write.toKeys(
                node.ownerOf(key),
                new SlotRange(slots.getMin(), slots.getMax()),
                Commands.write("blpop", empty, key, 0));
    }

    private void produce() {
        if (isStopped) {
            return;
        }
        if (producer.isUp() && !(world.isQuiet() && world.skipsCall())) {
            var process = producer.process().orElseThrow();
            int number = pushers.size();
            pushers.add(process);
            // A padded item unpacks the list, which is packed again after it has been emptied.
            String item = number + " ".repeat(number % 8 == 7 ? 1_100 : 0);
            process.router.write(
                    List.of(write(producer, "rpush", key, item)),
                    Acknowledgement.QUORUM,
                    process.deadline(DEADLINE),
                    WritePolicy.FAIL_FAST,
                    response -> {
                        if (response.reply() instanceof WriteReply.Done) {
                            acknowledged.add(number);
                        } else if (response.reply() instanceof Rejection) {
                            rejected.add(number);
                        }
                    });
        }
        // Bursts, so that later pushes are made while earlier ones are in flight.
        world.time.after(world.random.nextLong(world.random.nextInt(3) == 0 ? 600 * MILLI : MILLI), this::produce);
    }

    private void consume() {
        var node = nodes.get(world.random.nextInt(nodes.size()));
        if (!node.isUp()) {
            world.time.after(20 * MILLI, this::consume);
            return;
        }
        var process = node.process().orElseThrow();
        int number = waits;
        var pop = world.random.nextBoolean() ? write(node, "blpop", key, 0) : popFromEither(node);
        var request = Operations.decode(pop.operation(), DataCommands.TABLE)
                .orElseThrow()
                .getRedis();
        var slots = node.slots();
        var wait = process.router.await(
                pop,
                () -> DividedCommands.ofPrecheck(request, slots),
                process.deadline(DEADLINE),
                reply -> ended(number, reply));
        if (!isStopped && world.random.nextBoolean()) {
            world.time.after(world.random.nextLong(200 * MILLI), () -> {
                if (node.isUp() && !process.virtual.isEnded()) {
                    wait.cancel(process.deadline(DEADLINE));
                }
            });
        }
        lookAfter(number, process);
    }

    private void lookAfter(int number, ShellProcess process) {
        world.time.after(100 * MILLI, () -> {
            if (number == waits && process.virtual.isEnded()) {
                ended(number, new WriteReply.Unknown("the process has exited"));
            } else if (number == waits) {
                lookAfter(number, process);
            }
        });
    }

    private void ended(int number, WriteReply reply) {
        if (number != waits++) {
            throw world.failed("a wait for " + key + " got two responses");
        }
        if (reply instanceof WriteReply.Unknown) {
            unknownWaits++;
        } else if (reply instanceof WriteReply.Done done
                && !done.decode().hasCanceled()
                && done.decode().getRejected().getReason() != ErrorReason.NO_QUORUM) {
            var texts = Commands.texts(done.decode().getRedis());
            if (texts.size() != 2) {
                throw world.failed("a wait for " + key + " ended with " + done.decode());
            }
            popped.add(Integer.parseInt(texts.get(1).trim()));
            lastPopNanos = world.time.nanos();
            poppedInQuiet += world.isQuiet() ? 1 : 0;
        }
        world.time.after(world.random.nextLong(2 * MILLI), this::consume);
    }

    void check() {
        world.trace("%s: %d pushes, %d pops, %d unknown waits", key, pushers.size(), popped.size(), unknownWaits);
        var late = new TreeSet<Integer>();
        for (int i = 0; i < popped.size(); i++) {
            int number = popped.get(i);
            for (int earlier : popped.subList(0, i)) {
                if (earlier == number) {
                    throw new AssertionError(key + " had " + number + " twice");
                }
                if (earlier > number && pushers.get(earlier) == pushers.get(number)) {
                    late.add(number);
                }
            }
            if (rejected.contains(number)) {
                throw new AssertionError(key + " had " + number + ", whose push was rejected");
            }
        }
        popped.forEach(acknowledged::remove);
        if (acknowledged.size() + late.size() > unknownWaits) {
            throw new AssertionError(key + " has lost " + acknowledged + " and had " + late + " late, with "
                    + unknownWaits + " unknown waits");
        }
    }
}

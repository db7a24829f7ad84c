package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.history.Operation;
import io.aitta.history.Response;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.PartitionIndex;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * A client of a {@link ShellWorld} whose transactions have keys in several partitions, one call after the other.
 *
 * <p>A transfer moves money between two accounts, and an audit reads all accounts, whose total must be 0. A transfer also
 * increments two of the counters that the {@link ShellClient}s increment within their partitions, so the history shows
 * whether a transaction is linearizable with single-key reads and writes. And it appends the same item to two lists, whose
 * rows the coordinator must fetch.
 */
final class ShellBank {
    private static final long DEADLINE = 1_500 * MILLI;
    private static final int ACCOUNTS = 12;
    private static final List<String> LISTS = List.of("{k0}-list", "{k1}-list");

    /** A transfer under a write session, and its reply. */
    private record Stamped(Write write, RedisReply reply) {}

    private final String name;
    private final ShellNode node;
    private final ShellWorld world;

    private ShellProcess asked;

    /** The number of the current call. Callbacks of earlier calls are ignored. */
    private int call;

    private long sequence;
    private Stamped acknowledged;
    private boolean mustSucceed;
    private boolean isStopped;
    private boolean isIdle = true;
    private int transfers;
    private int audits;
    private int coordinated;

    ShellBank(ShellNode node, ShellWorld world) {
        this.name = node.id + "/bank";
        this.node = node;
        this.world = world;
    }

    void resume() {
        isIdle = true;
        int number = ++call;
        world.time.after(world.random.nextLong(30 * MILLI), () -> {
            if (isStopped) {
                return;
            } else if (!node.isUp() || world.skipsCall()) {
                resume();
                return;
            }
            asked = node.process().orElseThrow();
            isIdle = false;
            // A bank that must succeed tries both kinds of calls first, so that no check depends on luck.
            switch (mustSucceed && !hasSucceeded() ? (audits == 0 ? 0 : 3) : world.random.nextInt(6)) {
                case 0, 1 -> audit();
                case 2 -> retry();
                default -> transfer();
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
        mustSucceed = true;
        world.trace("%s: %d transfers, %d audits, %d by the coordinator", name, transfers, audits, coordinated);
        transfers = 0;
        audits = 0;
    }

    void stop() {
        isStopped = true;
    }

    /** Whether a transfer and an audit have succeeded since {@link #expectSuccess}. */
    boolean hasSucceeded() {
        return transfers > 0 && audits > 0;
    }

    void check() {
        if (!isIdle) {
            throw new AssertionError(name + " lacks a response");
        }
    }

    // ---- calls ------------------------------------------------------------------------------------------------------

    private void transfer() {
        int from = world.random.nextInt(ACCOUNTS);
        int to = (from + 1 + world.random.nextInt(ACCOUNTS - 1)) % ACCOUNTS;
        var counters = List.of("{k" + from + "}-number", "{k" + to + "}-number");
        var commands = new ArrayList<RedisCommand>();
        counters.forEach(counter -> commands.add(Commands.command("incr", counter)));
        commands.add(Commands.command("decrby", account(from), call));
        commands.add(Commands.command("incrby", account(to), call));
        if (world.random.nextInt(3) == 0) {
            for (var list : LISTS) {
                // The padding keeps the list from being packed into its header.
                commands.add(Commands.command("rpush", list, name + call + " ".repeat(400)));
                commands.add(Commands.command("ltrim", list, -4, -1));
            }
        }
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8(name))
                .setSequence(++sequence)
                .setAcknowledgedBelow(sequence);
        var write = writeOf(commands, stamp.build());
        acknowledged = null;
        var increments = counters.stream()
                .map(counter -> world.history.invoke(name, new Operation.Increment(counter, 1)))
                .toList();
        send(write, reply -> {
            var outcome = outcomeOf(reply);
            for (int i = 0; i < increments.size(); i++) {
                if (outcome.hasRedis()) {
                    long value = outcome.getRedis().getElements(i).getInteger();
                    world.history.ok(increments.get(i), Response.value(Long.toString(value)));
                } else if (isUnknown(reply)) {
                    world.history.unknown(increments.get(i));
                } else {
                    world.history.fail(increments.get(i));
                }
            }
            if (outcome.hasRedis()) {
                transfers++;
                coordinated += outcome.getLockedAtCount() > 0 ? 1 : 0;
                acknowledged = new Stamped(write, outcome.getRedis());
                readInSession(counters.get(1), outcome);
                readStrongly(counters.get(0));
            } else {
                resume();
            }
        });
    }

    /** The write set may not have reached the partition yet. */
    private void readStrongly(String counter) {
        int read = world.history.invoke(name, new Operation.Get(counter));
        read(asked, node.ownerOf(counter), counter, ReadLevel.STRONG, reply -> {
            if (reply instanceof GetReply.Found found) {
                world.history.ok(
                        read,
                        found.value(0)
                                .map(value -> Response.value(new String(value.bytes(), StandardCharsets.UTF_8)))
                                .orElseGet(Response::absent));
            } else {
                world.history.fail(read);
            }
            resume();
        });
    }

    /** A session read at any node sees the transfer. The partitions that do not own the counter reject the read. */
    private void readInSession(String counter, Outcome transfer) {
        long written = transfer.getRedis().getElements(1).getInteger();
        var other = world.node(
                List.copyOf(world.ids()).get(world.random.nextInt(world.ids().size())));
        for (var locked : other.isUp() ? transfer.getLockedAtList() : List.<PartitionIndex>of()) {
            var partition = node.ownerOf(counter).sibling(locked.getPartition());
            var level = new ReadLevel.Session(locked.getIndex());
            read(other.process().orElseThrow(), partition, counter, level, reply -> {
                if (reply instanceof GetReply.Found found) {
                    long seen = found.value(0)
                            .map(value -> Long.parseLong(new String(value.bytes(), StandardCharsets.UTF_8)))
                            .orElse(0L);
                    if (seen < written) {
                        world.failed(name + " has raised " + counter + " to " + written + ", and then read " + seen);
                    }
                }
            });
        }
    }

    /** The retry may take another path than the first attempt, if the partition has split meanwhile. */
    private void retry() {
        var first = acknowledged;
        if (first == null) {
            transfer();
            return;
        }
        send(first.write, reply -> {
            var outcome = outcomeOf(reply);
            if (outcome.hasRedis() && !outcome.getRedis().equals(first.reply)) {
                world.failed("a retry of " + name + " got another reply: " + outcome);
            }
            resume();
        });
    }

    private void audit() {
        var commands = new ArrayList<RedisCommand>();
        LISTS.forEach(list -> commands.add(Commands.command("lrange", list, 0, -1)));
        IntStream.range(0, ACCOUNTS).forEach(i -> commands.add(Commands.command("get", account(i))));
        send(writeOf(commands, null), reply -> {
            var outcome = outcomeOf(reply);
            if (outcome.hasRedis()) {
                audits++;
                var replies = outcome.getRedis().getElementsList();
                long total = replies.stream()
                        .skip(LISTS.size())
                        .filter(balance -> balance.getKind() != RedisReply.Kind.NIL)
                        .mapToLong(balance -> Long.parseLong(balance.getText().toStringUtf8()))
                        .sum();
                if (total != 0 || !replies.get(0).equals(replies.get(1))) {
                    world.failed(name + " has seen half a transaction; the total is " + total);
                }
            }
            resume();
        });
    }

    private static String account(int number) {
        return "{k" + number + "}-account";
    }

    // ---- requests ---------------------------------------------------------------------------------------------------

    private Write writeOf(List<RedisCommand> commands, SessionStamp stamp) {
        var slots = commands.stream()
                .flatMap(command -> DataCommands.keysOf(command).stream())
                .mapToInt(key -> KeyHash.slotOf(key.toByteArray()))
                .summaryStatistics();
        var operation = io.aitta.proto.record.v1.Operation.newBuilder().setRedis(Commands.multi(commands));
        return Write.toKeys(
                        node.ownerOf(account(0)),
                        new SlotRange(slots.getMin(), slots.getMax()),
                        Operations.encode(operation, stamp))
                .from(name.hashCode());
    }

    private void send(Write write, Consumer<WriteReply> then) {
        asked.router.write(
                List.of(write),
                Acknowledgement.QUORUM,
                asked.deadline(DEADLINE),
                WritePolicy.FAIL_FAST,
                response -> then.accept(response.reply()));
    }

    private void read(ShellProcess at, PartitionId partition, String key, ReadLevel level, Consumer<GetReply> then) {
        at.router
                .read(partition, List.of(key.getBytes(StandardCharsets.UTF_8)), level, at.deadline(DEADLINE))
                .thenAccept(then);
    }

    static boolean isUnknown(WriteReply reply) {
        return reply instanceof WriteReply.Unknown
                || reply instanceof WriteReply.Done done
                        && done.decode().getRejected().getReason() == ErrorReason.OUTCOME_UNKNOWN;
    }

    /** An empty outcome, unless the call has one. */
    static Outcome outcomeIn(WriteReply reply) {
        return reply instanceof WriteReply.Done done ? done.decode() : Outcome.getDefaultInstance();
    }

    /** Like {@link #outcomeIn}. In the quiet phase, only a full queue may fail a call. */
    private Outcome outcomeOf(WriteReply reply) {
        var outcome = outcomeIn(reply);
        boolean isOverload = reply instanceof Rejection rejection && rejection.reason() == ErrorReason.OVERLOADED;
        if (mustSucceed && !outcome.hasRedis() && !isOverload) {
            world.failed(name + " was told in the quiet phase: " + reply + " " + outcome);
        }
        return outcome;
    }
}

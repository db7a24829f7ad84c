package io.aitta.kv;

import static io.aitta.kv.TurnWorld.KEYS;
import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.TurnHistory.Call;
import io.aitta.kv.TurnHistory.Command;
import io.aitta.kv.TurnHistory.Verb;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/**
 * A client of a {@link TurnWorld}. Some clients work like a connection of the Redis port: they pipeline, and rely on the
 * write sessions of their lanes. The others work like a gRPC client: they have a write session of their own, and each
 * retry may take another path.
 */
final class TurnClient {
    private static final int COORDINATOR = PartitionId.COORDINATOR;

    private static final List<Verb> VERBS = List.of(
            Verb.PUSH,
            Verb.PUSH,
            Verb.PUSH,
            Verb.PUSH,
            Verb.PUSH,
            Verb.READ,
            Verb.READ,
            Verb.READ,
            Verb.MOVE,
            Verb.MOVE,
            Verb.DELETE,
            Verb.EXPIRE,
            Verb.PERSIST);

    private static final List<Command> ALL_READS = IntStream.range(0, KEYS)
            .mapToObj(key -> new Command(Verb.READ, key, 0, 0))
            .toList();

    private record Pending(Call call, byte[] operation, boolean isScript, boolean isSnapshot) {}

    private final TurnWorld world;
    private final int id;
    private final boolean hasSession;

    /** The last sequence number of the client's session, or of its lanes. */
    private long sequence;

    private int elements;
    private int remaining;
    private boolean isDone;

    /** The transactions without a final outcome, in their order. */
    private final List<Pending> pending = new ArrayList<>();

    /** Identifies the batch whose response is awaited. */
    private Object awaited;

    TurnClient(TurnWorld world, int id) {
        this.world = world;
        this.id = id;
        hasSession = id % 2 == 1;
    }

    void start(int requests) {
        remaining = requests;
        next();
    }

    boolean isDone() {
        return isDone;
    }

    void readAllKeys() {
        isDone = false;
        add(ALL_READS, false, null);
        send(route());
    }

    /** Sends one transaction. */
    void run(Command... commands) {
        isDone = false;
        add(List.of(commands), false, null);
        send(route());
    }

    void flush() {
        isDone = false;
        add(List.of(command(Verb.FLUSH)), false, null);
        send(COORDINATOR);
    }

    private void next() {
        isDone = remaining == 0;
        if (!isDone) {
            remaining--;
            world.after(1 + world.random.nextLong(world.chance(0.2) ? 100 * MILLI : MILLI), this::begin);
        }
    }

    private void begin() {
        int choice = world.random.nextInt(40);
        if (world.isMostlyLocal ? id == 0 && choice % 2 == 0 : !hasSession && world.chance(0.1)) {
            takeSnapshot();
        } else if (world.isMostlyLocal) {
            add(id == 0 ? ALL_READS : List.of(command(choice < 4 ? Verb.DELETE : Verb.PUSH)), false, null);
            send(route());
        } else if (choice < 6) {
            read(call(List.of(command(Verb.READ)), false), found -> next());
        } else if (choice < 12) {
            watch();
        } else if (choice == 12) {
            add(List.of(command(Verb.FLUSH)), false, null);
            send(COORDINATOR);
        } else {
            addTransaction(choice);
            if (!hasSession && world.chance(0.4)) {
                addTransaction(13 + world.random.nextInt(27));
            }
            send(route());
        }
    }

    private void addTransaction(int choice) {
        if (choice < 21) {
            add(List.of(command(world.pick(VERBS))), false, null);
        } else if (choice < 27) {
            add(List.of(command(Verb.READ), command(Verb.READ), command(Verb.READ)), false, null);
        } else if (choice < 32) {
            add(List.of(command(world.pick(VERBS)), command(Verb.HOP), command(world.pick(VERBS))), true, null);
        } else {
            add(List.of(command(world.pick(VERBS)), command(Verb.PUSH), command(world.pick(VERBS))), false, null);
        }
    }

    private void watch() {
        var watch = command(Verb.WATCH);
        read(
                call(List.of(watch), false),
                found -> world.after(1 + world.random.nextLong(300 * MILLI), () -> {
                    var watched = WatchedKey.newBuilder()
                            .setKey(TurnCommands.key(watch.key()))
                            .setVersion(found.version())
                            .setRevision(found.revision());
                    add(List.of(command(Verb.PUSH), command(Verb.PUSH)), false, watched.build());
                    send(COORDINATOR);
                }));
    }

    private Command command(Verb verb) {
        int key = world.random.nextInt(KEYS);
        return new Command(verb, key, (key + 1 + world.random.nextInt(KEYS - 1)) % KEYS, 1000 * id + elements++);
    }

    private Call call(List<Command> commands, boolean isWatching) {
        var call = new Call(id, commands, isWatching);
        call.invokedNanos = world.time.nanos();
        world.calls.add(call);
        return call;
    }

    private void complete(Call call, List<String> replies) {
        call.replies = replies;
        call.returnedNanos = world.time.nanos();
        world.trace(call::toString);
    }

    // ---- reads --------------------------------------------------------------------------------------------------

    private void read(Call call, Consumer<TurnPartition.Found> then) {
        var key = TurnCommands.key(call.commands.get(0).key());
        poll(
                call,
                () -> Optional.ofNullable(world.partitions.get(partitionOf(key)))
                        .flatMap(owner -> owner.read(key)),
                then);
    }

    private void poll(Call call, Supplier<Optional<TurnPartition.Found>> read, Consumer<TurnPartition.Found> then) {
        read.get()
                .ifPresentOrElse(
                        found -> {
                            complete(call, List.of(TurnCommands.textOf(found.elements())));
                            then.accept(found);
                        },
                        () -> world.after(1 + world.random.nextLong(10 * MILLI), () -> poll(call, read, then)));
    }

    /** A session read may be stale, but it must see the transaction that has given the session its position. */
    private void readOwnWrite(Call written, Outcome outcome) {
        var push = written.commands.stream()
                .filter(command -> command.verb() == Verb.PUSH)
                .findFirst();
        var key = TurnCommands.key(push.map(Command::key).orElse(0));
        var found = outcome.getLockedAtList().stream()
                .filter(position -> push.isPresent() && position.getPartition() == partitionOf(key))
                .findFirst()
                .flatMap(position ->
                        world.partitions.get(position.getPartition()).read(key, position.getIndex()));
        if (found.isPresent()) {
            world.count("a session read follows a transaction");
            var call = call(List.of(new Command(Verb.READ, push.get().key(), 0, 0)), false);
            call.invokedNanos = written.invokedNanos;
            call.after = written;
            complete(call, List.of(TurnCommands.textOf(found.get().elements())));
        }
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    private void add(List<Command> commands, boolean isScript, WatchedKey watched) {
        var call = call(commands, watched != null);
        call.after = pending.isEmpty() ? null : pending.get(pending.size() - 1).call;
        var operation = TurnCommands.operationOf(commands, isScript, watched);
        // As for a lane, which leaves the repetition of a read to its caller.
        operation.setIsRepeatable(!hasSession
                && watched == null
                && commands.stream().allMatch(each -> each.verb() == Verb.READ)
                && remaining > 0);
        pending.add(new Pending(call, Operations.encode(operation, hasSession ? nextStamp() : null), isScript, false));
    }

    /** In the history, a snapshot is a read of all keys. */
    private void takeSnapshot() {
        var pin = Pin.newBuilder()
                .setName(ByteString.copyFromUtf8(id + "-" + elements++))
                .setLifetimeMillis(1);
        pending.add(new Pending(call(ALL_READS, false), Pins.take(pin, SlotRange.ALL), false, true));
        send(COORDINATOR);
    }

    private List<String> readAt(Outcome snapshot) {
        world.count("a snapshot is read");
        var replies = new String[KEYS];
        for (int part = 0; part < snapshot.getLockedAtCount(); part++) {
            var partition = world.partitions.get(snapshot.getLockedAt(part).getPartition());
            var slots = SlotRanges.decode(snapshot.getParts().getSlots(part));
            for (int number = 0; number < KEYS; number++) {
                var key = TurnCommands.key(number);
                if (slots.contains(KeySlots.slotOf(key))) {
                    var found = partition.read(
                            key, snapshot.getPinned(), snapshot.getParts().getTimeMillis());
                    replies[number] = TurnCommands.textOf(found.elements());
                }
            }
        }
        return List.of(replies);
    }

    private SessionStamp nextStamp() {
        sequence++;
        return SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("client" + id))
                .setSequence(sequence)
                .setAcknowledgedBelow(sequence)
                .setIsAlone(!hasSession)
                .build();
    }

    private int partitionOf(ByteString key) {
        return world.slotMap.partitionOf(key.toByteArray());
    }

    /** The partition that has all declared keys of the pending transactions, or else the coordinator. */
    private int route() {
        var owners = new HashSet<Integer>();
        for (var each : pending) {
            // A script that leaves its partition would be overtaken by the next transaction.
            if (each.call.isWatching
                    || each.isSnapshot
                    || each.call.commands.get(0).verb() == Verb.FLUSH
                    || each.isScript && pending.size() > 1) {
                return COORDINATOR;
            }
            Operations.keysOf(
                            OperationType.decode(each.operation, DataCommands.TABLE)
                                    .orElseThrow(),
                            DataCommands.TABLE)
                    .forEach(key -> owners.add(partitionOf(key)));
        }
        return owners.size() == 1 ? owners.iterator().next() : COORDINATOR;
    }

    private void send(int target) {
        var operations = pending.stream().map(Pending::operation).toList();
        var tags = Collections.nCopies(operations.size(), Deferral.tag(id, true));
        var batch = new Request(hasSession ? null : nextStamp(), operations, tags);
        awaited = batch;
        attempt(batch, target);
    }

    private void attempt(Request batch, int target) {
        TurnPartition.Reply reply = (outcomes, index) -> {
            if (awaited == batch) {
                awaited = null;
                onOutcomes(outcomes, target);
            }
        };
        world.send(() -> {
            if (target == COORDINATOR) {
                world.coordinator.write(batch, reply);
            } else if (world.partitions.containsKey(target)) {
                world.partitions.get(target).write(batch, reply);
            }
        });
        world.after((50 + world.random.nextInt(1_000)) * MILLI, () -> {
            if (awaited == batch) {
                attempt(batch, hasSession ? route() : target);
            }
        });
    }

    private void onOutcomes(List<Outcome> outcomes, int target) {
        var sent = List.copyOf(pending);
        boolean isMisrouted = false;
        for (int i = 0; i < outcomes.size(); i++) {
            var outcome = outcomes.get(i);
            var call = sent.get(i).call;
            if (isMisrouted && i > 0) {
                // Between partitions, the order of a connection is the port's concern.
                call.after = null;
            }
            if (outcome.getLocked() || outcome.getDeferred()) {
                world.count(
                        target == COORDINATOR
                                ? "the coordinator sets a write aside"
                                : "a partition sets a write aside");
            } else if (outcome.getRejected().getReason() == ErrorReason.WRONG_PARTITION) {
                isMisrouted = true;
            } else if (outcome.hasRejected()) {
                var reason = outcome.getRejected().getReason();
                world.count("rejected: " + reason);
                assertThat(reason)
                        .as("%s", outcome)
                        .isIn(
                                ErrorReason.DISK_FULL,
                                ErrorReason.NO_QUORUM,
                                ErrorReason.REQUEST_TOO_SLOW,
                                Verdict.Answered.RESPONSE_NOT_KEPT);
                // Another attempt under the client's own session may still take effect.
                pending.removeIf(each -> each.call == call && !hasSession);
            } else {
                onDone(call, outcome);
            }
        }
        if (pending.isEmpty()) {
            next();
        } else {
            boolean needsCoordinator = isMisrouted;
            world.after(1 + world.random.nextLong(30 * MILLI), () -> send(needsCoordinator ? COORDINATOR : route()));
        }
    }

    private void onDone(Call call, Outcome outcome) {
        pending.removeIf(each -> each.call == call);
        complete(call, outcome.hasPinned() ? readAt(outcome) : TurnCommands.repliesOf(outcome));
        if (call.isWatching) {
            world.count(call.replies == null ? "a watch aborts" : "a watch holds");
        }
        if (call.replies != null) {
            readOwnWrite(call, outcome);
        }
    }

    /** For planting a bug: no operation of the request waits for an earlier one. */
    static Request asSeparateConnections(Request request) {
        var tags = IntStream.range(0, request.tags().size()).mapToObj(position -> Deferral.tag(position, true));
        return new Request(request.stamp(), request.operations(), tags.toList());
    }
}

package io.aitta.partition.routing;

import static io.aitta.partition.routing.LaneWorld.FIRST;
import static io.aitta.sim.World.MILLI;

import com.google.common.primitives.Bytes;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.partition.routing.LaneLedger.Call;
import io.aitta.partition.routing.LaneLedger.Item;
import io.aitta.partition.routing.LaneLedger.Kind;
import io.aitta.partition.routing.LaneLedger.Tag;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.topology.PartitionInfo;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** A node of a {@link LaneWorld}: its clients, its real lanes, its view of the topology, and its unreliable network. */
final class LaneNode implements TablePlacements {
    /** Leaves every blocking command to its first attempt. */
    static final BlockedCommand.Precheck NO_PRECHECK = () -> CompletableFuture.completedFuture(false);

    private static final List<ErrorReason> REJECTIONS = List.of(
            ErrorReason.NO_PRIMARY, ErrorReason.NO_QUORUM, ErrorReason.OVERLOADED, ErrorReason.DEADLINE_EXCEEDED);

    /** Enlarges the operation that follows it, and has no other effect: the parser keeps only the last kind. */
    private static final byte[] PADDING = Commands.write("set", "k", "x".repeat(300_000));

    final String name;
    final Lanes lanes;

    private final LaneWorld world;
    private final Map<Operation, Item> itemsByOperation = new HashMap<>();
    private final List<Runnable> cancellations = new ArrayList<>();

    private List<PartitionInfo> topology;
    private boolean isGone;
    private long cutUntilNanos;
    private boolean isDead;

    /** Whether a lane is being given a response that breaks its invariants. */
    private boolean isCorrupting;

    /** Each partition's lane is broken only once, because a lane's waiters are handed over only once. */
    private final Set<PartitionId> corrupted = new HashSet<>();

    private boolean isSweepScheduled = true;

    LaneNode(LaneWorld world, String name) {
        this.world = world;
        this.name = name;
        var clock = new NodeClock(world::nowMillis, world.time::nanos);
        this.lanes = new Lanes(
                new NodeId(name),
                DataCommands.TABLE,
                clock,
                this,
                this::send,
                partition -> roundTripNanos(),
                new ReplicaCounters(),
                this::sweepSoon,
                this::onBug);
        learn();
        world.within(50, this::sweep);
    }

    /** The distance is not known in every eighth second, so overlapping also begins and ends while batches are in flight. */
    private long roundTripNanos() {
        return world.time.nanos() / (1_000 * MILLI) % 8 == 7 ? 0 : 2 * world.distanceNanos;
    }

    private void onBug(RuntimeException bug) {
        world.trace(() -> name + " replaces a lane: " + bug);
        world.check(isCorrupting && bug instanceof Invariant.Broken, bug::toString);
    }

    private void sweep() {
        isSweepScheduled = false;
        lanes.sweep();
    }

    /** As in {@link PartitionRouter}, the lanes get only the sweeps that they ask for. */
    private void sweepSoon() {
        if (!isSweepScheduled) {
            isSweepScheduled = true;
            world.time.after(50 * MILLI, this::sweep);
        }
    }

    /** From now on the node sends nothing, and receives nothing. No primary is told. */
    void die() {
        world.trace(() -> name + " dies");
        isDead = true;
    }

    boolean isDead() {
        return isDead;
    }

    void learn() {
        topology = world.topology;
        isGone = world.isDropped;
    }

    // ---- clients ------------------------------------------------------------------------------------------------

    void act() {
        if (world.random.nextInt(3) == 0) {
            await();
        } else {
            write();
        }
        maybeCutOff();
    }

    void maybeCutOff() {
        if (world.happens(0.003)) {
            cutUntilNanos = world.time.nanos() + world.random.nextLong(4_000 * MILLI);
        }
    }

    private void write() {
        var call = new Call(name, world.random.nextInt(3) == 0, world.time.nanos(), deadline());
        call.connection = world.hasSeveralConnections() ? world.random.nextInt(3) : 0;
        var items = new ArrayList<Item>();
        for (int left = world.pick(List.of(1, 1, 2, 6)); left > 0; left--) {
            int dice = world.random.nextInt(20);
            var kind = dice == 0 ? Kind.FLUSH : dice < 6 ? Kind.PUSH : dice < 9 ? Kind.STAMPED_SET : Kind.SET;
            items.add(world.ledger.add(call, kind, world.pick(LaneLedger.TAGS)));
        }
        write(call, items, world.random.nextInt(8) == 0 ? Acknowledgement.FAST : Acknowledgement.QUORUM);
    }

    void writeToEverySlot() {
        var call = new Call(name, false, world.time.nanos(), world.time.nanos() + 400 * MILLI);
        var items = LaneLedger.TAGS.stream()
                .map(tag -> world.ledger.add(call, Kind.PUSH, tag))
                .toList();
        write(call, items, Acknowledgement.QUORUM);
    }

    private void write(Call call, List<Item> items, Acknowledgement acknowledgement) {
        world.trace(() -> acknowledgement + " " + items);
        lanes.write(
                items.stream().map(item -> writeOf(item).from(call.connection)).toList(),
                acknowledgement,
                call.deadlineNanos,
                call.keepsTrying ? WritePolicy.KEEP_TRYING : WritePolicy.FAIL_FAST,
                response ->
                        world.ledger.responded(items.get(response.position()), response.weight(), response.reply()));
    }

    private void await() {
        var call = new Call(name, true, world.time.nanos(), deadline());
        var item = world.ledger.add(call, Kind.WAIT, world.pick(LaneLedger.TAGS));
        world.trace(item::toString);
        var wait = lanes.await(
                writeOf(item), call.deadlineNanos, NO_PRECHECK, reply -> world.ledger.responded(item, 1, reply));
        Runnable cancel = () -> {
            if (!item.isCanceled) {
                world.trace(() -> "cancel " + item);
                item.isCanceled = true;
                call.deadlineNanos = deadline();
                wait.cancel(call.deadlineNanos);
            }
        };
        cancellations.add(cancel);
        if (world.random.nextInt(3) > 0) {
            world.within(world.pick(List.of(2, 200, 1_000)), cancel);
        }
    }

    void cancelAll() {
        cancellations.forEach(Runnable::run);
    }

    long deadline() {
        return world.time.nanos() + MILLI * (world.isQuiet ? 400 : world.pick(List.of(1, 30, 300, 300, 2_000)));
    }

    private Write writeOf(Item item) {
        Tag tag = item.tag;
        var id = ByteString.copyFromUtf8(Integer.toString(item.id));
        var key = ByteString.copyFromUtf8(tag.string());
        byte[] operation = switch (item.kind) {
            case SET -> Operations.set(key, id, null);
            case STAMPED_SET ->
                Operations.set(
                        key,
                        id,
                        SessionStamp.newBuilder()
                                .setClientId(ByteString.copyFromUtf8(name + item.id % 3))
                                .setSequence(item.id + 1)
                                .setStartedMillis(world.nowMillis())
                                .build());
            case PUSH -> Commands.write("rpush", tag.list(), id);
            case WAIT -> Commands.write("blmove", tag.list(), tag.takenBy(item), "left", "right", 0);
            case FLUSH ->
                Operations.deleteRange(
                        new KeySpan(
                                ByteString.copyFromUtf8("s"),
                                ByteString.copyFromUtf8("t").concat(id)),
                        null);
        };
        itemsByOperation.put(parse(operation), item);
        if (world.isFlooded && item.kind == Kind.SET && item.call.connection != 0) {
            operation = Bytes.concat(PADDING, operation);
        }
        return item.kind == Kind.FLUSH
                ? Write.toAllKeys(FIRST, SlotRange.ALL, operation)
                : Write.toKeys(FIRST, tag.slot(), operation);
    }

    /** Without the fields that a lane adds. */
    private static Operation parse(byte[] operation) {
        try {
            return Operation.parseFrom(operation).toBuilder()
                    .clearSlots()
                    .clearWait()
                    .build();
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private void reportDeferrals(Lanes.Attempt attempt, List<WriteReply> replies) {
        for (int i = 0; i < replies.size(); i++) {
            if (replies.get(i) instanceof WriteReply.Done done && done.is(Outcome.KindCase.DEFERRED)) {
                Optional.ofNullable(
                                itemsByOperation.get(parse(attempt.operations().get(i))))
                        .ifPresent(world.ledger::deferred);
            }
        }
    }

    // ---- the network --------------------------------------------------------------------------------------------

    private void send(Lanes.Attempt attempt, Consumer<List<WriteReply>> then) {
        if (isDead) {
            return;
        }
        long number = ++world.attempts;
        world.trace(() -> name + " sends #" + number + " " + LanePrimary.describe(attempt));
        var isSettled = new AtomicBoolean();
        Consumer<List<WriteReply>> settle = replies -> {
            if (!isSettled.getAndSet(true) && !isDead) {
                world.trace(() -> "#" + number + " gets "
                        + replies.stream().map(LaneLedger::describe).toList());
                reportDeferrals(attempt, replies);
                try {
                    isCorrupting = world.breaksLaneOf(this)
                            && attempt.stamp() != null
                            && world.happens(0.02)
                            && corrupted.add(attempt.partition());
                    then.accept(isCorrupting ? tooManyOutcomes(attempt) : replies);
                    isCorrupting = false;
                } catch (RuntimeException bug) {
                    world.check(false, bug::toString);
                }
            }
        };
        long left = attempt.deadlineNanos() - world.time.nanos();
        // Such a deadline would wrap around, and the router might then never time the attempt out.
        world.check(left > Long.MIN_VALUE / 2, () -> "#" + number + " has no valid deadline");
        if (left <= 0) {
            settle.accept(List.of(new Rejection(ErrorReason.DEADLINE_EXCEEDED, "late")));
        } else if (!world.isQuiet && world.time.nanos() < cutUntilNanos) {
            settle.accept(List.of(new Rejection(ErrorReason.NO_QUORUM, "cut off")));
        } else {
            List<WriteReply> unknown = List.of(new WriteReply.Unknown("no response"));
            world.time.after(left + 100 * MILLI, () -> settle.accept(unknown));
            Runnable disconnect = () -> world.within(30, () -> settle.accept(unknown));
            transmit(disconnect, () -> arrive(attempt, replies -> transmit(disconnect, () -> settle.accept(replies))));
        }
    }

    private static List<WriteReply> tooManyOutcomes(Lanes.Attempt attempt) {
        return Collections.nCopies(attempt.operations().size() + 1, new WriteReply.Ordered(1));
    }

    /** A message may be lost or very late. Usually the sender is then told that the connection was lost. */
    private void transmit(Runnable disconnect, Runnable arrive) {
        if (!world.happens(0.06)) {
            long jitterNanos = world.random.nextLong(MILLI * (world.isQuiet ? 2 : world.pick(List.of(2, 2, 20))));
            world.time.after((world.isQuiet ? 0 : world.distanceNanos) + jitterNanos, arrive);
            return;
        }
        if (world.random.nextInt(8) > 0) {
            disconnect.run();
        }
        if (world.random.nextInt(3) > 0) {
            long delayNanos = world.random.nextLong(MILLI * world.pick(List.of(100, 500, 3_000)));
            world.time.after(world.distanceNanos + delayNanos, arrive);
        }
    }

    private void arrive(Lanes.Attempt attempt, Consumer<List<WriteReply>> respond) {
        var primary = world.primaries.get(attempt.partition().partition());
        if (primary == null || world.isDropped) {
            respond.accept(List.of(new Rejection(ErrorReason.PARTITION_NOT_FOUND, "no such partition")));
        } else if (world.happens(0.05)) {
            respond.accept(List.of(new Rejection(world.pick(REJECTIONS), "rejected")));
        } else if (world.happens(0.02)
                && attempt.operations().stream()
                        .allMatch(operation -> Operations.adds(operation, DataCommands.TABLE))) {
            respond.accept(List.of(new Rejection(ErrorReason.DISK_FULL, "full")));
        } else {
            primary.take(name, attempt, respond);
        }
    }

    // ---- the topology -------------------------------------------------------------------------------------------

    @Override
    public List<PartitionInfo> siblingsOf(PartitionId partition) {
        return isGone ? List.of() : topology;
    }

    @Override
    public boolean isGone(PartitionId partition) {
        return isGone;
    }
}

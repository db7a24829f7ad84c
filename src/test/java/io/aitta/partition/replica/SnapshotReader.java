package io.aitta.partition.replica;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.aitta.partition.replica.ShellRanges.DEADLINE;
import static io.aitta.partition.replica.ShellRanges.KEYS;
import static io.aitta.partition.replica.ShellRanges.ROOT;
import static io.aitta.sim.World.MILLI;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Pins;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PinnedReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * One of the {@link ShellRanges}. It takes snapshots as {@code SnapshotService} does, reads them again and again through any node, and
 * closes some. The first read must be the table's state at a time while the snapshot was being taken, and every later one the same.
 */
final class SnapshotReader implements ShellRanges.Client {
    private static final int LIFETIME_MILLIS = 3_000;
    private static final int MAX_OPEN = 4;

    private static final Set<ErrorReason> WRONG = Set.of(
            ErrorReason.INTERNAL,
            ErrorReason.BAD_SNAPSHOT,
            ErrorReason.WRONG_PARTITION,
            ErrorReason.TOO_MANY_SNAPSHOTS);

    private record Part(PartitionId partition, PinnedReply.Values state) {}

    private static final class Snapshot {
        final SlotRange slots;
        final long beginNanos;
        long endNanos;
        ByteString name;
        final List<Part> parts = new ArrayList<>();

        /** Null until it has been read. */
        Map<String, String> keys;

        Snapshot(SlotRange slots, long beginNanos) {
            this.slots = slots;
            this.beginNanos = beginNanos;
        }
    }

    private final String name;
    private final ShellRanges scenario;
    private final ShellWorld world;
    private final List<Snapshot> open = new ArrayList<>();
    private final List<Pin> pendingCloses = new ArrayList<>();
    private int taken;
    private int successes;

    SnapshotReader(String name, ShellRanges scenario) {
        this.name = name;
        this.scenario = scenario;
        this.world = scenario.world;
    }

    @Override
    public int successes() {
        return successes;
    }

    @Override
    public void call(Runnable then) {
        if (!open.isEmpty() && world.chance(0.5)) {
            read(world.pick(open), then);
        } else if (open.size() == MAX_OPEN) {
            // Mostly the newest, so that the others grow old.
            close(world.chance(0.9) ? open.getLast() : world.pick(open), then);
        } else {
            take(then);
        }
    }

    private void take(Runnable then) {
        var slots = world.chance(0.25) ? SlotRange.of(slotOf(world.pick(KEYS))) : SlotRange.ALL;
        var snapshot = new Snapshot(slots, world.now());
        scenario.throughAnyNode(node -> pin(node, snapshot), isTaken -> {
            if (Boolean.TRUE.equals(isTaken)) {
                snapshot.endNanos = world.now();
                open.add(snapshot);
                read(snapshot, then);
            } else {
                then.run();
            }
        });
    }

    private CompletionStage<Boolean> pin(ShellNode node, Snapshot snapshot) {
        var process = node.process().orElseThrow();
        byte[] pin = Pins.take(
                Pin.newBuilder().setName(copyFromUtf8(name + ++taken)).setLifetimeMillis(LIFETIME_MILLIS),
                snapshot.slots,
                snapshot.slots.equals(SlotRange.ALL) ? takeCloses() : List.of());
        var write = Write.toKeys(node.ownerOf(ROOT), snapshot.slots, pin).from(name.hashCode());
        return process.router
                .writeAll(List.of(write), Acknowledgement.QUORUM, process.deadline(DEADLINE))
                .thenCompose(done -> confirm(process, done.getFirst(), snapshot));
    }

    private List<Pin> takeCloses() {
        var all = List.copyOf(pendingCloses);
        pendingCloses.clear();
        return all;
    }

    private CompletionStage<Boolean> confirm(ShellProcess process, Response response, Snapshot snapshot) {
        var outcome = ShellBank.outcomeIn(response.reply());
        snapshot.name = outcome.getPinned();
        var indexes = new LinkedHashMap<Integer, Long>();
        if (response.partition().isCoordinator()) {
            outcome.getLockedAtList().forEach(locked -> indexes.put(locked.getPartition(), locked.getIndex()));
        } else {
            indexes.put(response.partition().partition(), response.reply().index());
        }
        if (outcome.hasParts()) {
            var slots = outcome.getParts().getSlotsList().iterator();
            indexes.forEach((partition, index) -> snapshot.parts.add(new Part(
                    response.partition().sibling(partition),
                    new PinnedReply.Values(
                            List.of(), index, outcome.getParts().getTimeMillis(), SlotRanges.decode(slots.next())))));
            return CompletableFuture.completedFuture(true);
        }
        CompletionStage<Boolean> all = CompletableFuture.completedFuture(outcome.hasPinned());
        for (var entry : indexes.entrySet()) {
            var partition = response.partition().sibling(entry.getKey());
            all = all.thenCompose(isIntact -> !isIntact
                    ? CompletableFuture.completedFuture(false)
                    : process.router
                            .pinned(partition, snapshot.name, entry.getValue(), process.deadline(DEADLINE))
                            .thenApply(reply -> reply instanceof PinnedReply.Values state
                                    && snapshot.parts.add(new Part(partition, state))));
        }
        return all;
    }

    private void close(Snapshot snapshot, Runnable then) {
        open.remove(snapshot);
        if (world.chance(0.5)) {
            pendingCloses.add(Pins.closing(snapshot.name));
            then.run();
            return;
        }
        var writes = snapshot.parts.stream()
                .map(part -> Write.toPartition(part.partition, Pins.close(snapshot.name)))
                .toList();
        scenario.throughAnyNode(
                node -> {
                    var process = node.process().orElseThrow();
                    return process.router.writeAll(writes, Acknowledgement.QUORUM, process.deadline(DEADLINE));
                },
                responses -> then.run());
    }

    // ---- reading ----------------------------------------------------------------------------------------------------

    private void read(Snapshot snapshot, Runnable then) {
        var found = new TreeMap<String, String>();
        scenario.throughAnyNode(
                node -> snapshot.parts.stream()
                        .map(part -> read(node.process().orElseThrow(), snapshot, part, found))
                        .reduce((one, other) -> one.thenCombine(other, Boolean::logicalAnd))
                        .orElseThrow(),
                isComplete -> {
                    if (Boolean.TRUE.equals(isComplete)) {
                        onRead(snapshot, found);
                    }
                    then.run();
                });
    }

    /** Adds a part's keys to {@code found}, by a scan or by gets, and returns whether that has succeeded. */
    private CompletionStage<Boolean> read(
            ShellProcess process, Snapshot snapshot, Part part, Map<String, String> found) {
        var slots = part.state.slots().intersection(snapshot.slots).orElseThrow();
        var level = new ReadLevel.Pinned(
                snapshot.name,
                snapshot.slots,
                part.partition.partition(),
                part.state.index(),
                part.state.timestampMillis());
        var keys = KEYS.stream().filter(key -> slots.contains(slotOf(key))).toList();
        if (keys.isEmpty() || world.chance(0.5)) {
            var selection = new Selection(KeySpan.ofPrefix(copyFromUtf8(ROOT)), slots, false);
            var query = ScanQuery.of(selection, ScanQuery.Content.VALUES, 100, 1 << 16);
            return process.router
                    .scan(part.partition, query, level, process.deadline(DEADLINE))
                    .thenApply(reply -> switch (reply) {
                        case Rejection rejection -> onRejected(snapshot, rejection);
                        case ScanReply.Page page -> {
                            page.rows()
                                    .rows()
                                    .forEach(row -> found.put(
                                            row.key().toStringUtf8(),
                                            new String(row.value().bytes(), UTF_8)));
                            yield true;
                        }
                    });
        }
        var gets = keys.stream()
                .map(key -> GetOperation.newBuilder().setKey(copyFromUtf8(key)).build())
                .toList();
        return process.router
                .getFirst(part.partition, gets, level, process.deadline(DEADLINE))
                .thenApply(reply -> {
                    if (!(reply instanceof GetReply.Found values)) {
                        return onRejected(snapshot, (Rejection) reply);
                    }
                    for (int i = 0; i < keys.size(); i++) {
                        String key = keys.get(i);
                        values.value(i).ifPresent(value -> found.put(key, new String(value.bytes(), UTF_8)));
                    }
                    return true;
                });
    }

    private void onRead(Snapshot snapshot, Map<String, String> found) {
        successes++;
        if (snapshot.keys == null) {
            snapshot.keys = found;
            scenario.history.add(
                    snapshot.beginNanos,
                    snapshot.endNanos,
                    name + ": a snapshot of " + snapshot.slots + " -> " + found,
                    keys -> Maps.filterKeys(keys, key -> snapshot.slots.contains(slotOf(key)))
                            .equals(found));
        }
        world.check(found.equals(snapshot.keys), () -> "a snapshot has changed from " + snapshot.keys + " to " + found);
    }

    /** Returns false. */
    private boolean onRejected(Snapshot snapshot, Rejection rejection) {
        boolean isGone = rejection.reason() == ErrorReason.SNAPSHOT_EXPIRED;
        boolean mayBeGone =
                world.hasTrouble || world.hasMoves || world.now() - snapshot.beginNanos >= LIFETIME_MILLIS * MILLI;
        world.check(
                !WRONG.contains(rejection.reason()) && (mayBeGone || !isGone),
                () -> "a read at a snapshot of " + snapshot.beginNanos / MILLI + " ms was told " + rejection);
        if (isGone) {
            open.remove(snapshot);
        }
        return false;
    }

    private static int slotOf(String key) {
        return KeySlots.slotOf(copyFromUtf8(key));
    }
}

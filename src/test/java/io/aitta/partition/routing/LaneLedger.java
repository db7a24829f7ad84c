package io.aitta.partition.routing;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.MemoryPartition;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Compares what the clients of a {@link LaneWorld} are told with what its logs say. Each operation leaves its id in its
 * change: as a value, as the end of a deleted range, or in the name of the list to which a waiter moves its element.
 */
final class LaneLedger {
    static final List<Tag> TAGS =
            Stream.of("{a}", "{b}", "{c}", "{d}").map(Tag::new).toList();

    /** The lanes' grace period, and one sweep. */
    private static final long LATENESS_NANOS = 251 * LaneWorld.MILLI;

    /** The keys of one slot. */
    record Tag(String name) {
        int slot() {
            return KeyHash.slotOf(name.getBytes(StandardCharsets.UTF_8));
        }

        String string() {
            return "s" + name;
        }

        String list() {
            return "l" + name;
        }

        String takenBy(Item waiter) {
            return "w" + name + waiter.id;
        }
    }

    enum Kind {
        SET,
        STAMPED_SET,
        PUSH,
        FLUSH,
        WAIT
    }

    static final class Call {
        final String node;
        final boolean keepsTrying;
        final long timeoutNanos;
        long deadlineNanos;
        int connection;

        /** The deadline of a call with {@link #keepsTrying} after it has last yielded, or after its last wait for a long load. */
        long renewedNanos;

        Call(String node, boolean keepsTrying, long nowNanos, long deadlineNanos) {
            this.node = node;
            this.keepsTrying = keepsTrying;
            this.timeoutNanos = deadlineNanos - nowNanos;
            this.deadlineNanos = deadlineNanos;
        }
    }

    /** A write or a wait. */
    static final class Item {
        final int id;
        final Call call;
        final Kind kind;
        final Tag tag;
        boolean isCanceled;
        private int deferrals;

        /** The slots in which it took effect. */
        private final BitSet applied = new BitSet();

        /** The version of a set, the length after a push, or the element that a waiter took. */
        private String result;

        private boolean wasInLostEntry;

        /** Whether its list had further elements after this waiter took one. */
        private boolean hasLeftElements;

        /** The log index at which it first waited. */
        private long since = Long.MAX_VALUE;

        private int responded;

        /** The least and the most slots in which it can have taken effect, by its responses. */
        private int least;

        private int most;

        /** The slots for which it was acknowledged before the commit. */
        private int ordered;

        private Item(int id, Call call, Kind kind, Tag tag) {
            this.id = id;
            this.call = call;
            this.kind = kind;
            this.tag = tag;
        }

        boolean isApplied() {
            return !applied.isEmpty();
        }

        private int weight() {
            return kind == Kind.FLUSH ? KeyHash.SLOTS : 1;
        }

        @Override
        public String toString() {
            return kind + " " + id + " of " + call.node + " to " + tag.name;
        }
    }

    private final LaneWorld world;
    private final List<Item> items = new ArrayList<>();
    private final Map<Tag, ArrayDeque<String>> lists = new HashMap<>();

    /** The newest write that took effect in a slot, of each connection of a node and of each call. */
    private final Map<List<Object>, Item> newest = new HashMap<>();

    /** How often a write that never yields took effect after a later write of another connection of its node. */
    int overtaken;

    LaneLedger(LaneWorld world) {
        this.world = world;
        TAGS.forEach(tag -> lists.put(tag, new ArrayDeque<>()));
    }

    Item add(Call call, Kind kind, Tag tag) {
        var item = new Item(items.size(), call, kind, tag);
        items.add(item);
        return item;
    }

    // ---- the logs -----------------------------------------------------------------------------------------------

    private Optional<Item> causeOf(Change change) {
        String key = change.getKey().toStringUtf8();
        if (key.equals(LaneJobs.KEY)) {
            return Optional.empty();
        } else if (change.getKind() == Change.Kind.RANGE_DELETED) {
            return Optional.of(item(change.getTo().substring(1)));
        } else if (change.getKind() == Change.Kind.SET) {
            return Optional.of(item(change.getValue()));
        } else if (key.startsWith("w")) {
            return Optional.of(waiterOf(change.getKey()));
        }
        return change.getEvent().equals("rpush")
                ? Optional.of(item(change.getFields(0).getValue()))
                : Optional.empty();
    }

    private Item item(ByteString id) {
        return items.get(Integer.parseInt(id.toStringUtf8()));
    }

    private Item waiterOf(ByteString destination) {
        return item(destination.substring("w{a}".length()));
    }

    /** Returns the waiters that the entry has served. */
    List<Item> committed(Effects effects, SlotRange slots) {
        var served = new ArrayList<Item>();
        for (var change : effects.getChangesList()) {
            causeOf(change).ifPresent(item -> {
                world.trace(() -> "applied " + item);
                applied(item, item.kind == Kind.FLUSH ? slots : new SlotRange(item.tag.slot(), item.tag.slot()));
                item.result = resultOf(item, change);
                if (item.kind == Kind.WAIT) {
                    served.add(item);
                }
            });
        }
        return served;
    }

    private void applied(Item item, SlotRange slots) {
        int again = item.applied.nextSetBit(slots.first());
        world.check(!slots.contains(again), () -> item + " took effect twice");
        item.applied.set(slots.first(), slots.last() + 1);
        for (var tag : TAGS) {
            if (item.kind != Kind.WAIT && slots.contains(tag.slot())) {
                // Without deferrals and floods, a node has one connection, and no kind of call overtakes the node's
                // earlier writes.
                int connection = item.call.keepsTrying && world.hasSeveralConnections() ? -1 : item.call.connection;
                var ofNode = newest.merge(List.of(item.call.node, connection, tag), item, LaneLedger::newer);
                var ofCall = newest.merge(List.of(item.call, tag), item, LaneLedger::newer);
                // A call that retries during an outage also yields to later calls.
                var first = item.call.keepsTrying ? ofCall : ofNode;
                world.check(first == item, () -> first + " overtook " + item);
                if (!item.call.keepsTrying
                        && newest.merge(List.of(item.call.node, tag), item, LaneLedger::newer) != item) {
                    overtaken++;
                }
            }
        }
    }

    private static Item newer(Item one, Item other) {
        return one.id > other.id ? one : other;
    }

    private String resultOf(Item item, Change change) {
        var list = lists.get(item.tag);
        if (item.kind == Kind.PUSH) {
            list.add(Integer.toString(item.id));
            return Integer.toString(list.size());
        } else if (item.kind == Kind.WAIT) {
            String element = change.getFields(0).getValue().toStringUtf8();
            world.check(element.equals(list.poll()), () -> item + " took " + element + ", which was not the first");
            item.hasLeftElements = !list.isEmpty();
            return element;
        }
        return Long.toString(change.getVersion());
    }

    void lost(Effects effects) {
        effects.getChangesList().forEach(change -> causeOf(change).ifPresent(item -> item.wasInLostEntry = true));
    }

    Item registered(Operation wait, long index) {
        var waiter = waiterOf(wait.getRedis().getCommands(0).getArguments(2));
        waiter.since = Math.min(waiter.since, index);
        return waiter;
    }

    /**
     * While the primary asks the node of the oldest waiter, an arriving command may take an element, but not the last one.
     *
     * @param waitedBefore the waiters that were registered before the entry
     * @param waitAfter those that are registered after it
     * @param isAsking whether a node was being asked before or after the entry
     */
    void checkOldestFirst(List<Item> served, List<Item> waitedBefore, Collection<Item> waitAfter, boolean isAsking) {
        var passedOver = waitedBefore.stream().filter(waitAfter::contains).toList();
        for (var lucky : served) {
            if (isAsking && lucky.hasLeftElements && !waitedBefore.contains(lucky)) {
                continue;
            }
            for (var other : passedOver) {
                world.check(
                        lucky.tag != other.tag || lucky.since <= other.since,
                        () -> lucky + " was served before the older " + other);
            }
        }
    }

    void checkHasNothingToTake(Item waiter) {
        world.check(lists.get(waiter.tag).isEmpty(), () -> waiter + " waits although its list has elements");
    }

    void checkLists(MemoryPartition store) {
        for (var tag : TAGS) {
            if (store.slots().contains(tag.slot())) {
                var stored = store.list(tag.list());
                world.check(
                        stored.equals(List.copyOf(lists.get(tag))),
                        () -> tag + " has " + stored + ", not " + lists.get(tag));
            }
        }
    }

    // ---- the clients --------------------------------------------------------------------------------------------

    /** A write that is deferred more than twice waits for a long load, so its lane renews the deadlines of its call. */
    void deferred(Item item) {
        if (++item.deferrals > 2 && item.call.keepsTrying) {
            item.call.renewedNanos = world.time.nanos() + item.call.timeoutNanos;
        }
    }

    void responded(Item item, int weight, WriteReply reply) {
        world.trace(() -> item + " is told " + describe(reply));
        item.responded += weight;
        world.check(item.responded <= item.weight(), () -> item + " got too many responses");
        world.check(
                item.kind == Kind.WAIT && !item.isCanceled
                        || world.time.nanos()
                                <= Math.max(item.call.deadlineNanos, item.call.renewedNanos) + LATENESS_NANOS,
                () -> item + " got its response late");
        if (item.call.keepsTrying && (reply instanceof WriteReply.Done || reply instanceof WriteReply.Ordered)) {
            item.call.renewedNanos = world.time.nanos() + item.call.timeoutNanos;
        }
        boolean beganInQuiet = item.call.deadlineNanos > world.recoveredNanos();
        world.check(
                !beganInQuiet || world.isDropped || reply instanceof WriteReply.Done,
                () -> item + " failed in the quiet phase: " + reply);
        if (reply instanceof WriteReply.Done done) {
            done(item, weight, done.decode());
        } else if (reply instanceof WriteReply.Ordered) {
            item.most += weight;
            item.ordered += weight;
        } else if (!(reply instanceof Rejection) || item.kind == Kind.WAIT && world.isDropped) {
            // What a waiter has taken from a dropped table makes no difference.
            item.most += weight;
        }
    }

    private void done(Item item, int weight, Outcome outcome) {
        if (outcome.hasRejected()) {
            var reason = outcome.getRejected().getReason();
            world.check(
                    item.kind == Kind.STAMPED_SET && reason != ErrorReason.WRONG_PARTITION, () -> item + ": " + reason);
            item.most += reason == ErrorReason.OUTCOME_UNKNOWN ? weight : 0;
        } else if (outcome.hasCanceled()) {
            world.check(item.isCanceled, () -> item + " ended without a reason");
            world.check(!item.isApplied(), () -> item + " was canceled, but took " + item.result);
        } else {
            item.least += weight;
            item.most += weight;
            String told = switch (item.kind) {
                case SET, STAMPED_SET -> Long.toString(outcome.getSet().getVersion());
                case PUSH -> Long.toString(outcome.getRedis().getInteger());
                case WAIT -> outcome.getRedis().getText().toStringUtf8();
                case FLUSH -> null;
            };
            world.check(
                    told == null ? outcome.hasDeleteRange() : told.equals(item.result),
                    () -> item + " was told " + told + ", but its result is " + item.result);
        }
    }

    void checkNobodyWaitsInVain() {
        for (var item : items) {
            if (item.responded < item.weight()) {
                world.check(
                        item.kind == Kind.WAIT && !item.isCanceled && !item.isApplied() && !world.isDropped,
                        () -> item + " has no response");
                checkHasNothingToTake(item);
            }
        }
    }

    void checkResponses() {
        for (var item : items) {
            world.check(item.responded == item.weight(), () -> item + " has no response");
            int applied = item.applied.cardinality();
            int least = item.least + (item.wasInLostEntry ? 0 : item.ordered);
            world.check(applied >= least, () -> item + " was acknowledged, but had no effect");
            world.check(applied <= item.most, () -> item + " was rejected or canceled, but took effect");
        }
    }

    static String describe(WriteReply reply) {
        return (reply instanceof WriteReply.Done done ? done.decode() : reply)
                .toString()
                .replaceAll("\\s+", " ");
    }
}

package io.aitta.tools.transfer.redis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.MemoryTable;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.FinishLoadRequest;
import io.aitta.proto.v1.RedisReply;
import io.aitta.tools.transfer.redis.SimulatedSource.Value;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** A table whose partitions are in memory, and run the real commands. */
final class SimulatedTable {
    private static final long NOW_MILLIS = 1_000;
    private static final String FOREIGN_KEY = "foreign";

    private final boolean isSharded;

    /** By their first slot. */
    private final TreeMap<Integer, MemoryRedis> partitions = new TreeMap<>(Map.of(0, new MemoryRedis()));

    SimulatedTable(boolean isSharded) {
        this.isSharded = isSharded;
    }

    /** Splits the partition of a slot in halves. */
    void split(int slot) {
        var parent = partitions.floorEntry(slot).getValue().state;
        var slots = SlotRanges.of(parent.applied);
        int middle = (slots.first() + slots.last() + 1) / 2;
        if (isSharded && partitions.size() < 6) {
            var child = new MemoryRedis();
            var moving = parent.rows.tailMap(new byte[] {(byte) (middle / KeyHash.SLOTS_PER_BUCKET)});
            child.state.rows.putAll(moving);
            moving.clear();
            child.state
                    .applied
                    .mergeFrom(parent.applied.build())
                    .setSlots(SlotRanges.encode(new SlotRange(middle, slots.last())));
            parent.applied.setSlots(SlotRanges.encode(new SlotRange(slots.first(), middle - 1)));
            parent.reload();
            partitions.put(middle, child);
        }
    }

    /** Runs FOLLOW or REPLAY, and checks that no transaction of the source has taken effect in part. */
    RedisReply execute(List<ByteString> words) {
        var texts = words.stream().map(ByteString::toStringUtf8).toList();
        if (texts.stream().noneMatch(SimulatedSource.TWINS::contains)
                || !texts.contains("INCR")
                || texts.contains("FLUSHALL")) {
            return send(words);
        }
        long before = differenceOfTwins();
        var reply = send(words);
        assertThat(differenceOfTwins())
                .as("the difference of two counters after %s", texts)
                .isEqualTo(before);
        return reply;
    }

    private long differenceOfTwins() {
        var values = SimulatedSource.TWINS.stream()
                .map(key -> Long.parseLong(partitionOf(key).state.read(key).orElse("0")))
                .toList();
        return values.get(0) - values.get(1);
    }

    /** Runs a command at the coordinator, or on the partition that its key selects. */
    private RedisReply send(List<ByteString> words) {
        String name = words.get(0).toStringUtf8().toLowerCase(Locale.ROOT);
        var key = words.get(name.equals("replay") ? 4 : words.size() - 1);
        var arguments = new ArrayList<Object>(words);
        arguments.set(0, name);
        if (words.get(2).toStringUtf8().equals("ACROSS")) {
            var operation = Operation.newBuilder()
                    .setRedis(Commands.request(Commands.command(arguments.toArray())))
                    .setSlots(SlotRanges.encode(SlotRange.ALL));
            var states = partitions.values().stream()
                    .map(partition -> partition.state)
                    .toList();
            return replyIn(
                    MemoryTable.runOnce(states, NOW_MILLIS, operation.build().toByteArray()));
        }
        return run(partitionOf(key.toStringUtf8()), arguments.toArray());
    }

    private MemoryRedis partitionOf(String key) {
        return partitions.floorEntry(SimulatedSource.slotOf(key)).getValue();
    }

    private RedisReply run(MemoryRedis partition, Object... arguments) {
        var request = Commands.request(Commands.command(arguments)).toBuilder();
        request.getTableBuilder().setSharded(isSharded);
        var outcome = partition
                .state
                .apply(NOW_MILLIS, Commands.write(request.build()))
                .get(0);
        return replyIn(outcome);
    }

    private static RedisReply replyIn(Outcome outcome) {
        if (outcome.hasRejected()) {
            throw new AssertionError("the table has diverged from Redis: " + outcome.getRejected());
        }
        return outcome.getRedis();
    }

    /** Writes a key that Redis does not have, as an application would that has switched over too early. */
    void writeForeignKey() {
        run(partitionOf(FOREIGN_KEY), "set", FOREIGN_KEY, "1");
    }

    boolean hasForeignKey() {
        return visibleKeys().contains(ByteString.copyFromUtf8(FOREIGN_KEY));
    }

    void flush() {
        partitions.values().forEach(partition -> run(partition, "flushall"));
    }

    List<SlotRange> slots() {
        return partitions.values().stream()
                .map(partition -> SlotRanges.of(partition.state.applied))
                .toList();
    }

    /** Switches to other partitions, each of which runs some commands first. */
    void replace(List<MemoryRedis> next, List<FinishLoadRequest.Command> commands) {
        partitions.clear();
        for (var partition : next) {
            commands.forEach(command -> assertThat(partition.call(command.getArgumentsList().stream()
                            .map(ByteString::toStringUtf8)
                            .toArray(String[]::new)))
                    .isEqualTo(1L));
            partitions.put(SlotRanges.of(partition.state.applied).first(), partition);
        }
    }

    boolean isFollowing() {
        return partitions.values().stream()
                .anyMatch(partition ->
                        !partition.state.applied.getFollowing().getRun().isEmpty());
    }

    /** The keys that have not expired. */
    List<ByteString> visibleKeys() {
        return partitions.values().stream()
                .flatMap(partition -> partition.state.values().entrySet().stream())
                .filter(entry -> !Expiry.isExpired(entry.getValue(), NOW_MILLIS))
                .map(Map.Entry::getKey)
                .sorted(ByteString.unsignedLexicographicalComparator())
                .toList();
    }

    /** All keys that Redis may have, read at a time at which none has expired. */
    Map<String, Value> content() {
        var content = new TreeMap<String, Value>();
        for (String tag : SimulatedSource.TAGS) {
            var partition = partitionOf(tag);
            for (String name : Iterables.concat(SimulatedSource.NAMES, List.of(SimulatedSource.TWIN))) {
                String key = tag + name;
                Object type = partition.call("type", key);
                if (!type.equals("none")) {
                    var items = type.equals("list")
                            ? partition.list("lrange " + key + " 0 -1")
                            : List.of(partition.call("get", key));
                    boolean expires = (long) partition.call("pexpiretime", key) > 0;
                    var texts = items.stream().map(String.class::cast).toList();
                    content.put(key, new Value(type.equals("list"), texts, expires));
                }
            }
        }
        return content;
    }
}

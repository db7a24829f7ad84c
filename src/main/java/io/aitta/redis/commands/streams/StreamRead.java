package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.RedisException.require;

import com.google.protobuf.ByteString;
import io.aitta.kv.Blocking;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.ConsumerGroup;
import io.aitta.redis.types.stream.ConsumerGroup.Member;
import io.aitta.redis.types.stream.StreamId;
import io.aitta.redis.types.stream.StreamValue;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** A call of XREAD or XREADGROUP. */
public final class StreamRead {

    private final boolean isGroupRead;
    private final List<ByteString> streams;

    /** For each stream, the id after which to read; null for {@code $}, {@code +} and {@code >}. */
    private final List<@Nullable StreamId> after = new ArrayList<>();

    private int firstKey;

    /**
     * The position of the group's name among the arguments, or 0 for XREAD. The consumer's name is the next argument.
     */
    private int group;

    private long count = Long.MAX_VALUE;
    private long timeoutMillis = -1;
    private boolean isAcknowledged;

    /** The CLAIM option: how long a pending entry must have been idle to be claimed; -1 without that option. */
    private long minIdleMillis = -1;

    private StreamRead(Arguments call) {
        isGroupRead = call.word(0).equals("XREADGROUP");
        for (int i = 1; firstKey == 0; ) {
            i += readOption(call, i);
        }
        int words = call.size() - firstKey;
        String newEntries = isGroupRead ? ">" : "$";
        require(
                words % 2 == 0,
                "Unbalanced '" + call.text(0) + "' list of streams: for each stream key an ID or '" + newEntries
                        + "' must be specified.");
        require(!isGroupRead || group > 0, "Missing GROUP option for XREADGROUP");
        streams = call.from(firstKey).subList(0, words / 2);
        for (var word : call.from(firstKey + streams.size())) {
            String id = word.toStringUtf8();
            require(
                    !isGroupRead || !id.equals("$"),
                    "The $ ID is meaningless in the context of XREADGROUP: use an ID for the history of this consumer,"
                            + " or > for new messages.");
            require(
                    !isGroupRead || !id.equals("+"),
                    "The + ID is meaningless in the context of XREADGROUP: use an ID for the history of this consumer,"
                            + " or > for new messages.");
            require(
                    isGroupRead || !id.equals(">"),
                    "The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
            after.add(id.equals(newEntries) || id.equals("+") ? null : Streams.id(id));
        }
    }

    /** Reads one option, and returns the number of arguments that it occupies, including its name. */
    private int readOption(Arguments call, int at) {
        String option = call.option(at);
        switch (option) {
            case "STREAMS" -> firstKey = at + 1;
            case "COUNT" -> count = call.integer(at + 1) > 0 ? call.integer(at + 1) : Long.MAX_VALUE;
            case "BLOCK" -> {
                timeoutMillis = call.integer(at + 1, "timeout is not an integer or out of range");
                require(timeoutMillis >= 0, "timeout is negative");
            }
            case "GROUP" -> group = at + 1;
            case "CLAIM" -> minIdleMillis = call.atLeast(at + 1, 0, "ERR min-idle-time must be a positive integer");
            case "NOACK" -> isAcknowledged = true;
            default -> throw RedisException.syntax();
        }
        require(
                isGroupRead || group == 0 && !isAcknowledged && minIdleMillis < 0,
                "The " + option + " option is only supported by XREADGROUP. You called XREAD instead.");
        return widthOf(option);
    }

    private static int widthOf(String option) {
        return option.equals("GROUP") ? 3 : option.equals("NOACK") ? 1 : 2;
    }

    static List<Integer> keyPositions(Arguments call) {
        int at = 1;
        while (at < call.size() && !call.word(at).equals("STREAMS")) {
            at += widthOf(call.word(at));
        }
        return IntStream.rangeClosed(at + 1, at + (call.size() - at - 1) / 2)
                .boxed()
                .toList();
    }

    static Optional<Blocking> blocking(Arguments call) {
        var read = new StreamRead(call);
        return read.timeoutMillis < 0
                ? Optional.empty()
                : Optional.of(new Blocking(
                        read.timeoutMillis,
                        read.streams,
                        ValueType.VALUE_TYPE_STREAM,
                        read.isGroupRead ? Optional.of(call.bytes(read.group)) : Optional.empty()));
    }

    static Action prepare(Invocation call) {
        var read = new StreamRead(call);
        if (read.minIdleMillis >= 0 && read.timeoutMillis == 0) {
            throw RedisException.limit(
                    "CLAIM needs a BLOCK timeout above 0, because entries that become idle wake no client");
        }
        return keys -> read.isGroupRead ? read.readAsGroup(call, keys) : read.read(call, keys);
    }

    private RedisReply read(Invocation call, KeySpace keys) throws Rejected {
        var reply = Replies.of(RedisReply.Kind.NESTED_MAP);
        for (int i = 0; i < streams.size(); i++) {
            var stream = Streams.open(call, keys, firstKey + i);
            var id = Objects.requireNonNullElse(after.get(i), stream.lastId());
            boolean wantsLast = call.text(firstKey + streams.size() + i).equals("+");
            var entries = wantsLast ? lastEntry(stream, call) : entriesAfter(stream, id, call, count);
            if (!entries.isEmpty()) {
                add(reply, i, entries.values());
            }
        }
        return reply.getElementsCount() > 0 ? reply.build() : Replies.NIL_ARRAY;
    }

    private static Map<StreamId, RedisReply> lastEntry(StreamValue stream, Invocation call) {
        var entries = new LinkedHashMap<StreamId, RedisReply>();
        stream.entries().visit(StreamId.ZERO, StreamId.MAX, true, (id, row) -> {
            entries.put(id, call.holdReply(Streams.entry(id, row)));
            return false;
        });
        return entries;
    }

    private Map<StreamId, RedisReply> entriesAfter(StreamValue stream, StreamId last, Invocation call, long limit) {
        var entries = new LinkedHashMap<StreamId, RedisReply>();
        if (limit > 0 && stream.lastId().isAfter(last)) {
            stream.entries().visit(last.next(), StreamId.MAX, false, (id, row) -> {
                var entry = Streams.entry(id, row);
                return entries.put(id, call.holdReply(entry)) == null && entries.size() < limit;
            });
        }
        return entries;
    }

    private void add(RedisReply.Builder reply, int stream, Collection<RedisReply> entries) {
        reply.addElements(Replies.bulk(streams.get(stream)))
                .addElements(Replies.array().addAllElements(entries));
    }

    private RedisReply readAsGroup(Invocation call, KeySpace keys) throws Rejected {
        var name = Streams.newName(call, group + 1);
        // Check all of several streams, in order, so that the command fails before its first write, with the first
        // error.
        for (int i = 0; streams.size() > 1 && i < streams.size(); i++) {
            groupOf(call, Streams.open(call, keys, firstKey + i), i);
        }
        var reply = Replies.of(RedisReply.Kind.NESTED_MAP);
        long now = keys.clockMillis();
        for (int i = 0; i < streams.size(); i++) {
            var stream = Streams.open(call, keys, firstKey + i);
            var readers = groupOf(call, stream, i);
            KeyspaceEvent event = Streams.consumerEvent(readers, name);
            var delivery = new Delivery(stream, readers, readers.consumerOrNew(name, now), call, now);
            var entries = after.get(i) == null ? deliver(delivery) : redeliver(delivery, after.get(i));
            if (!entries.isEmpty() || after.get(i) != null) {
                add(reply, i, entries);
            }
            stream.save(event);
        }
        return reply.getElementsCount() > 0 ? reply.build() : Replies.NIL_ARRAY;
    }

    private ConsumerGroup groupOf(Arguments call, StreamValue stream, int index) {
        return stream.group(call.bytes(group))
                .orElseThrow(() -> Streams.noGroup(
                        call.text(firstKey + index), call.text(group), " in XREADGROUP with GROUP option"));
    }

    private record Delivery(StreamValue stream, ConsumerGroup group, Member consumer, Invocation call, long millis) {}

    private Collection<RedisReply> deliver(Delivery to) {
        var delivered = minIdleMillis < 0 ? new ArrayList<RedisReply>() : claimIdle(to);
        boolean hasClaimed = !delivered.isEmpty();
        var entries = entriesAfter(to.stream, to.group.lastId(), to.call, count - delivered.size());
        for (var id : entries.keySet()) {
            to.group.advance(id);
            if (!isAcknowledged) {
                to.consumer.assign(id, to.millis, 1);
            }
        }

        to.consumer.touch(to.millis, hasClaimed || !entries.isEmpty() && !isAcknowledged);
        entries.values().forEach(entry -> delivered.add(minIdleMillis < 0 ? entry : withHistory(entry, 0, 0)));
        return delivered;
    }

    /**
     * Implements CLAIM: claims the entries that XNACK has released, and then the entries that have been idle the
     * longest. This reads all pending entries of the group.
     */
    private List<RedisReply> claimIdle(Delivery to) {
        record Idle(StreamId id, long millis, long release, long deliveries) {}
        var idle = new ArrayList<Idle>();
        to.group.forEachDelivery((id, last) -> {
            if (last.getRelease() != 0 || Math.max(0, to.millis - last.getMillis()) >= minIdleMillis) {
                to.call.hold(id.encode());
                idle.add(new Idle(id, last.getMillis(), last.getRelease(), last.getCount()));
            }
        });
        idle.sort(Comparator.comparingLong(Idle::millis).thenComparingLong(Idle::release));
        var claimed = new ArrayList<RedisReply>();
        for (int i = 0; i < idle.size() && claimed.size() < count; i++) {
            var next = idle.get(i);
            var fields = to.stream.fieldsOf(next.id);
            if (fields.isPresent()) {
                claimed.add(to.call.holdReply(withHistory(
                        Streams.entry(next.id, fields), Math.max(0, to.millis - next.millis), next.deliveries)));
                to.consumer.assign(next.id, to.millis, ConsumerGroup.deliveredAgain(next.deliveries));
            }
        }
        return claimed;
    }

    private static RedisReply withHistory(RedisReply entry, long idleMillis, long deliveries) {
        return entry.toBuilder()
                .addElements(Replies.integer(idleMillis))
                .addElements(Replies.integer(deliveries))
                .build();
    }

    private Collection<RedisReply> redeliver(Delivery to, StreamId last) {
        var entries = new ArrayList<RedisReply>();
        for (var id : to.consumer.pending().ids(last.next(), Math.min(count, Streams.maxItems(to.call)))) {
            var fields = to.stream.fieldsOf(id);
            var entry = Streams.entry(id, fields);
            if (!id.isAfter(last)) {
                break;
            }
            entries.add(to.call.holdReply(entry));
            if (fields.isPresent()) {
                to.consumer.assign(
                        id,
                        to.millis,
                        ConsumerGroup.deliveredAgain(
                                to.group.delivery(id).orElseThrow().getCount()));
            }
        }
        to.consumer.touch(to.millis, false);
        return entries;
    }

    /** XREAD or XREADGROUP for one of its streams. Their arguments end with all keys, and then all ids. */
    public static RedisCommand ofStream(RedisCommand read, int streams, int position) {
        int firstKey = read.getArgumentsCount() - 2 * streams;
        return RedisCommand.newBuilder()
                .addAllArguments(read.getArgumentsList().subList(0, firstKey))
                .addArguments(read.getArguments(firstKey + position))
                .addArguments(read.getArguments(firstKey + streams + position))
                .build();
    }
}

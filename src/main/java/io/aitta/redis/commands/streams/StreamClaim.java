package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.RedisException.require;

import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.record.v1.StreamDelivery;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.ConsumerGroup;
import io.aitta.redis.types.stream.StreamId;
import io.aitta.redis.types.stream.StreamValue;
import java.util.Optional;

/** A call of XCLAIM or XAUTOCLAIM, which give the idle pending entries of a group to another consumer. */
final class StreamClaim {
    /** As in Redis, XAUTOCLAIM examines at most COUNT times this many pending entries. */
    private static final int ATTEMPTS_PER_ENTRY = 10;

    private final Invocation call;
    private final long nowMillis;
    private final long minIdleMillis;
    private final StreamValue stream;
    private final ConsumerGroup group;
    private final ConsumerGroup.Member consumer;
    private final KeyspaceEvent event;
    private final RedisReply.Builder claimed = Replies.array();
    private final RedisReply.Builder deleted = Replies.array();

    private long deliveredMillis;
    private long deliveries = -1;
    private boolean isForced;
    private boolean wantsOnlyIds;

    private StreamClaim(Invocation call, KeySpace keys) throws Rejected {
        this.call = call;
        nowMillis = keys.clockMillis();
        deliveredMillis = nowMillis;
        minIdleMillis = call.integer(4, "Invalid min-idle-time argument for " + call.word(0));
        stream = Streams.open(call, keys, 1);
        group = Streams.group(call, stream);
        event = Streams.consumerEvent(group, call.bytes(3));
        consumer = group.consumerOrNew(Streams.newName(call, 3), nowMillis);
    }

    static Action byIds(Invocation call) {
        var ids = call.from(5).stream()
                .map(word -> Streams.tryId(word.toStringUtf8(), 0))
                .takeWhile(Optional::isPresent)
                .map(Optional::get)
                .toList();
        return keys -> {
            var claim = new StreamClaim(call, keys);
            claim.readOptions(5 + ids.size());
            if (!ids.stream().allMatch(claim::claim)) {
                throw RedisException.limit("the entries do not fit into one reply; claim fewer");
            }
            return claim.save();
        };
    }

    private void readOptions(int from) {
        for (int i = from; i < call.size(); i++) {
            String word = call.word(i);
            String invalid = "Invalid " + word + " option argument for XCLAIM";
            switch (word.equals("FORCE") || word.equals("JUSTID") ? word : call.option(i)) {
                case "FORCE" -> isForced = true;
                case "JUSTID" -> wantsOnlyIds = true;
                case "IDLE" -> deliveredMillis = nowMillis - call.integer(++i, invalid);
                case "TIME" -> deliveredMillis = call.integer(++i, invalid);
                case "RETRYCOUNT" -> deliveries = call.integer(++i, invalid);
                case "LASTID" -> {
                    var id = Streams.id(call.text(++i));
                    group.moveTo(id.isAfter(group.lastId()) ? id : group.lastId(), group.entriesRead());
                }
                default -> throw new RedisException("ERR Unrecognized XCLAIM option '" + call.text(i) + "'");
            }
        }
        deliveredMillis = deliveredMillis < 0 ? nowMillis : Math.min(deliveredMillis, nowMillis);
    }

    static Action scanning(Invocation call) {
        var start = Streams.bound(call.text(5), false);
        long count = 100;
        boolean justId = false;
        for (int i = 6; i < call.size(); i++) {
            if (call.word(i).equals("JUSTID")) {
                justId = true;
            } else {
                require(call.option(i).equals("COUNT"), "syntax error");
                count = call.integer(++i, "COUNT must be > 0");
                require(count > 0 && count <= Long.MAX_VALUE / StreamId.BYTES, "COUNT must be > 0");
            }
        }
        int limit = (int) Math.min(count, Streams.maxItems(call) / ATTEMPTS_PER_ENTRY);
        boolean onlyIds = justId;
        return keys -> new StreamClaim(call, keys).scan(start, limit, onlyIds);
    }

    private RedisReply scan(StreamId start, int count, boolean onlyIds) {
        wantsOnlyIds = onlyIds;
        int attempts = ATTEMPTS_PER_ENTRY * count;
        var ids = group.pending().ids(start, attempts + 1);
        int next = 0;
        while (next < Math.min(attempts, ids.size())
                && claimed.getElementsCount() + deleted.getElementsCount() < count
                && claim(ids.get(next))) {
            next++;
        }
        return Replies.array(Streams.reply(next < ids.size() ? ids.get(next) : StreamId.ZERO), save(), deleted.build());
    }

    /**
     * Claims a pending entry if it has been idle long enough. If the stream entry was deleted, removes it from the
     * pending entries instead. Returns false, without a change, if the reply is full.
     */
    private boolean claim(StreamId id) {
        var delivery = group.delivery(id);
        var fields = stream.fieldsOf(id);
        boolean isDue = delivery.map(last -> Math.max(0, nowMillis - last.getMillis()) >= minIdleMillis)
                .orElse(isForced);
        if (fields.isPresent() && !isDue) {
            return true;
        }
        var item = wantsOnlyIds || fields.isEmpty() ? Streams.reply(id) : Streams.entry(id, fields);
        // The number of claims is limited too, because the rows that they write must fit into the operation.
        if (!call.fitsReply(item) || claimed.getElementsCount() >= Streams.maxItems(call) / ATTEMPTS_PER_ENTRY) {
            return false;
        }
        call.holdReply(item);
        if (fields.isEmpty()) {
            group.acknowledge(id);
            deleted.addElements(item);
        } else {
            long before = delivery.map(StreamDelivery::getCount).orElse(1L);
            long counted = wantsOnlyIds ? before : ConsumerGroup.deliveredAgain(before);
            consumer.assign(id, deliveredMillis, deliveries >= 0 ? deliveries : counted);
            claimed.addElements(item);
        }
        return true;
    }

    private RedisReply save() {
        consumer.touch(nowMillis, claimed.getElementsCount() > 0);
        stream.save(event);
        return claimed.build();
    }
}

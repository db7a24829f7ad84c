package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.RedisException.require;
import static io.aitta.redis.commands.streams.StreamGroupCommands.withSize;

import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.DataCommand.Action;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.ConsumerGroup;
import io.aitta.redis.types.stream.ConsumerGroup.Member;
import io.aitta.redis.types.stream.IdIndex;
import io.aitta.redis.types.stream.StreamId;
import io.aitta.redis.types.stream.StreamValue;
import java.util.function.BiFunction;

/** A call of XINFO. */
final class StreamInfo {
    private final Invocation call;
    private final StreamValue stream;

    private StreamInfo(Invocation call, KeySpace keys) throws Rejected {
        this.call = call;
        stream = Streams.existing(call, keys, 2);
    }

    static Action prepare(Invocation call) {
        return switch (call.word(1)) {
            case "STREAM" -> {
                if (withSize(call, -3).size() == 3) {
                    yield keys -> new StreamInfo(call, keys).summary();
                }
                boolean hasCount = call.size() == 6 && call.word(4).equals("COUNT");
                require(call.word(3).equals("FULL") && (call.size() == 4 || hasCount), "syntax error");
                long count = hasCount && call.integer(5) >= 0 ? call.integer(5) : 10;
                yield keys -> new StreamInfo(call, keys).full(count);
            }
            case "GROUPS" -> {
                withSize(call, 3);
                yield keys -> new StreamInfo(call, keys).groups();
            }
            case "CONSUMERS" -> {
                withSize(call, 4);
                yield keys -> new StreamInfo(call, keys).consumers(call, keys.clockMillis());
            }
            case "HELP" -> {
                withSize(call, 2);
                yield keys -> Streams.help(
                        "XINFO", "CONSUMERS <key> <group>", "GROUPS <key>", "STREAM <key> [FULL [COUNT <count>]]");
            }
            default -> throw call.unknownSubcommand();
        };
    }

    /**
     * The fields that begin both forms of XINFO STREAM. Aitta has no radix tree, but clients expect the fields about
     * it.
     */
    private Fields header() {
        var fields = new Fields()
                .add("length", stream.entries().size())
                .add("radix-tree-keys", Math.min(1, stream.entries().size()))
                .add("radix-tree-nodes", Math.min(1, stream.entries().size()) + 1)
                .add("last-generated-id", stream.lastId())
                .add("max-deleted-entry-id", stream.maxDeletedId())
                .add("entries-added", stream.entriesAdded())
                .add("recorded-first-entry-id", stream.entries().first());
        // A stream that has never used idempotent ids gets only the fields of Redis 7.4.
        if (stream.idempotentIds().wasEverUsed()) {
            var state = stream.idempotentIds().stored();
            fields.add("idmp-duration", state.getDurationSeconds())
                    .add("idmp-maxsize", state.getMaxIdsPerProducer())
                    .add("pids-tracked", state.getProducers())
                    .add("iids-tracked", state.getIds().getSize())
                    .add("iids-added", state.getAdded())
                    .add("iids-duplicates", state.getDuplicates());
        }
        return fields;
    }

    private RedisReply summary() {
        return header().add("groups", stream.groupCount())
                .add("first-entry", entryOrNil(stream.entries().first()))
                .add("last-entry", entryOrNil(stream.entries().last()))
                .build();
    }

    private RedisReply entryOrNil(StreamId id) {
        return id.equals(StreamId.ZERO) ? Replies.NIL : Streams.entry(id, stream.fieldsOf(id));
    }

    private RedisReply groups() {
        var groups = Replies.array();
        stream.forEachGroup(group -> groups.addElements(named(group.name())
                .add("consumers", group.consumerCount())
                .add("pending", group.pending().size())
                .addPosition(group)
                .build()));
        return groups.build();
    }

    private RedisReply consumers(Arguments call, long nowMillis) {
        var consumers = Replies.array();
        Streams.subcommandGroup(call, stream)
                .forEachConsumer(consumer -> consumers.addElements(named(consumer.name())
                        .add("pending", consumer.pending().size())
                        .add("idle", Math.max(0, nowMillis - consumer.seenMillis()))
                        .add(
                                "inactive",
                                consumer.activeMillis() < 0 ? -1 : Math.max(0, nowMillis - consumer.activeMillis()))
                        .build()));
        return consumers.build();
    }

    /** @param count the maximum length of each list of entries; 0 for no limit */
    private RedisReply full(long count) {
        var groups = Replies.array();
        stream.forEachGroup(group -> groups.addElements(full(group, count)));
        return header().add("entries", list(stream.entries(), count, Streams::entry))
                .add("groups", groups.build())
                .build();
    }

    private RedisReply full(ConsumerGroup group, long count) {
        var consumers = Replies.array();
        group.forEachConsumer(consumer -> consumers.addElements(full(group, consumer, count)));
        return named(group.name())
                .addPosition(group)
                .add("pel-count", group.pending().size())
                .add("pending", list(group.pending(), count, (id, row) -> delivery(group, id, true)))
                .add("consumers", consumers.build())
                .build();
    }

    private RedisReply full(ConsumerGroup group, Member consumer, long count) {
        return named(consumer.name())
                .add("seen-time", consumer.seenMillis())
                .add("active-time", consumer.activeMillis())
                .add("pel-count", consumer.pending().size())
                .add("pending", list(consumer.pending(), count, (id, row) -> delivery(group, id, false)))
                .build();
    }

    private static RedisReply delivery(ConsumerGroup group, StreamId id, boolean withConsumer) {
        var delivery = group.delivery(id).orElseThrow();
        var reply = Replies.array().addElements(Streams.reply(id));
        if (withConsumer) {
            reply.addElements(Replies.bulk(delivery.getConsumer()));
        }
        return reply.addElements(Replies.integer(delivery.getMillis()))
                .addElements(Replies.integer(delivery.getCount()))
                .build();
    }

    private RedisReply list(IdIndex index, long count, BiFunction<StreamId, ByteString, RedisReply> item) {
        var list = Replies.array();
        index.visit(
                StreamId.ZERO,
                StreamId.MAX,
                false,
                (id, row) ->
                        list.addElements(call.holdReply(item.apply(id, row))).getElementsCount() != count);
        return list.build();
    }

    private Fields named(ByteString name) {
        return new Fields().add("name", call.holdReply(Replies.bulk(name)));
    }

    /** Builds a map reply. */
    private final class Fields {
        private final RedisReply.Builder map = Replies.map();

        Fields add(String name, RedisReply value) {
            map.addElements(call.holdReply(Replies.bulk(name))).addElements(value);
            return this;
        }

        Fields add(String name, long value) {
            return add(name, Replies.integer(value));
        }

        Fields add(String name, StreamId id) {
            return add(name, Streams.reply(id));
        }

        Fields addPosition(ConsumerGroup group) {
            var lag = group.lag();
            return add("last-delivered-id", group.lastId())
                    .add("entries-read", counter(group.entriesRead()))
                    .add("lag", lag.isPresent() ? Replies.integer(lag.getAsLong()) : Replies.NIL);
        }

        private RedisReply counter(long value) {
            return value == StreamValue.UNKNOWN ? Replies.NIL : Replies.integer(value);
        }

        RedisReply build() {
            return map.build();
        }
    }
}

package io.aitta.redis.commands.streams;

import static io.aitta.redis.commands.RedisException.require;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.Rejected;
import io.aitta.proto.v1.RedisReply;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.commands.Arguments;
import io.aitta.redis.commands.Invocation;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.types.stream.ConsumerGroup;
import io.aitta.redis.types.stream.StreamId;
import io.aitta.redis.types.stream.StreamValue;
import java.util.List;
import java.util.Optional;

/** The arguments and replies that the commands on streams share. Methods throw {@link RedisException}. */
final class Streams {
    private Streams() {}

    static StreamValue open(Invocation call, KeySpace keys, int position) throws Rejected {
        return new StreamValue(call.open(keys, position, ValueType.VALUE_TYPE_STREAM));
    }

    static StreamValue existing(Invocation call, KeySpace keys, int position) throws Rejected {
        var stream = open(call, keys, position);
        if (!stream.exists()) {
            throw new RedisException("ERR no such key");
        }
        return stream;
    }

    /**
     * Opens the group of a command whose first arguments are a key and a group, such as XCLAIM. Throws NOGROUP if it is
     * missing.
     */
    static ConsumerGroup group(Arguments call, StreamValue stream) {
        return stream.group(call.bytes(2)).orElseThrow(() -> noGroup(call.text(1), call.text(2), ""));
    }

    static RedisException noGroup(String key, String group, String context) {
        return new RedisException("NOGROUP No such key '" + key + "' or consumer group '" + group + "'" + context);
    }

    /**
     * Opens the group of a command whose first arguments are a subcommand, a key and a group, such as XGROUP SETID.
     * Throws NOGROUP if it is missing.
     */
    static ConsumerGroup subcommandGroup(Arguments call, StreamValue stream) {
        return stream.group(call.bytes(3))
                .orElseThrow(() -> new RedisException(
                        "NOGROUP No such consumer group '" + call.text(3) + "' for key name '" + call.text(2) + "'"));
    }

    /**
     * Returns the name of a group or consumer that the command may create, after checking its size. The limit is that
     * of a key, because each pending entry stores its consumer's name.
     */
    static ByteString newName(Invocation call, int position) {
        if (call.bytes(position).size() > call.table().getMaxKeyBytes()) {
            throw RedisException.tooLarge(
                    "name of a group or consumer", call.table().getMaxKeyBytes());
        }
        return call.bytes(position);
    }

    /**
     * The keyspace event for a command that creates its consumer if the consumer is missing. Must be called before the
     * consumer is created.
     */
    static KeyspaceEvent consumerEvent(ConsumerGroup group, ByteString consumer) {
        return group.consumer(consumer).isEmpty() ? KeyspaceEvent.XGROUP_CREATECONSUMER : KeyspaceEvent.SILENT;
    }

    // ---- ids

    static Optional<StreamId> tryId(String text, long missingSequence) {
        int dash = text.indexOf('-');
        try {
            return Optional.of(new StreamId(
                    Long.parseUnsignedLong(dash < 0 ? text : text.substring(0, dash)),
                    dash < 0 ? missingSequence : Long.parseUnsignedLong(text.substring(dash + 1))));
        } catch (NumberFormatException invalid) {
            return Optional.empty();
        }
    }

    static StreamId id(String text) {
        return id(text, 0);
    }

    private static StreamId id(String text, long missingSequence) {
        return tryId(text, missingSequence)
                .orElseThrow(() -> new RedisException("ERR Invalid stream ID specified as stream command argument"));
    }

    static List<StreamId> ids(List<ByteString> arguments) {
        return arguments.stream().map(argument -> id(argument.toStringUtf8())).toList();
    }

    /**
     * Parses one end of a range of ids, and returns it as an inclusive bound.
     *
     * @param isEnd whether this is the upper end, where an id without a sequence number gets the highest one
     */
    static StreamId bound(String text, boolean isEnd) {
        if (text.equals("-") || text.equals("+")) {
            return text.equals("-") ? StreamId.ZERO : StreamId.MAX;
        } else if (!text.startsWith("(")) {
            return id(text, isEnd ? -1 : 0);
        }
        var excluded = id(text.substring(1), isEnd ? -1 : 0);
        require(
                !excluded.equals(isEnd ? StreamId.ZERO : StreamId.MAX),
                "invalid " + (isEnd ? "end" : "start") + " ID for the interval");
        return isEnd ? excluded.previous() : excluded.next();
    }

    // ---- replies

    static RedisReply reply(StreamId id) {
        return Replies.bulk(id.toString());
    }

    static RedisReply entry(StreamId id, ByteString row) {
        return entry(id, Optional.of(StreamValue.fieldsIn(row)));
    }

    /** @param fields empty if the entry was deleted */
    static RedisReply entry(StreamId id, Optional<List<ByteString>> fields) {
        return Replies.array(reply(id), fields.map(Replies::bulks).orElse(Replies.NIL_ARRAY));
    }

    static RedisReply help(String command, String... subcommands) {
        return Replies.array()
                .addElements(Replies.status(command + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"))
                .addAllElements(Lists.transform(List.of(subcommands), Replies::status))
                .build();
    }

    /**
     * An upper bound for the number of items that fit into a reply, so no command needs to read more items than this.
     */
    static int maxItems(Invocation call) {
        return call.maxBytes() / Replies.ELEMENT_BYTES + 1;
    }
}

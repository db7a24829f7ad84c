package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Publication;

/**
 * Parses the arguments of PUBLISH and SPUBLISH, and implements both commands for scripts and transactions, which run on
 * the primary. Methods throw {@link RedisException}.
 */
public final class Publications {
    /**
     * The limit for the name of a channel. The channel of each message is matched against all subscribed patterns,
     * which is slow for long names.
     */
    private static final int MAX_CHANNEL_BYTES = 4096;

    private Publications() {}

    public static void register(Registry registry) {
        registry.add("publish", 3, DataCommand.Access.SHRINK, Keys.NONE, Publications::publish);
        registry.add("spublish", 3, DataCommand.Access.SHRINK, Keys.NONE, Publications::publish);
    }

    /**
     * Validates a PUBLISH or SPUBLISH command, and returns its message.
     *
     * @param table the publisher's table; see {@link ReservedChannels#requirePublishable}
     * @param maxBytes the size limit for the message's payload
     */
    public static Publication of(Arguments command, String table, int maxBytes) {
        ReservedChannels.requirePublishable(channel(command.bytes(1)), table);
        if (command.bytes(2).size() > maxBytes) {
            throw RedisException.tooLarge("message", maxBytes);
        }
        return Publication.newBuilder()
                .setChannel(command.bytes(1))
                .setPayload(command.bytes(2))
                .setSharded(command.word(0).equals("SPUBLISH"))
                .build();
    }

    /** Checks the name of a channel. */
    public static ByteString channel(ByteString name) {
        if (name.size() > MAX_CHANNEL_BYTES) {
            throw RedisException.tooLarge("channel name", MAX_CHANNEL_BYTES);
        }
        return name;
    }

    /** Publishes from a script or transaction. The message is sent after the commit. */
    private static DataCommand.Action publish(Invocation call) {
        var publication = of(call, call.table().getName(), call.table().getMaxNameBytes());
        return keys -> Replies.integer(keys.publish(publication));
    }
}

package io.aitta.redis.commands;

import com.google.protobuf.ByteString;
import io.aitta.common.NumberedDatabases;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The channels on which subscribers expect messages from the server, and to which clients therefore may not publish.
 * All tables share one namespace of channels, so a client of one table could otherwise forge server messages for the
 * subscribers of other tables.
 */
public final class ReservedChannels {
    public static final ByteString SWITCH_MASTER = ByteString.copyFromUtf8("+switch-master");

    /** The channel on which RESP2 clients get the invalidation messages of client-side caching. */
    public static final String INVALIDATIONS = "__redis__:invalidate";

    /** The start of every channel with keyspace notifications. */
    public static final ByteString KEYSPACE = ByteString.copyFromUtf8("__key");

    /**
     * The events of Redis Sentinel. Clients connect to the addresses in these messages, and send their tokens there.
     * Aitta sends only {@link #SWITCH_MASTER}, but client libraries also act on the others.
     */
    private static final Set<ByteString> SENTINEL_EVENTS =
            Stream.of("""
                    +switch-master +sentinel +sentinel-address-switch +sentinel-address-update +sentinel-invalid-addr
                    -dup-sentinel +reboot +reset-master +monitor -monitor +set +slave +sdown -sdown +odown -odown
                    +role-change -role-change +convert-to-slave +fix-slave-config +new-epoch +config-update-from
                    +try-failover +vote-for-leader +elected-leader +selected-slave +promoted-slave +failover-detected
                    +failover-state-select-slave +failover-state-send-slaveof-noone +failover-state-wait-promotion
                    +failover-state-reconf-slaves +failover-end +failover-end-for-timeout -failover-abort-not-elected
                    -failover-abort-no-good-slave -failover-abort-slave-timeout +slave-reconf-sent +slave-reconf-sent-be
                    +slave-reconf-inprog +slave-reconf-done -slave-reconf-sent-timeout +replica-reconf-done +tilt -tilt
                    __sentinel__:hello""".split("\\s+")).map(ByteString::copyFromUtf8).collect(Collectors.toUnmodifiableSet());

    private static final ByteString KEYEVENT = ByteString.copyFromUtf8("__keyevent@");

    private static final ByteString INVALIDATIONS_BYTES = ByteString.copyFromUtf8(INVALIDATIONS);

    private ReservedChannels() {}

    /**
     * Checks that a client that may write to a table may publish to a channel. The keyspace channels of that table are
     * allowed: some libraries publish events there themselves, and the client could cause real events anyway.
     *
     * @throws RedisException if the channel is reserved
     */
    static void requirePublishable(ByteString channel, String table) {
        if (SENTINEL_EVENTS.contains(channel)) {
            throw reserved(channel, "Sentinel's events");
        }
        if (channel.equals(INVALIDATIONS_BYTES)) {
            throw reserved(channel, "the invalidations of client-side caching; write the key instead");
        }
        if (isLikeKeyspaceChannel(channel) && !isKeyspaceChannelOf(table, channel)) {
            throw reserved(
                    channel,
                    "keyspace notifications, and the selected table is '" + table
                            + "'; select the database or table that the channel names");
        }
    }

    /**
     * Whether a channel looks like one of keyspace notifications. This includes invented names that subscribers' usual
     * patterns, such as {@code __key*__:*}, would match.
     */
    private static boolean isLikeKeyspaceChannel(ByteString channel) {
        return channel.startsWith(KEYSPACE) && channel.toStringUtf8().contains("__:");
    }

    private static boolean isKeyspaceChannelOf(String table, ByteString channel) {
        // The channels with the number 0 belong to the table "default", not to a table named "0".
        return !table.equals("0")
                && keyspacePrefixes(table.equals(NumberedDatabases.FIRST) ? "0" : table).stream()
                        .anyMatch(channel::startsWith);
    }

    /**
     * What a grant for a key prefix must include so that its user may send or receive a message: the key that a keyspace
     * notification is about, and otherwise the channel.
     */
    public static ByteString subjectOf(ByteString channel, ByteString payload) {
        if (!isLikeKeyspaceChannel(channel)) {
            return channel;
        }
        int afterDatabase = channel.toString(StandardCharsets.ISO_8859_1).indexOf("__:") + 3;
        return isKeyevent(channel) ? payload : channel.substring(afterDatabase);
    }

    /** Whether the messages of a channel are about any keys or none, so that a subscriber needs no grant for its name. */
    public static boolean isForAllSubscribers(ByteString channel) {
        return isKeyevent(channel) || channel.equals(INVALIDATIONS_BYTES) || SENTINEL_EVENTS.contains(channel);
    }

    private static boolean isKeyevent(ByteString channel) {
        return channel.startsWith(KEYEVENT) && isLikeKeyspaceChannel(channel);
    }

    /**
     * The two prefixes of the channels with a database's keyspace notifications.
     *
     * @param database the database's number, or the name of a table
     */
    public static List<ByteString> keyspacePrefixes(String database) {
        return List.of(keyspacePrefix(database), keyeventPrefix(database));
    }

    /** The start of the channels that are named after keys. */
    public static ByteString keyspacePrefix(String database) {
        return ByteString.copyFromUtf8("__keyspace@" + database + "__:");
    }

    /** The start of the channels that are named after events. */
    public static ByteString keyeventPrefix(String database) {
        return ByteString.copyFromUtf8("__keyevent@" + database + "__:");
    }

    private static RedisException reserved(ByteString channel, String purpose) {
        return new RedisException("ERR the channel '" + channel.toStringUtf8() + "' is reserved for " + purpose);
    }
}

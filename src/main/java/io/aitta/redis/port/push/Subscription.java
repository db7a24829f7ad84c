package io.aitta.redis.port.push;

import com.google.protobuf.ByteString;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Subscriber;
import io.aitta.redis.commands.Glob;
import io.aitta.redis.port.resp.ReplyWriter;
import org.jspecify.annotations.Nullable;

/** One client's subscription to a channel or a pattern. */
public final class Subscription {
    private static final int OVERHEAD_BYTES = 640;

    public enum Kind {
        CHANNEL(""),
        PATTERN("p"),
        SHARD("s");

        /**
         * The prefix of this kind's command and message names, such as "p" in {@code psubscribe} and {@code pmessage}.
         */
        public final String prefix;

        Kind(String prefix) {
            this.prefix = prefix;
        }
    }

    final Recipient client;
    final Kind kind;
    final ByteString name;
    /** The compiled {@link #name}; null unless this is a pattern subscription. */
    final @Nullable Glob pattern;
    /** The description under which all nodes count this subscription, for the result of PUBLISH in scripts. */
    final Subscriber counted;

    /**
     * Whether the subscription has ended from the client's point of view, so that its queued messages are dropped.
     * After UNSUBSCRIBE, that is when the confirmation is written. Confined to the connection's thread.
     */
    private boolean hasEnded;

    Subscription(Recipient client, Kind kind, ByteString name, Subscriber reader) {
        this.counted = reader.toBuilder()
                .setKind(Subscriber.Kind.valueOf(kind.name()))
                .setName(name)
                .build();
        this.client = client;
        this.kind = kind;
        this.name = name;
        this.pattern = kind == Kind.PATTERN ? new Glob(name.toByteArray()) : null;
    }

    /** Drops the messages that are not written yet. Call this on the connection's thread. */
    public void end() {
        hasEnded = true;
    }

    int heapBytes() {
        return OVERHEAD_BYTES
                + counted.getSerializedSize()
                + (pattern == null ? 0 : name.size() * Glob.HEAP_BYTES_PER_BYTE);
    }

    /** Whether this subscription could match some channel whose name begins with the prefix. */
    public boolean mayMatch(ByteString prefix) {
        var literal = pattern == null ? name : pattern.literalPrefix();
        return literal.startsWith(prefix) || pattern != null && prefix.startsWith(literal);
    }

    void deliver(Publication message) {
        client.outbox.push(to -> write(message, to), message.getSerializedSize());
    }

    private void write(Publication message, ReplyWriter to) {
        if (hasEnded) {
            return;
        }
        to.push(pattern == null ? 3 : 4);
        to.bulk(kind.prefix + "message");
        if (pattern != null) {
            to.bulk(name);
        }
        to.bulk(message.getChannel());
        to.bulk(message.getPayload());
    }
}

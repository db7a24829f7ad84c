package io.aitta.kv.redis;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import java.util.function.Supplier;

/** One part of a reply that may be large. The Redis port fetches the next part with its cursor, and merges them. */
final class Part {
    /** What an item costs besides its bytes. It bounds the number of small items. */
    static final int ITEM_BYTES = 16;

    private final Invocation call;
    private final RedisReply.Builder reply;
    private int items;
    private long bytes;

    Part(Invocation call, RedisReply.Builder reply) {
        this.call = call;
        this.reply = reply;
    }

    /**
     * Adds an item, or returns false if the part is full.
     *
     * @param cursor for a next part that begins with this item
     * @param elements none for an item that was read but is not in the reply
     */
    boolean offer(Supplier<ByteString> cursor, RedisReply... elements) {
        if (call.isPartFull(items, bytes)) {
            reply.setNext(cursor.get());
            return false;
        }
        items++;
        bytes += ITEM_BYTES;
        for (var element : elements) {
            reply.addElements(element);
            bytes += element.getText().size();
        }
        return true;
    }

    RedisReply build() {
        return reply.build();
    }
}

package io.aitta.redis.commands;

import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.RedisReply;
import org.jspecify.annotations.Nullable;

/**
 * Collects a reply that may have very many elements. The reply to a plain read is {@linkplain ReplyPacker packed}
 * (serialized) in chunks as it grows. In a write, transaction or script, the elements stay objects, and their heap size
 * counts toward the reply's size limit.
 */
public final class Aggregate {
    /**
     * The bytes that are counted for each item in addition to its content, so that a byte limit also bounds the number
     * of tiny items.
     */
    public static final int ITEM_BYTES = 16;

    private final Invocation call;
    private final @Nullable ReplyPacker packer;
    private final RedisReply.Builder reply;
    private long bytes;

    public Aggregate(Invocation call, RedisReply.Builder reply) {
        this.call = call;
        this.packer = call.packer();
        this.reply = reply;
    }

    /**
     * Adds the elements of one item, such as a member and its score.
     *
     * @return always true, so that a visitor can return the result to continue
     */
    public boolean add(RedisReply... elements) {
        if (packer != null && bytes >= SizeLimits.FIELDS_READ) {
            packer.pack(reply.getElementsList());
            reply.clearElements();
            bytes = 0;
        }
        bytes += ITEM_BYTES;
        for (var element : elements) {
            reply.addElements(packer == null ? call.holdReply(element) : element);
            bytes += element.getElementsCount() > 0
                    ? element.getSerializedSize()
                    : element.getText().size();
        }
        return true;
    }

    /** Returns the reply without its packed elements, which the {@link ReplyPacker} keeps. */
    public RedisReply build() {
        var rest = reply.build();
        if (packer != null && packer.hasPacked()) {
            packer.requireFitting(rest);
        }
        return rest;
    }
}

package io.aitta.kv.redis;

import io.aitta.common.SizeLimits;
import io.aitta.proto.v1.RedisReply;

/**
 * Collects a reply that may have very many elements. That of a plain read is {@link ReplyPacker packed} as it grows. In a
 * transaction or script it stays objects, which count toward the limit.
 */
public final class Aggregate {
    /** What an item costs besides its bytes. It bounds the number of small items. */
    public static final int ITEM_BYTES = 16;

    private final Invocation call;
    private final ReplyPacker packer;
    private final RedisReply.Builder reply;
    private long bytes;

    public Aggregate(Invocation call, RedisReply.Builder reply) {
        this.call = call;
        this.packer = call.packer();
        this.reply = reply;
    }

    /**
     * Adds an item, such as a member with its score.
     *
     * @return true, so that it can be a visitor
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

    /** The reply, without the elements that were packed. */
    public RedisReply build() {
        var rest = reply.build();
        if (packer != null && packer.hasPacked()) {
            packer.requireFitting(rest);
        }
        return rest;
    }
}

package io.aitta.kv.redis;

import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.PackedElements;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Optional;

/**
 * Serializes (packs) the first elements of one read's reply while the reply grows, because small elements take far less
 * memory in serialized form. Also enforces the reply's size limit. Not thread-safe.
 */
public final class ReplyPacker {
    private final int maxBytes;
    private final WorkMemory.Claim memory;
    private final PackedElements.Builder packed = PackedElements.newBuilder();
    private long bytes;

    public ReplyPacker(int maxBytes, WorkMemory.Claim memory) {
        this.maxBytes = maxBytes;
        this.memory = memory;
    }

    /**
     * Serializes the next elements of the reply as one chunk.
     *
     * @throws WorkMemory.Exhausted if the node has no memory for the chunk now
     */
    void pack(List<RedisReply> elements) {
        var chunk = RedisReply.newBuilder().addAllElements(elements).build();
        requireFitting(chunk);
        memory.add(chunk.getSerializedSize());
        bytes += chunk.getSerializedSize();
        packed.addChunks(chunk.toByteString()).setCount(packed.getCount() + elements.size());
    }

    /** Throws if the elements packed so far and those of {@code rest} together exceed the size limit. */
    void requireFitting(RedisReply rest) {
        if (bytes + rest.getSerializedSize() > maxBytes) {
            throw RedisException.replyTooLarge(maxBytes);
        }
    }

    boolean hasPacked() {
        return bytes > 0;
    }

    /** The packed elements; empty if the reply was too small for any to be packed. */
    public Optional<PackedElements> packed() {
        return hasPacked() ? Optional.of(packed.build()) : Optional.empty();
    }
}

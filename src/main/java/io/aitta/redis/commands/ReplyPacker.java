package io.aitta.redis.commands;

import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.PackedElements;
import io.aitta.proto.v1.RedisReply;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;

/**
 * Serializes (packs) the first elements of one read's reply while the reply grows, because small elements take far less
 * memory in serialized form. Also enforces the reply's size limit. Not thread-safe.
 */
public final class ReplyPacker {
    private final int maxBytes;
    private final LongConsumer memory;
    private final PackedElements.Builder packed = PackedElements.newBuilder();
    private long bytes;

    /** @param memory claims the bytes of each chunk */
    public ReplyPacker(int maxBytes, LongConsumer memory) {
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
        memory.accept(chunk.getSerializedSize());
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

    /** The elements that precede those of {@code rest}; empty if none were packed, or if the command has failed. */
    public Optional<PackedElements> packedBefore(RedisReply rest) {
        return hasPacked() && rest.getKind() != RedisReply.Kind.ERROR ? Optional.of(packed.build()) : Optional.empty();
    }
}

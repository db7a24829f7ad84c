package io.aitta.redis.port;

import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.proto.record.v1.PackedElements;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.port.resp.ReplyWriter;
import org.jspecify.annotations.Nullable;

/**
 * A large reply. It is decoded and written a chunk at a time, as the client reads it.
 *
 * @param packed the leading elements of the reply, in serialized chunks
 * @param last has the kind of the reply, and the elements that follow the packed ones
 * @param chunk the index of the chunk that this instance writes; the number of chunks stands for {@code last}
 */
record PackedReply(PackedElements packed, RedisReply last, int chunk) implements Reply {
    PackedReply(PackedElements packed, RedisReply last) {
        this(packed, last, 0);
    }

    @Override
    public void write(ReplyWriter to) {
        if (chunk == 0) {
            to.aggregate(last.getKind(), packed.getCount() + last.getElementsCount());
        }
        to.elements(chunk == packed.getChunksCount() ? last : unpack());
    }

    @Override
    public @Nullable Reply rest() {
        return chunk == packed.getChunksCount() ? null : new PackedReply(packed, last, chunk + 1);
    }

    private RedisReply unpack() {
        try {
            return RedisReply.newBuilder()
                    .mergeFrom(packed.getChunks(chunk))
                    .setKind(last.getKind())
                    .build();
        } catch (InvalidProtocolBufferException impossible) {
            throw new IllegalStateException(impossible);
        }
    }
}

package io.aitta.kv.rows;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;

/** Protobuf decoding for the write path, where values are large and short-lived. */
public final class Protos {
    private Protos() {}

    /** Decodes without copying: the byte fields of the result are views of {@code bytes}. */
    public static <T> T parse(Parser<T> parser, ByteString bytes) throws InvalidProtocolBufferException {
        var in = bytes.newCodedInput();
        in.enableAliasing(true);
        return parser.parseFrom(in);
    }

    /** Like {@link #parse}, into a builder. */
    public static void merge(MessageLite.Builder builder, byte[] bytes) throws IOException {
        var in = UnsafeByteOperations.unsafeWrap(bytes).newCodedInput();
        in.enableAliasing(true);
        builder.mergeFrom(in);
        in.checkLastTagWas(0);
    }
}

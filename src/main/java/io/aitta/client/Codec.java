package io.aitta.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/**
 * Converts the keys or values of a {@link TypedTable} to bytes and back. See also {@link JacksonCodec}. An
 * implementation must be thread-safe, and a codec for keys must encode equal keys to equal bytes.
 */
public interface Codec<T> {
    /** @throws IOException if the object cannot be encoded */
    ByteString encode(T object) throws IOException;

    /**
     * @return never null
     * @throws IOException if the bytes are not a valid encoding
     */
    T decode(ByteString bytes) throws IOException;

    /** Text in UTF-8. Text with a lone surrogate is not encoded, and bytes that are not valid UTF-8 are not decoded. */
    static Codec<String> string() {
        return new Codec<>() {
            @Override
            public ByteString encode(String text) {
                return Utf8.encode(text);
            }

            @Override
            public String decode(ByteString bytes) throws IOException {
                return StandardCharsets.UTF_8
                        .newDecoder()
                        .decode(bytes.asReadOnlyByteBuffer())
                        .toString();
            }
        };
    }

    /**
     * Messages in protobuf's binary format. That format is not canonical, so use it for values and not for keys.
     *
     * @param parser such as {@code User.parser()}
     */
    static <M extends MessageLite> Codec<M> protobuf(Parser<M> parser) {
        return new Codec<>() {
            @Override
            public ByteString encode(M message) {
                return message.toByteString();
            }

            @Override
            public M decode(ByteString bytes) throws IOException {
                return parser.parseFrom(bytes);
            }
        };
    }
}

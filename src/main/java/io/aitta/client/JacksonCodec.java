package io.aitta.client;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JavaType;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;

/**
 * Stores objects in the format of a Jackson mapper, usually JSON. The stored value is a plain string, not a document
 * for the JSON commands of Redis. The application must depend on {@code com.fasterxml.jackson.core:jackson-databind}.
 * Immutable and thread-safe.
 */
public final class JacksonCodec<T> implements Codec<T> {
    private final ObjectReader reader;
    private final ObjectWriter writer;

    private JacksonCodec(ObjectMapper mapper, JavaType type) {
        reader = mapper.readerFor(type);
        // A writer for a plain class would leave out the properties of subclasses.
        writer = type.hasGenericTypes() ? mapper.writerFor(type) : mapper.writer();
    }

    public static <T> JacksonCodec<T> of(ObjectMapper mapper, Class<T> type) {
        return new JacksonCodec<>(mapper, mapper.constructType(type));
    }

    /** Returns a codec for a generic type, such as a list of records. */
    public static <T> JacksonCodec<T> of(ObjectMapper mapper, TypeReference<T> type) {
        return new JacksonCodec<>(mapper, mapper.constructType(type));
    }

    @Override
    public ByteString encode(T object) throws IOException {
        return UnsafeByteOperations.unsafeWrap(writer.writeValueAsBytes(object));
    }

    @Override
    public T decode(ByteString bytes) throws IOException {
        T object = reader.readValue(bytes.newInput());
        if (object == null) {
            throw new IOException("the value is null");
        }
        return object;
    }
}

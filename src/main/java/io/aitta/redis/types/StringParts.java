package io.aitta.redis.types;

import com.google.common.primitives.Ints;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * How a string that may exceed every request moves between the store, files and Redis servers: as {@link Element}s that each
 * have an offset and some bytes. The parts are in ascending order, the gaps between them are zeros, and the last part ends where the
 * string ends. So a sparse bitmap stays small on its way.
 */
public final class StringParts {
    /**
     * A string up to this size is copied as one element, unless it is a {@linkplain Chunks#isLargeBitmap large bitmap}. A write at an
     * offset that extends a string beyond this size makes it a large bitmap.
     */
    public static final int MAX_WHOLE_BYTES = 16 << 20;

    private static final int BLOCK_BYTES = 1 << 20;
    private static final ByteString ZEROS = ByteString.copyFrom(new byte[Chunks.BYTES]);

    /** Supplies the bytes of a string, in consecutive blocks. It may return fewer bytes if the string has been shortened. */
    @FunctionalInterface
    public interface Source {
        ByteString read(int offset, int count);
    }

    private StringParts() {}

    /** The elements of a string: one, or its parts if it is large. */
    public static Stream<Element> of(ByteString string) {
        return string.size() <= MAX_WHOLE_BYTES
                ? Stream.of(new Element(List.of(string)))
                : read(string.size(), (offset, count) -> string.substring(offset, offset + count));
    }

    /** The parts of a string, which are read as the stream is consumed. Equal strings have equal parts. */
    public static Stream<Element> read(int length, Source source) {
        return IntStream.iterate(0, offset -> offset < length, offset -> offset + BLOCK_BYTES)
                .boxed()
                .flatMap(offset ->
                        split(offset, source.read(offset, Math.min(BLOCK_BYTES, length - offset)), length).stream());
    }

    /**
     * Divides some bytes of a string into parts of one chunk each, without those that the string can do without.
     *
     * @param offset where a chunk begins
     * @param length of the whole string
     */
    public static List<Element> split(int offset, ByteString bytes, int length) {
        var parts = new ArrayList<Element>();
        for (int index = 0; index < Chunks.count(bytes.size()); index++) {
            var chunk = Chunks.chunkOf(bytes, index);
            int at = offset + index * Chunks.BYTES;
            if (at + chunk.size() == length || !ZEROS.startsWith(chunk)) {
                // A view of the chunk would keep all the bytes in memory.
                parts.add(Element.of(at, ByteString.copyFrom(chunk.asReadOnlyByteBuffer())));
            }
        }
        return parts;
    }

    /** Whether some elements are a whole string, as opposed to parts of a string or elements of a collection. */
    public static boolean isWhole(ValueType type, List<Element> elements) {
        return type == ValueType.VALUE_TYPE_STRING
                && elements.size() == 1
                && elements.get(0).items().size() == 1;
    }

    /** Whether an element, which may come from a client, is a part. */
    public static boolean isPart(Element element) {
        var offset = element.items().size() == 2 ? Ints.tryParse(element.text(0)) : null;
        return offset != null && offset >= 0 && !element.get(1).isEmpty();
    }

    /** The offset after the last byte of a part. */
    public static long endOf(Element part) {
        return part.number(0) + part.get(1).size();
    }
}

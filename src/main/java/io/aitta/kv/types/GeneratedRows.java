package io.aitta.kv.types;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.RowCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The rows of a new collection, which are computed from a command's sorted result whenever they are read. A temporary
 * collection therefore costs only the rows that later commands read.
 *
 * @param sections in the order of their names
 * @param rowKeyOf the row key for a name
 */
public record GeneratedRows(List<Section> sections, Function<ByteString, byte[]> rowKeyOf) implements RowReader {
    /**
     * The rows whose names begin with {@code prefix}, numbered from 0 in the order of their names.
     *
     * @param bytes the size of all names and values
     */
    public record Section(
            ByteString prefix, int size, long bytes, IntFunction<ByteString> names, IntFunction<ByteString> values) {}

    @Override
    public byte @Nullable [] get(byte[] key) {
        var found = new ArrayList<byte[]>(1);
        visit(key, RowLayout.after(key), (same, row) -> !found.add(row));
        return found.isEmpty() ? null : found.get(0);
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        for (var section : reverse ? Lists.reverse(sections) : sections) {
            int first = rowsBefore(section, from);
            int end = rowsBefore(section, to);
            for (int visited = 0; visited < end - first; visited++) {
                int at = reverse ? end - 1 - visited : first + visited;
                if (!visitor.test(keyAt(section, at), RowCodec.encodeField(section.values.apply(at)))) {
                    return true;
                }
            }
        }
        return false;
    }

    /** Asks for no name if the key is outside the section, because the first name of a section may be expensive. */
    private int rowsBefore(Section section, byte[] key) {
        byte[] start = rowKeyOf.apply(section.prefix);
        if (Arrays.compareUnsigned(key, start) <= 0) {
            return 0;
        } else if (Arrays.compareUnsigned(key, Elements.afterPrefix(start)) >= 0) {
            return section.size;
        }
        int low = 0;
        for (int high = section.size; low < high; ) {
            int middle = (low + high) >>> 1;
            if (Arrays.compareUnsigned(keyAt(section, middle), key) < 0) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }

    private byte[] keyAt(Section section, int at) {
        return rowKeyOf.apply(section.names.apply(at));
    }

    @Override
    public Failure corrupt(String evidence) {
        return new Failure(evidence, null);
    }
}

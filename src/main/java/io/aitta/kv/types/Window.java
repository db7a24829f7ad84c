package io.aitta.kv.types;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.function.BiPredicate;

/**
 * Consecutive elements of a list or sorted set. The window covers the rows named {@code from} to {@code to}
 * (exclusive), in descending order if {@code reverse}. It skips the first {@code offset} of these rows, and then takes
 * at most {@code limit}.
 */
public record Window(ByteString from, ByteString to, boolean reverse, long offset, long limit) {
    public static final Window EMPTY =
            between(ByteString.EMPTY, ByteString.EMPTY).limited(0, 0);

    /** See {@link Elements#visit}. */
    @FunctionalInterface
    public interface Rows {
        void visit(ByteString from, ByteString to, boolean reverse, BiPredicate<ByteString, ByteString> visitor);
    }

    public static Window between(ByteString from, ByteString to) {
        return new Window(from, to, false, 0, Long.MAX_VALUE);
    }

    public Window directed(boolean isReverse) {
        return new Window(from, to, isReverse, offset, limit);
    }

    public Window limited(long skipped, long count) {
        return new Window(from, to, reverse, skipped, count);
    }

    public Window beginningAt(ByteString name, long count) {
        return new Window(reverse ? from : name, reverse ? Elements.after(name) : to, reverse, 0, count);
    }

    /** @param visitor gets name and value, and returns whether to continue */
    public void visit(Rows rows, BiPredicate<ByteString, ByteString> visitor) {
        if (limit == 0) {
            return;
        }
        long[] next = {-offset};
        rows.visit(from, to, reverse, (name, value) -> {
            long index = next[0]++;
            return index < 0 || visitor.test(name, value) && index + 1 < limit;
        });
    }

    /**
     * The name of the row at {@code index} in this window, which has {@code size} rows. The search walks from the
     * nearer end.
     */
    public ByteString nameAt(Rows rows, long index, long size) {
        long fromEnd = size - 1 - index;
        var found = new ArrayList<ByteString>(1);
        directed(reverse ^ fromEnd < index)
                .limited(Math.min(index, fromEnd), 1)
                .visit(rows, (name, value) -> found.add(name));
        return found.get(0);
    }
}

package io.aitta.redis.commands.collections;

import io.aitta.common.SizeLimits;
import io.aitta.kv.types.Elements;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;

/**
 * The members of the first operand of an intersection or difference, in batches. If another operand has a similar size and the same
 * order, one iteration over it finds a whole batch, which makes the command a merge join.
 */
final class Candidates {
    /** Looking up fewer members is fast enough, and unlike an iteration never steps over tombstones. */
    private static final int MIN_TO_MERGE = 1024;

    /** Batches double from the first size to the last, so that a command with a small LIMIT reads little. */
    private static final int FIRST_BATCH = 16;

    private static final int LAST_BATCH = 1024;

    private Candidates() {}

    /** Whether iterating over an operand is cheaper than looking up each candidate in it. */
    static boolean areMerged(long candidates, long operandSize) {
        return candidates >= MIN_TO_MERGE && operandSize <= Elements.STEPS_PER_LOOKUP * candidates;
    }

    /**
     * @param source visits all candidates while its visitor returns true
     * @param visitor gets batches that are not empty, and returns whether to continue
     */
    static <T> void inBatches(Consumer<Predicate<T>> source, ToIntFunction<T> bytesOf, Predicate<List<T>> visitor) {
        var batch = new ArrayList<T>();
        int[] size = {FIRST_BATCH};
        long[] bytes = {0};
        source.accept(candidate -> {
            batch.add(candidate);
            bytes[0] += bytesOf.applyAsInt(candidate);
            if (batch.size() < size[0] && bytes[0] < SizeLimits.FIELDS_READ) {
                return true;
            }
            boolean continues = visitor.test(batch);
            batch.clear();
            bytes[0] = 0;
            size[0] = Math.min(2 * size[0], LAST_BATCH);
            return continues;
        });
        if (!batch.isEmpty()) {
            // No candidate follows, so the visitor's decision does not matter.
            var _ = visitor.test(batch);
        }
    }
}

package io.aitta.storage.rocksdb;

import io.aitta.storage.rocksdb.RowKeys.Range;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The cached ranges of one collection, which are one entry of the {@link RowCache}. Immutable.
 *
 * @param generation the ranges are valid only for readers of this generation of their {@link CachedRows}
 * @param ranges the most recently cached one first. They may overlap
 */
record CleanRanges(long generation, List<CleanRange> ranges) implements RowCache.Clean {
    /** Enough for both ends of a stream, and for the positions and pending entries of a few consumer groups. */
    private static final int MAX_RANGES = 8;

    /** Adds a range, and drops the oldest one if there are too many. */
    CleanRanges plus(CleanRange filled) {
        return new CleanRanges(
                generation,
                Stream.concat(Stream.of(filled), ranges.stream())
                        .limit(MAX_RANGES)
                        .toList());
    }

    /** The range in which a visit of the wanted keys begins; null if there is none. */
    @Nullable
    CleanRange atStartOf(Range wanted, boolean reverse) {
        for (var range : ranges) {
            if (range.hasStartOf(wanted, reverse)) {
                return range;
            }
        }
        return null;
    }

    @Override
    public int bytes() {
        return ranges.stream().mapToInt(CleanRange::bytes).sum();
    }
}

package io.aitta.tools.backup.restore;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Range;
import com.google.common.collect.RangeSet;
import com.google.common.collect.TreeRangeSet;
import com.google.common.hash.BloomFilter;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.proto.v1.Event;
import java.nio.charset.StandardCharsets;

/**
 * The set of keys that the changes in a restore affect, in bounded memory: a Bloom filter, plus the deleted key ranges.
 * It may report an unchanged key as changed, which only sends that key through the temporary database. Not thread-safe.
 */
final class ChangedKeys {
    /** The filter for this many keys takes 30 MB, and a restore has up to 8. With more keys, its rate of false positives rises. */
    private static final long MAX_KEYS = 25_000_000;

    /** A filter that is this much larger has one false positive in 300,000 keys, so few changes of a large table need little space. */
    private static final int OVERSIZE = 4;

    private static final double FALSE_POSITIVES = 0.01;

    /** The memory limit for the start and end keys of all deleted ranges. Beyond it, every key counts as changed. */
    private static final long MAX_RANGE_BYTES = 16 << 20;

    private static final int RANGE_OVERHEAD_BYTES = 200;

    private final BloomFilter<ByteString> keys;
    private final RangeSet<String> deleted = TreeRangeSet.create();
    private long rangeBytes;
    private boolean isEmpty = true;

    /** @param changes an upper bound for the number of changes that will be added */
    ChangedKeys(long changes) {
        keys = BloomFilter.create(
                (key, hash) -> hash.putBytes(requireNonNull(key).toByteArray()),
                Math.min(OVERSIZE * changes, MAX_KEYS),
                FALSE_POSITIVES);
    }

    void add(Event change) {
        isEmpty = false;
        if (change.getKind() != Event.Kind.KIND_RANGE_DELETED) {
            keys.put(change.getKey());
        } else if (rangeBytes <= MAX_RANGE_BYTES) {
            String from = comparable(change.getKey());
            String to = comparable(change.getTo());
            if (to.isEmpty() || from.compareTo(to) < 0) {
                deleted.add(to.isEmpty() ? Range.atLeast(from) : Range.closedOpen(from, to));
            }
            rangeBytes += from.length() + to.length() + RANGE_OVERHEAD_BYTES;
        }
    }

    boolean isEmpty() {
        return isEmpty;
    }

    /** If this is false, no change affects the key, except perhaps the deletion of a range. */
    boolean mayContain(ByteString key) {
        return !isEmpty && (rangeBytes > MAX_RANGE_BYTES || keys.mightContain(key));
    }

    /** Whether a range deletion covers the key. The result is exact if {@link #mayContain} is false for the key. */
    boolean isInDeletedRange(ByteString key) {
        return !deleted.isEmpty() && !LeaseKeys.contains(key) && deleted.contains(comparable(key));
    }

    /**
     * Converts a key to a string with one character for each byte, so that the strings sort in the same order as the
     * keys.
     */
    private static String comparable(ByteString key) {
        return key.toString(StandardCharsets.ISO_8859_1);
    }
}

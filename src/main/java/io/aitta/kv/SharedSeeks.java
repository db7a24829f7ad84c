package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RangeDigest;
import io.aitta.kv.rows.TaggedSpan;
import io.aitta.kv.space.KeySpace;
import io.aitta.proto.v1.Compare;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Reads the wide range conditions of a transaction together. By itself, each takes a seek in every bucket. Here one seek in each
 * bucket passes them all in key order, with the keys between them.
 *
 * <p>Any number of keys may lie between two ranges. So the pass reads at most as many keys of a bucket as it can save seeks there.
 * What it has not reached is read range by range. Not thread-safe.
 */
final class SharedSeeks {
    /** With fewer ranges, a pass that reaches none of them would add too much to their cost. */
    private static final int MIN_RANGES = 8;

    /** What is known of the keys of one range. */
    static final class Tally {
        final RangeDigest digest = new RangeDigest();
        int keys;

        void add(ByteString key, long version) {
            digest.add(key, version);
            keys++;
        }
    }

    /** In key order, and without overlaps. Empty if the conditions share nothing. */
    private final List<KeySpan> spans = new ArrayList<>();

    private final Map<KeySpan, Tally> tallies = new HashMap<>();

    /** For each bucket, the keys that the pass has not reached; null if there are none. Empty before the pass. */
    private final List<@Nullable KeySpan> unread = new ArrayList<>();

    SharedSeeks(List<Compare> compares) {
        for (KeySpan span : compares.size() < MIN_RANGES ? List.<KeySpan>of() : wideSpansOf(compares)) {
            if (spans.isEmpty() || !spans.getLast().contains(span.from())) {
                spans.add(span);
            }
        }
        if (spans.size() < MIN_RANGES) {
            spans.clear();
        }
        spans.forEach(span -> tallies.put(span, new Tally()));
    }

    private static List<KeySpan> wideSpansOf(List<Compare> compares) {
        return compares.stream()
                .filter(Compare::hasRangeCondition)
                .map(compare -> RangeUse.of(compare.getRangeCondition()))
                .filter(range -> range.isWide() && !range.keys().span().isEmpty())
                .map(range -> range.keys().span())
                .sorted(Comparator.comparing(KeySpan::from, ByteString.unsignedLexicographicalComparator()))
                .toList();
    }

    /** What the pass reads; empty if there is none. */
    Optional<RangeUse> pass() {
        return spans.isEmpty()
                ? Optional.empty()
                : Optional.of(new RangeUse(new TaggedSpan(all(), null), spans.size() * KeyHash.BUCKETS, false, false));
    }

    private KeySpan all() {
        return new KeySpan(spans.getFirst().from(), spans.getLast().to());
    }

    /**
     * The keys of a range that the pass has found, to which the caller adds the {@link #rest}. Empty if the range is not in the pass, or
     * was taken before. The first call makes the pass.
     */
    Optional<Tally> take(TaggedSpan range, KeySpace keys) {
        if (range.tag() != null || !tallies.containsKey(range.span())) {
            return Optional.empty();
        }
        for (int bucket = unread.size(); bucket < KeyHash.BUCKETS; bucket++) {
            unread.add(new BucketPass().read(bucket, keys));
        }
        return Optional.of(tallies.remove(range.span()));
    }

    /** The part of a span that the pass has not reached in a bucket; null if there is none. */
    @Nullable
    KeySpan rest(KeySpan span, int bucket) {
        KeySpan rest = unread.get(bucket);
        return rest == null ? null : rest.intersection(span);
    }

    private final class BucketPass {
        private int keysLeft = spans.size();
        private ByteString last = ByteString.EMPTY;

        /** The index of the last span that begins at or before {@link #last}. */
        private int current;

        /** Returns the keys that were not reached; null if there are none. */
        @Nullable
        KeySpan read(int bucket, KeySpace keys) {
            boolean isStopped = keys.visitKeys(bucket, all(), false, (key, value) -> {
                add(key, value.getVersion());
                return --keysLeft > 0;
            });
            return isStopped ? all().after(last) : null;
        }

        private void add(ByteString key, long version) {
            last = key;
            var order = ByteString.unsignedLexicographicalComparator();
            while (current + 1 < spans.size()
                    && order.compare(spans.get(current + 1).from(), key) <= 0) {
                current++;
            }
            if (spans.get(current).contains(key)) {
                requireNonNull(tallies.get(spans.get(current))).add(key, version);
            }
        }
    }
}

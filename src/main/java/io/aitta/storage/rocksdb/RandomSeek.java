package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.rocksdb.RocksDBException;

/**
 * Chooses a random key of a bucket with a logarithmic number of seeks. A seek to random bytes would not do: keys share
 * long prefixes, so it would nearly always find the first key after a gap.
 *
 * <p>The range from the first to the last key is halved repeatedly, and a half is chosen in proportion to its estimated
 * size. When few keys are left, they are read, and one is chosen uniformly. So every key can be chosen, but keys in a
 * range of large values are chosen more often than keys in a range of small values.
 */
final class RandomSeek {
    /**
     * Below this estimated size, the keys of a range are listed instead of halving it further. RocksDB estimates sizes
     * in whole blocks, so the estimates of smaller ranges say little.
     */
    private static final long MIN_ESTIMATED_BYTES = 32 << 10;

    /** Added to each estimate, because a half that has keys may be estimated as empty. */
    private static final long MIN_WEIGHT_BYTES = 256;

    private static final int MAX_LISTED_KEYS = 512;

    private RandomSeek() {}

    /** The part of a selection that begins at a random key of its first bucket. Called inside the {@link CloseGuard}. */
    static Selection resolve(RowSnapshot rows, Selection selection) throws RocksDBException {
        int bucket = selection.slots().firstBucket();
        var span = selection.span();
        rows.seek(RowLayout.start(bucket, RowLayout.VALUE));
        if (rows.isAtRow()) {
            byte[] first = rows.rowKey();
            rows.seekBefore(RowLayout.end(bucket, RowLayout.VALUE));
            span = new KeySpan(RowLayout.keyIn(choose(rows, first, rows.rowKey())), span.to());
        }
        return new Selection(span, selection.slots(), false);
    }

    /**
     * Chooses a random row key from {@code first} to {@code last}, inclusive. Both must be the keys of existing rows.
     */
    private static byte[] choose(RowSnapshot rows, byte[] first, byte[] last) throws RocksDBException {
        var random = ThreadLocalRandom.current();
        while (!Arrays.equals(first, last)) {
            byte[] middle = RowLayout.between(first, last);
            long lower = rows.approximateBytes(first, middle) + MIN_WEIGHT_BYTES;
            long upper = rows.approximateBytes(middle, RowLayout.after(last)) + MIN_WEIGHT_BYTES;
            var few = lower + upper < MIN_ESTIMATED_BYTES ? listIfFew(rows, first, last) : List.<byte[]>of();
            if (!few.isEmpty()) {
                return few.get(random.nextInt(few.size()));
            } else if (random.nextLong(lower + upper) < lower) {
                rows.seekBefore(middle);
                last = rows.rowKey();
            } else {
                rows.seek(middle);
                first = rows.isAtRow() ? rows.rowKey() : last;
            }
        }
        return first;
    }

    /**
     * The row keys from {@code first} to {@code last}, inclusive; an empty list if there are more than
     * {@link #MAX_LISTED_KEYS}.
     */
    private static List<byte[]> listIfFew(RowSnapshot rows, byte[] first, byte[] last) throws RocksDBException {
        var keys = new ArrayList<byte[]>();
        for (rows.seek(first); rows.isAtRow() && keys.size() < MAX_LISTED_KEYS; rows.next()) {
            keys.add(rows.rowKey());
            if (Arrays.equals(rows.rowKey(), last)) {
                return Collections.unmodifiableList(keys);
            }
        }
        return List.of();
    }
}

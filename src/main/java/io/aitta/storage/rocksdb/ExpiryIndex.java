package io.aitta.storage.rocksdb;

import io.aitta.kv.RowLayout;
import io.aitta.kv.RowLayout.ExpiryEntry;
import java.util.Arrays;
import java.util.OptionalLong;
import org.rocksdb.RocksDBException;

/**
 * Remembers where the expiry index starts. Due entries are deleted from the front, so without this every search would
 * have to skip all tombstones that are not compacted yet.
 *
 * <p>Changed by one thread at a time; any thread may read.
 */
final class ExpiryIndex {

    private static final byte[] START = RowLayout.start(RowLayout.EXPIRY);
    private static final byte[] END = RowLayout.end(RowLayout.EXPIRY);

    /** No entry is before this row key; {@link #END} if there is none. */
    private volatile byte[] lowerBound = START;

    /** Whether {@link #lowerBound} is the first entry, or {@link #END}. */
    private volatile boolean exact;

    /** Called after rows were replaced. */
    void forget() {
        exact = false;
        lowerBound = START;
    }

    boolean isExact() {
        return exact;
    }

    /** Finds the first entry. No tombstone is skipped twice. */
    void find(RowSnapshot snapshot) throws RocksDBException {
        if (lowerBound != END) {
            snapshot.seek(lowerBound);
            lowerBound = snapshot.isAt(RowLayout.EXPIRY) ? snapshot.typedRow().toByteArray() : END;
        }
        exact = true;
    }

    /** When the first entry expires, if it {@link #isExact}. */
    OptionalLong next() {
        byte[] first = lowerBound;
        return first.length == 1
                ? OptionalLong.empty()
                : OptionalLong.of(ExpiryEntry.of(first).expiresAtMillis());
    }

    /** Where to seek instead of {@code from}, to get the same rows without skipping tombstones. */
    byte[] skipTombstones(byte[] from) {
        byte[] first = lowerBound;
        return from[0] == RowLayout.EXPIRY && Arrays.compareUnsigned(from, first) < 0 ? first : from;
    }

    /** Called for each row of the index that was written or deleted. */
    void changed(byte[] rowKey, boolean isDeleted) {
        if (isDeleted) {
            exact = false;
        } else if (Arrays.compareUnsigned(rowKey, lowerBound) < 0) {
            lowerBound = rowKey;
        }
    }
}

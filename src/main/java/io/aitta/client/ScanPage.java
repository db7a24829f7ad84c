package io.aitta.client;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.Compare;
import java.util.List;
import java.util.Optional;

/**
 * One page of a scan. The entries are in no particular order, unless the scan is
 * {@linkplain ScanOptions#ordered ordered}.
 *
 * @param entries can be empty even if more pages follow
 * @param cursor the position from which to continue, for the same table and range; empty if this is the last page
 * @param unchanged with {@link ScanOptions#withCondition}, a condition for {@link Transaction.Builder#when(Compare)}: the
 *     part of the range that this page covers has the same keys with the same versions
 */
public record ScanPage(List<ScanEntry> entries, ByteString cursor, Optional<Compare> unchanged) {
    /** A page without a condition. */
    public ScanPage(List<ScanEntry> entries, ByteString cursor) {
        this(entries, cursor, Optional.empty());
    }

    /** Whether there are no further pages. */
    public boolean isLast() {
        return cursor.isEmpty();
    }
}

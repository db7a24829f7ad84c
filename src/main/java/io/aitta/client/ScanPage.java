package io.aitta.client;

import com.google.protobuf.ByteString;
import java.util.List;

/**
 * One page of a scan. The entries are in no particular order, unless the scan is
 * {@linkplain ScanOptions#ordered ordered}.
 *
 * @param entries can be empty even if more pages follow
 * @param cursor the position from which to continue, for the same table and range; empty if this is the last page
 */
public record ScanPage(List<ScanEntry> entries, ByteString cursor) {
    /** Whether there are no further pages. */
    public boolean isLast() {
        return cursor.isEmpty();
    }
}

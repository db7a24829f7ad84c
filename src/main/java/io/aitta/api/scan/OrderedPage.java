package io.aitta.api.scan;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.MemoryBudget.Reservation;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ConcurrentSkipListMap;
import org.jspecify.annotations.Nullable;

/**
 * Merges one page from each partition into a single page in key order, ascending or descending. The merged page ends at the first key at which
 * any partition's page was cut off, because that partition may hold the very next key. Between calls, this class never
 * holds more than one page of rows. Thread-safe.
 */
final class OrderedPage {
    private static final int SPARE_ROWS = 4;
    private static final int SPARE_BYTES = 4 << 10;

    private final int maxRows;
    private final int maxBytes;
    private final Comparator<byte[]> order;
    private final Reservation memory;

    /**
     * The rows merged so far, by their keys as arrays, which compare several times as fast. The map is concurrent, because any
     * thread may clear it when the client disconnects.
     */
    private final ConcurrentSkipListMap<byte[], Row> rows;

    /** The last key that the merged page covers; null as long as no rows are known to follow the page. */
    @GuardedBy("this")
    private byte @Nullable [] last;

    @GuardedBy("this")
    private long bytes;

    private long chargedBytes;

    OrderedPage(int maxRows, int maxBytes, boolean reverse, Reservation memory) {
        this.maxRows = maxRows;
        this.maxBytes = maxBytes;
        this.memory = memory;
        Comparator<byte[]> ascending = Arrays::compareUnsigned;
        order = reverse ? ascending.reversed() : ascending;
        rows = new ConcurrentSkipListMap<>(order);
    }

    /**
     * How many rows to request from the partition that owns these slots. It is more than the partition's proportional
     * share, so that the partition rarely cuts the merged page short.
     */
    int rowsFrom(SlotRange slots) {
        return shareOf(maxRows, SPARE_ROWS, slots);
    }

    int bytesFrom(SlotRange slots) {
        return shareOf(maxBytes, SPARE_BYTES, slots);
    }

    private static int shareOf(int total, int spare, SlotRange slots) {
        return (int) Math.min(total, 1.5 * total * (slots.last() - slots.first() + 1) / KeyHash.SLOTS + spare);
    }

    synchronized void add(Page page) {
        byte[] next = page.next() == null ? null : page.next().toByteArray();
        if (next != null && !isBeyond(next)) {
            last = next;
        }
        for (Row row : page.rows()) {
            byte[] key = row.key().toByteArray();
            if (isBeyond(key)) {
                break;
            }
            rows.put(key, row);
            bytes += row.bytes();
        }
        for (var entry = rows.lastEntry(); entry != null; entry = rows.lastEntry()) {
            Row row = entry.getValue();
            if (!isBeyond(entry.getKey())) {
                boolean needsOwnPage = row.isLarge() && rows.size() > 1;
                if (rows.size() <= maxRows && bytes - row.bytes() < maxBytes && !needsOwnPage) {
                    break;
                }
                last = rows.lowerKey(entry.getKey());
            }
            rows.remove(entry.getKey());
            bytes -= row.bytes();
        }
        charge(bytes + (long) rows.size() * ScanService.ENTRY_OVERHEAD_BYTES);
        memory.onRelease(rows::clear);
    }

    @GuardedBy("this")
    private boolean isBeyond(byte[] key) {
        return last != null && order.compare(key, last) > 0;
    }

    synchronized Page finish() {
        var page = new Page(List.copyOf(rows.values()), last == null ? null : ByteString.copyFrom(last));
        rows.clear();
        charge(0);
        return page;
    }

    private void charge(long total) {
        memory.require(total - chargedBytes);
        chargedBytes = total;
    }
}

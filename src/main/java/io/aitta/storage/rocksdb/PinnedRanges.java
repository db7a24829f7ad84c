package io.aitta.storage.rocksdb;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * The ranges of rows that {@link RocksPin}s can still read. A RocksDB snapshot survives the deletion of its rows, but not the
 * removal of whole files. So the space of a deleted range is reclaimed only after its last pin. Thread-safe.
 */
final class PinnedRanges {
    private record Deferred(RowKeys.Range range, Set<RocksPin> readers) {}

    private final Consumer<RowKeys.Range> compact;

    @GuardedBy("this")
    private final Map<RocksPin, RowKeys.Range> pins = new HashMap<>();

    @GuardedBy("this")
    private final List<Deferred> deferred = new ArrayList<>();

    /** @param compact must not block */
    PinnedRanges(Consumer<RowKeys.Range> compact) {
        this.compact = compact;
    }

    synchronized void add(RocksPin pin, RowKeys.Range rows) {
        pins.put(pin, rows);
    }

    synchronized void remove(RocksPin pin) {
        pins.remove(pin);
        for (var waiting : List.copyOf(deferred)) {
            if (waiting.readers.remove(pin) && waiting.readers.isEmpty()) {
                deferred.remove(waiting);
                compact.accept(waiting.range);
            }
        }
    }

    /** Returns whether some pin can read a deleted range. If so, the range is compacted when none can any more. */
    synchronized boolean defers(RowKeys.Range deleted) {
        var readers = new HashSet<RocksPin>();
        pins.forEach((pin, rows) -> {
            if (deleted.overlaps(rows)) {
                readers.add(pin);
            }
        });
        return !readers.isEmpty() && deferred.add(new Deferred(deleted, readers));
    }
}

package io.aitta.node;

import io.aitta.partition.replica.retention.RetentionSettings;
import io.aitta.storage.journal.Journal;
import java.io.File;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** The disk space that the binlogs of a node may take, in bytes, as of the last {@link #measure}. Thread-safe. */
final class RetentionBudget implements LongSupplier {
    private final Supplier<RetentionSettings> settings;
    private final Journal journal;
    private final File disk;
    private final long reserveBytes;
    private volatile long bytes = Long.MAX_VALUE;

    RetentionBudget(Supplier<RetentionSettings> settings, NodeStorage storage, long reserveBytes) {
        this.settings = settings;
        this.journal = storage.journal();
        this.disk = storage.journalDisk().toFile();
        this.reserveBytes = reserveBytes;
        measure();
    }

    /** Call this regularly. Blocks only to read the free space. */
    void measure() {
        long free = disk.getUsableSpace();
        long total = disk.getTotalSpace();
        if (total == 0) {
            // The disk cannot be checked now. That is no reason to remove all history.
            return;
        }
        var capacity = journal.maxSegmentBytes();
        long allowed =
                Math.min(settings.get().configuredBytes(total, capacity.isEmpty()), capacity.orElse(Long.MAX_VALUE));
        bytes = journal.binlogs().isOnLocalDisk()
                ? Math.min(
                        allowed, RetentionSettings.affordableBytes(total, free, journal.segmentBytes(), reserveBytes))
                : allowed;
    }

    @Override
    public long getAsLong() {
        return bytes;
    }
}

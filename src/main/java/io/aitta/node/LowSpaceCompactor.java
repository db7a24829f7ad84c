package io.aitta.node;

import io.aitta.storage.rocksdb.DiskSpace;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Frees the disk space of deleted data while a disk is nearly full. The store and the journal do this by themselves
 * only after further writes, and a nearly full disk gets hardly any. Corrupt data that was set aside is deleted
 * earlier, when the free space falls below twice the reserve, so that a rebuild does not fill the disk up to its
 * reserve, where all partitions of the node would reject writes.
 */
final class LowSpaceCompactor {
    private static final Logger LOG = LoggerFactory.getLogger(LowSpaceCompactor.class);
    private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final NodeStorage storage;
    private final long reserveBytes;
    private boolean hasDeletedSetAside;
    private @Nullable Thread thread;
    private long beganAtNanos;

    LowSpaceCompactor(NodeStorage storage, long reserveBytes) {
        this.storage = storage;
        this.reserveBytes = reserveBytes;
    }

    /** Call this regularly with the state of the disk, from one thread. Blocks only to read the free space. */
    void onSpaceChecked(DiskSpace space) {
        long now = System.nanoTime();
        boolean isRunning = thread != null && thread.isAlive();
        boolean isLow = space != DiskSpace.ENOUGH;
        boolean isDue = isLow || !hasDeletedSetAside && isNearReserve();
        if (isDue && !isRunning && (thread == null || now - beganAtNanos >= PAUSE_NANOS)) {
            hasDeletedSetAside = true;
            beganAtNanos = now;
            thread = new Thread(() -> free(isLow), "aitta-space-recovery");
            thread.setDaemon(true);
            thread.start();
        }
    }

    private boolean isNearReserve() {
        // The first directory is on the store's disk, whose reserve grows with the store.
        var directories = storage.directories();
        return isNear(directories.get(0), reserveBytes + storage.store().extraReserveBytes())
                || directories.stream().anyMatch(path -> isNear(path, reserveBytes));
    }

    private static boolean isNear(Path directory, long reserveBytes) {
        return directory.toFile().getUsableSpace() / 2 < reserveBytes;
    }

    private void free(boolean compacts) {
        try {
            storage.deleteSetAside();
            if (compacts) {
                // Compact the journal first: the store's compaction begins with a flush, which needs free space.
                storage.journal().compact();
                storage.store().compact();
            }
        } catch (RuntimeException e) {
            LOG.warn("Cannot free the disk space of deleted data yet: {}", e.getMessage());
        }
    }
}

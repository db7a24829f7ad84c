package io.aitta.storage.rocksdb;

import com.google.common.math.LongMath;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.Status;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks once a second, or more often if space is short, whether the store accepts writes and how much free space the
 * disks have. It uses its own thread, which may hang with the disk. Callers get the last result immediately.
 * Thread-safe.
 */
public final class DiskMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskMonitor.class);
    private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    /** The check interval while free space is below {@link #NEAR} times the reserve. */
    private static final long SHORT_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private static final int NEAR = 4;
    /** Free space fluctuates during compaction, so an increase is ignored until it has lasted this long. */
    private static final long LASTING_NANOS = TimeUnit.SECONDS.toNanos(5);

    /**
     * The space on the disk of a directory.
     *
     * @param isFull whether the node rejects writes that add data because of this disk
     */
    public record Disk(String path, long freeBytes, long totalBytes, long reserveBytes, boolean isFull) {}

    private record Measured(Path directory, long freeBytes, long reserveBytes, DiskSpace level) {}

    private static final Comparator<Measured> FULLNESS =
            Comparator.comparing(Measured::level).thenComparingLong(disk -> -disk.freeBytes());

    private final RocksStore store;
    private final LongSupplier storeBytes;
    private final List<Path> directories;
    private final long minFreeBytes;
    private final long configuredReserveBytes;
    private final Consumer<DiskSpace> listener;
    private final Thread thread = new Thread(this::run, "aitta-disk-monitor");
    private volatile boolean closing;
    /** The {@link System#nanoTime} at which the current check started; null if no check is in progress. */
    private volatile @Nullable Long checkingSinceNanos;
    /** The error message if a disk has less than the minimum free space or cannot be checked; otherwise null. */
    private volatile @Nullable String withoutSpace;

    @SuppressWarnings("NullAway.Init") // Read only after a check has found too little space.
    private volatile Path fullestDirectory;

    private volatile DiskSpace space = DiskSpace.ENOUGH;
    /** When free space became sufficient again; null if it is still low or recovered long ago. Monitor thread only. */
    private @Nullable Long enoughSinceNanos;

    private boolean isNearReserve;

    /**
     * Starts monitoring.
     *
     * @param directories the directories that are written to; the first is on the store's disk
     * @param minFreeBytes a disk with less free space counts as full
     * @param reserveBytes writes that add data are rejected while a disk has less free space. On the store's disk, the
     *     monitor raises this reserve as the store grows beyond 8 GiB ({@link CompactionSizing})
     * @param listener called after every check, on the monitor's thread; must not block
     */
    public DiskMonitor(
            RocksStore store,
            List<Path> directories,
            long minFreeBytes,
            long reserveBytes,
            Consumer<DiskSpace> listener) {
        this(store, store::sizeBytes, directories, minFreeBytes, reserveBytes, listener);
    }

    /** For tests, in which a small store stands for a large one. */
    DiskMonitor(
            RocksStore store,
            LongSupplier storeBytes,
            List<Path> directories,
            long minFreeBytes,
            long reserveBytes,
            Consumer<DiskSpace> listener) {
        this.store = store;
        this.storeBytes = storeBytes;
        this.directories = List.copyOf(directories);
        this.minFreeBytes = minFreeBytes;
        this.configuredReserveBytes = reserveBytes;
        this.listener = listener;
        thread.setDaemon(true);
        thread.start();
    }

    /** The current disk problem, if any. Never blocks. */
    public Optional<String> trouble() {
        return writeFailure()
                .map(failure -> "the store cannot write to its disk: " + failure.getMessage())
                .or(() -> Optional.ofNullable(withoutSpace));
    }

    /**
     * Whether incoming snapshots may use this many bytes of disk. Snapshots may use a part of the reserve, because they
     * may replace more data than they bring, but most of the reserve must stay free for compactions. The space is
     * measured now, because a snapshot can fill a small disk between two checks. So this method blocks if the disk
     * hangs.
     */
    public boolean hasSpaceForSnapshot(long bytes) {
        return bytesAboveReserve() >= 0 || bytes <= measureFreeBytes() / 4;
    }

    /**
     * The free space of the fullest disk minus the reserve, in bytes; negative while writes that add data are rejected.
     * Measured now, so this method blocks if the disk hangs.
     */
    public long bytesAboveReserve() {
        if (space != DiskSpace.ENOUGH) {
            return -1;
        }
        return directories.stream()
                .mapToLong(directory -> directory.toFile().getUsableSpace() - reserveOf(directory))
                .min()
                .orElseThrow();
    }

    /**
     * The reserve in bytes for the disk of a directory. Only the store's directory gets the extra reserve for
     * compactions: a separate disk for the journal has no compactions, and may be smaller than the reserve of a large
     * store.
     */
    private long reserveOf(Path directory) {
        long extraBytes = directory.equals(directories.get(0)) ? store.extraReserveBytes() : 0;
        return LongMath.saturatedAdd(configuredReserveBytes, extraBytes);
    }

    private long measureFreeBytes() {
        return directories.stream()
                .mapToLong(directory -> directory.toFile().getUsableSpace())
                .min()
                .orElseThrow();
    }

    /** The node's disks, each listed once. Measured now, so this method blocks if a disk hangs. */
    public List<Disk> disks() {
        var seen = new HashSet<FileStore>();
        var disks = new ArrayList<Disk>();
        for (Path directory : directories) {
            try {
                FileStore disk = Files.getFileStore(directory);
                if (seen.add(disk)) {
                    long free = disk.getUsableSpace();
                    long reserveBytes = reserveOf(directory);
                    boolean isFull = space.with(free, minFreeBytes, reserveBytes) != DiskSpace.ENOUGH
                            || space != DiskSpace.ENOUGH && disk.equals(Files.getFileStore(fullestDirectory));
                    disks.add(new Disk(directory.toString(), free, disk.getTotalSpace(), reserveBytes, isFull));
                }
            } catch (IOException failure) {
                LOG.warn("The free space on the disk of {} is not known", directory, failure);
            }
        }
        return disks;
    }

    /** How long the disk has been busy with the current check, in nanoseconds; 0 if it is idle. Never blocks. */
    public long busyNanos() {
        Long since = checkingSinceNanos;
        return since == null ? 0 : Math.max(0, System.nanoTime() - since);
    }

    /** Whether the store has an error that is only cleared when the store is closed and opened again. Never blocks. */
    public boolean needsReopening() {
        return writeFailure().filter(failure -> !isOutOfSpace(failure)).isPresent();
    }

    /**
     * The store's last write error, unless it indicates corrupt data. Corruption is reported to {@link Corruption}
     * instead, because reopening the store would not help.
     */
    private Optional<RocksDBException> writeFailure() {
        return store.failure().filter(failure -> Corruption.evidenceIn(failure).isEmpty());
    }

    private static boolean isOutOfSpace(RocksDBException failure) {
        return failure.getStatus() != null && failure.getStatus().getSubCode() == Status.SubCode.NoSpace;
    }

    private void run() {
        while (!closing) {
            checkingSinceNanos = System.nanoTime();
            try {
                store.tryWriting();
            } catch (StoreException failed) {
                // The store records the error itself. If it is closed, the result no longer matters.
            }
            adaptToStore();
            withoutSpace = checkSpace();
            checkingSinceNanos = null;
            notifyListener();
            LockSupport.parkNanos(isNearReserve ? SHORT_INTERVAL_NANOS : INTERVAL_NANOS);
        }
    }

    private void adaptToStore() {
        try {
            store.sizeCompactionsFor(storeBytes.getAsLong());
        } catch (StoreException failure) {
            LOG.debug("The store's compactions were not adapted to its size", failure);
        }
    }

    private void notifyListener() {
        try {
            listener.accept(space);
        } catch (RuntimeException | Error e) {
            // For example, the OS thread limit was reached. Keep running, because this thread is never restarted.
            LOG.error("The state of the disks could not be published; trying again after the next check", e);
        }
    }

    /** Finding the {@link FileStore} parses the table of all mounts. It is needed only to tell an error from a full disk. */
    private static long freeBytesOf(Path directory) throws IOException {
        long free = directory.toFile().getUsableSpace();
        return free > 0 ? free : Files.getFileStore(directory).getUsableSpace();
    }

    private @Nullable String checkSpace() {
        var measured = new ArrayList<Measured>();
        for (Path directory : directories) {
            try {
                long free = freeBytesOf(directory);
                long reserveBytes = reserveOf(directory);
                measured.add(new Measured(directory, free, reserveBytes, space.with(free, minFreeBytes, reserveBytes)));
            } catch (IOException e) {
                return "the directory " + directory + " cannot be checked: " + e;
            }
        }
        var fullest = Collections.max(measured, FULLNESS);
        fullestDirectory = fullest.directory();
        isNearReserve = measured.stream().anyMatch(disk -> disk.freeBytes() / NEAR < disk.reserveBytes());
        updateLevel(fullest);
        return fullest.freeBytes() >= minFreeBytes
                ? null
                : "the disk of " + fullest.directory() + " is full: " + fullest.freeBytes()
                        + " bytes are left, and a node needs " + minFreeBytes
                        + " (aitta.health.min-free-space) to work reliably";
    }

    private void updateLevel(Measured fullest) {
        DiskSpace now = fullest.level();
        Path directory = fullest.directory();
        if (now != DiskSpace.ENOUGH || space == DiskSpace.ENOUGH) {
            enoughSinceNanos = null;
        } else if (enoughSinceNanos == null) {
            enoughSinceNanos = System.nanoTime();
        }
        boolean isLasting = enoughSinceNanos == null || System.nanoTime() - enoughSinceNanos >= LASTING_NANOS;
        if (now != space && isLasting) {
            if (now == DiskSpace.ENOUGH) {
                LOG.info("The disk of {} has free space again: writes that add data are accepted", directory);
            } else {
                LOG.warn(
                        "The disk of {} has {} MiB left. The last {} MiB (aitta.health.reserve) are kept for deleting data:"
                                + " writes that add data are rejected until space is freed. Delete data or add disk space",
                        directory,
                        fullest.freeBytes() >> 20,
                        fullest.reserveBytes() >> 20);
            }
            space = now;
        }
    }

    /** Stops monitoring. Does not wait for the monitor's thread, which may hang on the disk. */
    @Override
    public void close() {
        closing = true;
        LockSupport.unpark(thread);
    }
}

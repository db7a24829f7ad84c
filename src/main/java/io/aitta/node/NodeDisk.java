package io.aitta.node;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.partition.replica.ClusterFacts;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.partition.replica.retention.RetentionSettings;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.DiskMonitor;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.Store;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The real disks of a node: its storage, and the monitor of the free space. Thread-safe. */
final class NodeDisk implements Disk {
    private final NodeBase base;
    private final NodeStorage storage;
    private final BinlogRetention retention;
    private final DiskMonitor monitor;

    @GuardedBy("this")
    private final List<Consumer<DiskSpace>> listeners = new ArrayList<>();

    @GuardedBy("this")
    private Optional<DiskSpace> lastChecked = Optional.empty();

    NodeDisk(NodeBase base, Supplier<ClusterFacts> cluster) {
        this.base = base;
        this.storage = base.storage();
        long reserveBytes = base.startupState().reserveBytes();
        long minFreeBytes = base.sections().health().minFreeBytes();
        var settings = base.sections().replica().retention();
        var budget = new RetentionBudget(settings, storage, reserveBytes);
        var compactor = new LowSpaceCompactor(storage, reserveBytes);
        var resources = base.resources();
        retention = new BinlogRetention(
                resources.replicas(),
                resources.clock(),
                cluster,
                budget,
                () -> settings.get().keepAge());
        monitor = base.opened(
                new DiskMonitor(storage.store(), storage.directories(), minFreeBytes, reserveBytes, space -> {
                    publish(space);
                    budget.measure();
                    compactor.onSpaceChecked(space);
                }));
    }

    @Override
    public Store store() {
        return storage.store();
    }

    @Override
    public Binlogs binlogs() {
        return storage.journal().binlogs();
    }

    @Override
    public long journalBusyNanos() {
        return storage.journal().busyNanos();
    }

    @Override
    public BinlogRetention retention() {
        return retention;
    }

    @Override
    public boolean hasSpaceForSnapshot(long bytes) {
        return monitor.hasSpaceForSnapshot(bytes);
    }

    @Override
    public synchronized void onSpaceChecked(Consumer<DiskSpace> listener) {
        listeners.add(listener);
        // Otherwise a node that starts on a full disk would accept writes until the next check.
        lastChecked.ifPresent(listener);
    }

    private synchronized void publish(DiskSpace space) {
        lastChecked = Optional.of(space);
        listeners.forEach(listener -> listener.accept(space));
    }

    DiskMonitor monitor() {
        return monitor;
    }

    /**
     * The disk space available for further replicas, in bytes: the free space above the reserve, plus the binlog
     * history that would be deleted to make space.
     */
    long bytesForReplicas() {
        long free = monitor.bytesAboveReserve();
        boolean sharesDisk = storage.journal().binlogs().isOnLocalDisk()
                && storage.journalDisk().equals(base.directory().path());
        long yielding = Math.max(0, retention.lastReport().getRetainedBytes() - RetentionSettings.MIN_BYTES);
        return free >= 0 && sharesDisk ? free + yielding : free;
    }
}

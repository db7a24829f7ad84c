package io.aitta.partition.replica;

import io.aitta.node.Disk;
import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.Store;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import org.apache.pekko.actor.typed.ActorSystem;

/** A store and a journal on a disk that never fills up. */
record UnlimitedDisk(
        ActorSystem<?> system,
        Store store,
        Binlogs binlogs,
        LongSupplier busyNanos,
        BinlogRetention retention,
        LongPredicate spaceForSnapshots)
        implements Disk {
    @Override
    public long journalBusyNanos() {
        return busyNanos.getAsLong();
    }

    @Override
    public boolean hasSpaceForSnapshot(long bytes) {
        return spaceForSnapshots.test(bytes);
    }

    @Override
    public void onSpaceChecked(Consumer<DiskSpace> listener) {
        Runnable check = () -> listener.accept(DiskSpace.ENOUGH);
        system.scheduler()
                .scheduleWithFixedDelay(Duration.ZERO, Duration.ofSeconds(1), check, system.executionContext());
    }
}

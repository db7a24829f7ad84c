package io.aitta.node;

import io.aitta.partition.replica.retention.BinlogRetention;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.rocksdb.DiskSpace;
import io.aitta.storage.rocksdb.Store;
import java.util.function.Consumer;

/** The open store and journal of a node, and the space that is left for them. Thread-safe. */
public interface Disk {
    Store store();

    Binlogs binlogs();

    /** How long the journal has worked on its current group of writes; 0 if it is idle. Never blocks. */
    long journalBusyNanos();

    /** Decides how much of the disk the binlogs keep. */
    BinlogRetention retention();

    /** Whether incoming snapshots may use this many bytes. May block. */
    boolean hasSpaceForSnapshot(long bytes);

    /** @param listener gets the level of free space at least once a second; must not block */
    void onSpaceChecked(Consumer<DiskSpace> listener);
}

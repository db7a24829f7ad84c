package io.aitta.multijvm;

import io.aitta.common.PartitionId;
import io.aitta.storage.journal.OfflineJournal;
import io.aitta.storage.rocksdb.RocksStore;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/** Reads what a stopped node has left on its disk, in its store and in its binlogs. */
final class LeftOnDisk {
    private LeftOnDisk() {}

    /** The names of all partitions that have data in the store or in a binlog. */
    static Set<String> partitionsOf(ClusterNode node) {
        Path data = node.dataDir();
        var partitions = new TreeSet<String>();
        try (var store = RocksStore.open(data.resolve("store"), 8 << 20, 8 << 20)) {
            partitions.addAll(
                    store.partitions().stream().map(PartitionId::encoded).collect(Collectors.toSet()));
        }
        for (var persistenceId : OfflineJournal.persistenceIds(data.resolve("journal"))) {
            partitions.add(persistenceId.substring(persistenceId.indexOf('|') + 1));
        }
        return partitions;
    }
}

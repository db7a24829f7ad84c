package io.aitta.node;

import io.aitta.api.AdmissionControl;
import io.aitta.api.SlotRule;
import io.aitta.metrics.NodeStatistics.ResourceUsage;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Measures the data and the free disk space of a node. Values that cannot be read are reported as 0, and the reason is
 * logged. Thread-safe.
 */
record StorageGauges(Store store, Path directory, AdmissionControl admission, SlotRule slotRule)
        implements Supplier<ResourceUsage> {
    private static final Logger LOG = LoggerFactory.getLogger(StorageGauges.class);

    @Override
    public ResourceUsage get() {
        long all = 0;
        long free = 0;
        try {
            FileStore disk = Files.getFileStore(directory);
            all = disk.getTotalSpace();
            free = disk.getUsableSpace();
        } catch (IOException failure) {
            LOG.warn("Cannot read the free disk space of {}", directory, failure);
        }
        return new ResourceUsage(storeBytes(), all, free, admission.requests(), slotRule.recentCrossSlotRequests());
    }

    private Map<String, Long> storeBytes() {
        var byTable = new HashMap<String, Long>();
        try {
            store.replicaBytes().forEach((partition, bytes) -> byTable.merge(partition.table(), bytes, Long::sum));
        } catch (StoreException failure) {
            LOG.warn("Cannot read the sizes of the replicas", failure);
        }
        return byTable;
    }
}

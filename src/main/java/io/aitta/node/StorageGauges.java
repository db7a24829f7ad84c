package io.aitta.node;

import io.aitta.api.AdmissionControl;
import io.aitta.proto.record.v1.LoadReport;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Measures the data and the free disk space of a node. Values that cannot be read are reported as 0, and the reason is
 * logged. Thread-safe.
 */
record StorageGauges(Store store, Path directory, AdmissionControl admission) implements Supplier<LoadReport> {
    private static final Logger LOG = LoggerFactory.getLogger(StorageGauges.class);

    @Override
    public LoadReport get() {
        var load = LoadReport.newBuilder();
        var status = load.getStatusBuilder().setRequestsInFlight(admission.requests());
        try {
            FileStore disk = Files.getFileStore(directory);
            status.setDiskBytes(disk.getTotalSpace()).setDiskFreeBytes(disk.getUsableSpace());
        } catch (IOException failure) {
            LOG.warn("Cannot read the free disk space of {}", directory, failure);
        }
        storeBytes()
                .forEach((table, bytes) ->
                        status.addTablesBuilder().setTable(table).setStoreBytes(bytes));
        return load.build();
    }

    private Map<String, Long> storeBytes() {
        var byTable = new TreeMap<String, Long>();
        try {
            store.replicaBytes().forEach((partition, bytes) -> byTable.merge(partition.table(), bytes, Long::sum));
        } catch (StoreException failure) {
            LOG.warn("Cannot read the sizes of the replicas", failure);
        }
        return byTable;
    }
}

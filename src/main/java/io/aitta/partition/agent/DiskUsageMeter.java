package io.aitta.partition.agent;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.proto.record.v1.DiskUsageQuery;
import io.aitta.proto.record.v1.DiskUsageReport;
import io.aitta.proto.record.v1.IndexesReport;
import io.aitta.proto.v1.TableDiskUsage;
import io.aitta.storage.journal.Binlogs;
import io.aitta.storage.journal.History;
import io.aitta.storage.rocksdb.Store;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Measures a node's part of {@code aitta du}. It neither flushes nor writes a file, so it works on a full disk. Thread-safe. */
final class DiskUsageMeter {
    private static final Logger LOG = LoggerFactory.getLogger(DiskUsageMeter.class);

    private final LocalReplicas replicas;
    private final Store store;
    private final Binlogs binlogs;
    private final Executor bulk;

    /** A sampling keeps a thread of {@link #bulk} busy, which scans and snapshot transfers need too. */
    private final Semaphore sampling = new Semaphore(1);

    DiskUsageMeter(LocalReplicas replicas, Store store, Binlogs binlogs, Executor bulk) {
        this.replicas = replicas;
        this.store = store;
        this.binlogs = binlogs;
        this.bulk = bulk;
    }

    /** The stage never fails. It is empty if the store or the journal cannot tell its size, which is logged. */
    CompletionStage<Optional<DiskUsageReport>> measure(DiskUsageQuery query) {
        long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(query.getBudgetMillis());
        return CompletableFuture.supplyAsync(() -> report(query, deadlineNanos), bulk)
                .thenCombine(binlogs.databaseBytes(), (report, journalBytes) -> {
                    report.getNodeBuilder().setBinlogBytes(journalBytes);
                    return Optional.of(report.build());
                })
                .exceptionally(failure -> {
                    LOG.warn("The disk usage is not known", failure);
                    return Optional.empty();
                });
    }

    private DiskUsageReport.Builder report(DiskUsageQuery query, long deadlineNanos) {
        var replicaBytes = store.replicaBytes();
        var report = sizes(replicaBytes, query.getRequest().getTable());
        var running = new TreeMap<PartitionId, Long>();
        var absent = new ArrayList<String>();
        for (String name : query.getPartitionsList()) {
            var id = PartitionId.parse(name);
            var replica = replicas.get(id);
            if (replica == null
                    || replica.status().isEmpty()
                    || replica.gauges().isReceivingSnapshot()) {
                absent.add(name);
            } else {
                running.put(id, replicaBytes.getOrDefault(id, 0L));
            }
        }
        report.addUnsampledBuilder().setReason("the replica is not ready").addAllPartitions(absent);
        var names = running.keySet().stream().map(PartitionId::encoded).toList();
        if (running.isEmpty()) {
            return report;
        } else if (!sampling.tryAcquire()) {
            report.addUnsampledBuilder()
                    .setReason("another sampling is running")
                    .addAllPartitions(names);
            return report;
        }
        try {
            var sampler = new KeySampler(store, running, query.getRequest().getPrefix(), new SplittableRandom());
            sampler.sample(() -> deadlineNanos - System.nanoTime())
                    .ifPresentOrElse(
                            tally -> report.setSample(
                                    tally.sample(query.getRequest().getLimit())),
                            () -> report.addUnsampledBuilder()
                                    .setReason("the store is too slow")
                                    .addAllPartitions(names));
            report.addUnsampledBuilder()
                    .setReason("the replica cannot be read")
                    .addAllPartitions(sampler.unreadable().stream()
                            .map(PartitionId::encoded)
                            .toList());
        } finally {
            sampling.release();
        }
        return report;
    }

    /** @param wanted the one table to report; empty for all */
    private DiskUsageReport.Builder sizes(Map<PartitionId, Long> replicaBytes, String wanted) {
        var tables = new HashMap<String, TableDiskUsage.Builder>();
        Function<PartitionId, TableDiskUsage.Builder> tableOf = id -> tables.computeIfAbsent(
                id.table(), name -> TableDiskUsage.newBuilder().setTable(name));
        replicaBytes.forEach((id, bytes) -> {
            var table = tableOf.apply(id);
            table.setStoreBytes(table.getStoreBytes() + bytes);
        });
        for (var replica : replicas.all()) {
            var table = tableOf.apply(replica.id());
            long binlogBytes = replica.history().chunks().stream()
                    .mapToLong(History::journalBytes)
                    .sum();
            long indexBytes = replica.indexes().map(IndexesReport::getDiskBytes).orElse(0L);
            table.setBinlogBytes(table.getBinlogBytes() + binlogBytes)
                    .setIndexBytes(table.getIndexBytes() + indexBytes);
        }
        var report = DiskUsageReport.newBuilder();
        report.getNodeBuilder()
                .setStoreBytes(store.sizeBytes())
                .setIndexBytes(tables.values().stream()
                        .mapToLong(TableDiskUsage.Builder::getIndexBytes)
                        .sum());
        tables.values().stream()
                .filter(table -> wanted.isEmpty() || wanted.equals(table.getTable()))
                .forEach(report::addTables);
        return report;
    }
}

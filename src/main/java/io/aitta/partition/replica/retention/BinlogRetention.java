package io.aitta.partition.replica.retention;

import static io.aitta.partition.replica.snapshot.SnapshotHistory.SMALL_LAG_BYTES;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ClusterFacts;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.snapshot.SnapshotHistory;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.RetentionReport;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides at each checkpoint how much of its binlog each replica of the node retains ({@link RetentionPlan}), and how
 * far a peer must lag for a snapshot to be cheaper than the binlog. Secondaries retain as much as primaries, because
 * they may take over. The known readers are the other members of a group, the next incremental backup, and the search indexer. The entries
 * that the {@link CatchUpPolicy} has pinned for the receiver of a snapshot are not removed. Used only by the
 * {@link Checkpointer}.
 */
public class BinlogRetention {
    /**
     * The bytes that the binlog of {@code _meta}, the topology's table, retains. That binlog is in a SQL database, and
     * does not count toward the node's budget.
     */
    private static final long META_BYTES = 16 << 20;

    private static final Logger LOG = LoggerFactory.getLogger(BinlogRetention.class);

    /**
     * A replica or backup that will read the entries after index {@code neededAfter}.
     *
     * @param name describes the reader in logs and reports
     */
    private record Reader(String name, long neededAfter) {}

    /** @param readers the readers whose next entry is still retained */
    private record Binlog(
            LocalReplica replica, Input.StoreFlushed flushed, List<Reader> readers, RetentionPlan.Log log) {}

    private final NodeClock clock;
    private final Supplier<ClusterFacts> cluster;
    private final LongSupplier budgetBytes;
    private final Supplier<Duration> keepAge;
    private final CatchUps catchUps;
    private final ForwardSteps steps;

    private volatile RetentionReport lastReport = RetentionReport.getDefaultInstance();

    /** @param budgetBytes the disk space that the binlogs of all tables may take now; must not block */
    public BinlogRetention(
            LocalReplicas replicas,
            NodeClock clock,
            Supplier<ClusterFacts> cluster,
            LongSupplier budgetBytes,
            Supplier<Duration> keepAge) {
        this.clock = clock;
        this.cluster = cluster;
        this.budgetBytes = budgetBytes;
        this.keepAge = keepAge;
        this.steps = new ForwardSteps(clock);
        this.catchUps = new CatchUps(replicas, clock);
    }

    /** How the binlogs used their disk budget at the last checkpoint; all zero before the first one. Any thread may call it. */
    public RetentionReport lastReport() {
        return lastReport;
    }

    /** Adjusts the write limits that let the receivers of snapshots catch up. Call it several times a second. */
    void reviewCatchUps() {
        if (catchUps.review(budgetBytes.getAsLong())) {
            var last = lastReport;
            lastReport = last.toBuilder()
                    .clearCatchUps()
                    .addAllCatchUps(catchUps.reports())
                    .build();
        }
    }

    /** Whether other data has taken so much of the disk since the last checkpoint that the binlogs must shrink at once. */
    boolean mustShrink() {
        var last = lastReport;
        return budgetBytes.getAsLong() < Math.min(last.getBudgetBytes(), last.getRetainedBytes()) / 8 * 7;
    }

    /**
     * Decides how much each binlog retains after a flush of the store. Returns the given inputs with {@code trimTo} and
     * {@code snapshotTo} filled in, and publishes {@link #lastReport()}. May block on the store.
     */
    Map<LocalReplica, Input.StoreFlushed> plan(Map<LocalReplica, Input.StoreFlushed> flushed) {
        long budget = budgetBytes.getAsLong();
        catchUps.review(budget);
        long now = clock.millis();
        var maxAge = steps.extend(keepAge.get(), now);
        var tables = new ArrayList<Binlog>();
        var inputs = new LinkedHashMap<LocalReplica, Input.StoreFlushed>();
        flushed.forEach((replica, input) -> {
            var binlog = binlogOf(replica, input);
            if (replica.id().equals(PartitionId.META)) {
                RetentionPlan.trim(List.of(binlog.log()), META_BYTES, maxAge, now);
                inputs.put(replica, inputOf(binlog));
            } else {
                tables.add(binlog);
            }
        });
        RetentionPlan.trim(tables.stream().map(Binlog::log).toList(), budget, maxAge, now);
        tables.forEach(binlog -> inputs.put(binlog.replica(), inputOf(binlog)));
        lastReport = report(tables, budget);
        return inputs;
    }

    private Binlog binlogOf(LocalReplica replica, Input.StoreFlushed flushed) {
        var history = replica.history();
        var readers = new ArrayList<Reader>();
        replica.laggingPeers()
                .forEach((node, index) -> readers.add(new Reader("the replica on node " + node, index.value())));
        long lastRunIndex = replica.store().applyState().getLastRunIndex();
        long backupMillis = cluster.get().lastBackupMillis();
        if (backupMillis > 0 && !replica.id().equals(PartitionId.META)) {
            history.indexBeforeTime(backupMillis)
                    .ifPresent(index ->
                            readers.add(new Reader("the next incremental backup", Math.max(index, lastRunIndex))));
        }
        var indexer = replica.indexer();
        if (indexer != null) {
            readers.add(new Reader("the search indexer", indexer.neededAfter()));
        }
        readers.removeIf(reader -> reader.neededAfter() < history.keptAfter());
        long neededAfter = readers.stream().mapToLong(Reader::neededAfter).min().orElse(Long.MAX_VALUE);
        long removableTo = Math.min(flushed.index().value(), catchUps.pinnedAfter(replica.id()));
        var log = new RetentionPlan.Log(history.chunks(), removableTo, neededAfter, lastRunIndex);
        return new Binlog(replica, flushed, readers, log);
    }

    private Input.StoreFlushed inputOf(Binlog binlog) {
        var flushed = binlog.flushed();
        return new Input.StoreFlushed(
                flushed.index(),
                flushed.term(),
                new LogIndex(binlog.log().keptAfter()),
                new LogIndex(snapshotTo(binlog.replica(), flushed.index().value())));
    }

    /**
     * Computes {@link Input.StoreFlushed#snapshotTo}: a peer that lacks the entry at this index lags so far that a
     * snapshot is cheaper than the binlog. 0 if a snapshot is never cheaper. The cost of a snapshot is its rows plus
     * the entries that are sent with it ({@link SnapshotHistory}). The simulator overrides this method, to get
     * many snapshots.
     */
    protected long snapshotTo(LocalReplica replica, long flushed) {
        if (replica.history().indexBefore(flushed, SMALL_LAG_BYTES) == 0) {
            return 0;
        }
        try {
            return replica.history()
                    .indexBefore(flushed, SMALL_LAG_BYTES + 2 * replica.store().snapshotBytes());
        } catch (StoreException failure) {
            LOG.warn("The size of {} is not known, so its replicas catch up from the binlog", replica.id(), failure);
            return 0;
        }
    }

    private RetentionReport report(List<Binlog> binlogs, long budget) {
        var report = RetentionReport.newBuilder().setBudgetBytes(budget).addAllCatchUps(catchUps.reports());
        var lost = new ArrayList<String>();
        long mostNeeded = 0;
        for (var binlog : binlogs) {
            var log = binlog.log();
            report.setRetainedBytes(report.getRetainedBytes() + log.bytesAfter(0));
            if (binlog.replica().isPrimary()) {
                report.setRemovedMillis(Math.max(
                        report.getRemovedMillis(), binlog.replica().history().removedMillis()));
            }
            binlog.readers().stream()
                    .filter(reader -> reader.neededAfter() < log.keptAfter())
                    .forEach(reader -> lost.add(describe(reader, binlog)));
            var slowest = binlog.readers().stream()
                    .filter(reader -> reader.neededAfter() >= log.keptAfter())
                    .min(Comparator.comparingLong(Reader::neededAfter));
            long needed =
                    slowest.map(reader -> log.bytesAfter(reader.neededAfter())).orElse(0L);
            report.setNeededBytes(report.getNeededBytes() + needed);
            if (needed > mostNeeded) {
                mostNeeded = needed;
                report.setSlowestReader(describe(slowest.get(), binlog));
            }
        }
        if (!lost.isEmpty()) {
            LOG.warn(
                    "Entries were removed from the binlogs although {} readers needed them, such as {}. Such a replica gets a"
                            + " snapshot, and such a backup is a full one. The binlogs may take {} MiB"
                            + " (aitta.replication.retention-size and keep-age)",
                    lost.size(),
                    lost.get(0),
                    budget >> 20);
        }
        return report.setLostReaders(lastReport.getLostReaders() + lost.size()).build();
    }

    private static String describe(Reader reader, Binlog binlog) {
        var id = binlog.replica().id();
        return reader.name() + " (partition " + id.label() + ")";
    }
}

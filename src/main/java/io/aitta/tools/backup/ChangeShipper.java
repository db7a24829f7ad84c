package io.aitta.tools.backup;

import com.google.common.collect.Sets;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.tools.backup.ContinuousBackup.Tuning;
import io.aitta.tools.backup.LogBatch.Checkpoint;
import io.aitta.tools.backup.LogBatch.Gap;
import io.aitta.tools.backup.LogBatch.LoggedTable;
import io.aitta.tools.backup.Manifest.Scope;
import io.aitta.tools.backup.PartitionPoller.Id;
import io.aitta.tools.backup.PartitionPoller.Request;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Appends the cluster's new changes to a {@link BackupLog}, one batch in each pass. The shipper's positions in the
 * binlogs advance only when a batch has been stored, and it rebuilds them from the log's newest group. So nothing is
 * lost if a pass fails or the process is killed: the next pass reads the same changes from the binlogs again.
 *
 * <p>A table is <i>attached</i> when the shipper takes the current positions of its partitions. That happens at the
 * start of the log, when a binlog has lost changes that were not shipped or has another history, and when the log is
 * broken. It leaves a {@link Gap}, after which a restore needs a new full backup. A table that is created later is
 * followed from its first log entry, and a new partition from the split in its parent's binlog. A table that was loaded is
 * attached without a gap, and recorded as a {@link TableSwitch}.
 *
 * <p>A {@link ShippingPass} reads the changes, {@link NextBatch} labels them, and {@link LogWriter} stores them. A broken
 * invariant ends the process before its batch is stored, so the log stays restorable.
 *
 * <p>One thread calls {@link #ship} and the methods that describe its work. Other threads may call {@code offer}.
 */
final class ChangeShipper implements AutoCloseable {

    /** If the topology stays older than the log for this long, it was rolled back. A cut-off node exits earlier. */
    static final long STALE_TOPOLOGY_MILLIS = 60_000;

    private final BackupRepository repository;
    private final LogWriter log;
    private final BackupSource source;
    private final ShippingPass.Sources sources;
    private final Scope scope;
    private final Tuning tuning;
    private final Consumer<String> warnings;
    private final PartitionPoller poller;

    /** Users and scripts that wait for the next batch; null if there are none. */
    private final AtomicReference<@Nullable ClusterData> clusterData = new AtomicReference<>();

    /** Gaps in earlier groups that wait for the next checkpoint. */
    private final Queue<Gap> foundGaps = new ConcurrentLinkedQueue<>();

    /** Invariant: describes the end of {@link #log}, so it is discarded when that end is read again. */
    private Backlog backlog = Backlog.UNKNOWN;

    private Topology newestTopology = Topology.getDefaultInstance();

    /** Since when the responses have had an older topology than the log, by the monotonic clock. */
    private OptionalLong staleSinceMillis = OptionalLong.empty();

    private Shipped lastPass = new Shipped(0, Set.of());
    private volatile Shipped shipped = new Shipped(0, Set.of());

    /** The log has all writes that were acknowledged before a topology epoch, except in the tables {@code behind}. */
    record Shipped(long epoch, Set<String> behind) {}

    /** @param warnings may be called from any thread */
    ChangeShipper(
            BackupRepository repository, BackupSource source, Scope scope, Tuning tuning, Consumer<String> warnings) {
        this.repository = repository;
        this.log = new LogWriter(repository, warnings);
        this.source = source;
        this.scope = scope;
        this.tuning = tuning;
        this.warnings = warnings;
        this.poller = new PartitionPoller(source, tuning.batchBytes(), tuning.maxAlwaysRead(), warnings);
        this.sources = new ShippingPass.Sources(scope, poller, new LoggedIndexes(source), warnings);
    }

    LogWriter log() {
        return log;
    }

    /** May be called from any thread. */
    Shipped shipped() {
        return shipped;
    }

    /** Whether the log has every write that was acknowledged before this shipper's first pass. */
    boolean hasCaughtUp() {
        return log.isWriting()
                && log.timeOfNewest().isPresent()
                && staleSinceMillis.isEmpty()
                && foundGaps.isEmpty()
                && entriesBehind() == 0;
    }

    /** The log entries that {@link #hasCaughtUp} still waits for. A partition that was not read yet counts as one. */
    long entriesBehind() {
        long behind = 0;
        for (LoggedTable table : log.chain().tables().values()) {
            behind += table.positions().isEmpty() ? 1 : 0;
            for (var position : table.positions().entrySet()) {
                Long head = backlog.firstHeads()
                        .get(new Id(table.name(), table.definition().epoch(), position.getKey()));
                behind += head == null
                        ? 1
                        : Math.max(0, head - position.getValue().index());
            }
        }
        return behind;
    }

    /** Reads the end of the log, and tells whether the log has other tables than this shipper is to follow. */
    boolean findsLogOfAnotherScope() throws IOException {
        becomeWriter();
        return log.checkpoint().filter(found -> !found.scope().equals(scope)).isPresent();
    }

    /** Adds users and scripts to the next batch. */
    void offer(ClusterData data) {
        clusterData.set(data);
    }

    /**
     * Has the next batch record a gap in an earlier group.
     *
     * @return false if the log records that gap already
     */
    boolean offer(Gap found) {
        boolean isNew = log.progress().checkpoint().gaps().stream()
                .noneMatch(gap -> gap.tables().isEmpty()
                        && gap.lastBatch() <= found.lastBatch()
                        && gap.nextBatch() >= found.nextBatch());
        return isNew && foundGaps.add(found);
    }

    /**
     * Runs one pass. If it throws anything but a broken invariant, it can be called again.
     *
     * @return whether more changes are known to be waiting, so that the next pass should follow at once
     * @throws BackupException.Mismatch if the log belongs to another cluster or scope
     */
    boolean ship() throws IOException {
        if (!log.mayAppend() && !becomeWriter()) {
            return false;
        }
        // Take the time first, so that the batch has every table and every write from before it.
        var time = ClockReading.read(source);
        Topology topology = source.topology();
        if (topology.getFiltered()) {
            // A table that the token may no longer see must not be logged as dropped.
            BackupCreator.tablesIn(topology, scope);
        }
        log.checkpoint().ifPresent(checkpoint -> checkSameBackup(checkpoint, topology));
        boolean isRolledBack = isRolledBack(topology);
        // Otherwise never go back to an older topology, which another node may still have: tables created since would
        // seem to have been dropped.
        if (isRolledBack || topology.getEpoch() >= newestTopology.getEpoch()) {
            newestTopology = topology;
        }
        if (!isRolledBack && newestTopology.getEpoch() < log.loggedEpoch()) {
            warnings.accept("the node that responded has an older topology than the log; is it cut off?");
            return false;
        }
        return runPass(time, isRolledBack || log.isBroken());
    }

    private boolean becomeWriter() throws IOException {
        backlog = Backlog.UNKNOWN;
        return log.becomeWriter();
    }

    private boolean runPass(ClockReading time, boolean attachesAll) throws IOException {
        var next = new NextBatch(log, scope, tuning, time, newestTopology);
        var found = List.copyOf(foundGaps);
        var pass = new ShippingPass(sources, log, backlog, next, attachesAll).read();
        var gaps = new ArrayList<>(found);
        pass.gap().ifPresent(gaps::add);
        ClusterData offered = clusterData.get();
        if (!gaps.isEmpty() || offered != null || next.isWorthStoring(pass)) {
            var batch = next.build(pass, gaps, offered, ClockReading.monotonicMillis(source));
            if (log.append(batch, time) == LogWriter.Appended.OVERTAKEN) {
                return true;
            }
            foundGaps.removeAll(found);
            clusterData.compareAndSet(offered, null);
            next.jump()
                    .ifPresent(jump -> warnings.accept("the cluster's clock has jumped from "
                            + Instant.ofEpochMilli(jump.fromMillis()) + " to " + Instant.ofEpochMilli(jump.toMillis())
                            + "; no change is lost, but check the clocks of the nodes"));
        }
        // A batch can be restored only up to the time before its reads. So its last writes count when the next pass has
        // ended.
        shipped = new Shipped(
                lastPass.epoch(),
                Set.copyOf(Sets.union(lastPass.behind(), pass.behind().keySet())));
        lastPass =
                new Shipped(newestTopology.getEpoch(), Set.copyOf(pass.behind().keySet()));
        backlog = pass.backlog();
        return pass.hasMore();
    }

    private void checkSameBackup(Checkpoint checkpoint, Topology topology) {
        repository.checkCluster(checkpoint.clusterId(), topology.getClusterId());
        if (!checkpoint.scope().equals(scope)) {
            throw new BackupException.Mismatch("the continuous backup in '" + repository.location()
                    + "' has another --table or --tables-only; give the same, or another location");
        }
    }

    /**
     * Whether the cluster has gone back to an older topology than that of the log, because its disks were put back. The
     * responding node may also just be behind, so this needs proof: a binlog that is lost too, or a long wait.
     */
    private boolean isRolledBack(Topology topology) throws IOException {
        if (topology.getEpoch() >= log.loggedEpoch()) {
            staleSinceMillis = OptionalLong.empty();
            return false;
        }
        staleSinceMillis = OptionalLong.of(staleSinceMillis.orElse(ClockReading.monotonicMillis(source)));
        var requests = new ArrayList<Request>();
        for (Table table : topology.getTablesList()) {
            var known = log.chain().tables().get(table.getName());
            if (known != null && known.definition().epoch() == table.getCreatedEpoch()) {
                known.positions().forEach((partition, after) -> requests.add(new Request(table, partition, after)));
            }
        }
        boolean isProven = ClockReading.monotonicMillis(source) - staleSinceMillis.getAsLong() >= STALE_TOPOLOGY_MILLIS
                || poller.poll(requests).containsValue(new PartitionPoller.Lost());
        if (isProven) {
            warnings.accept("the cluster has an older state than the log; was its disk put back? The log continues"
                    + " after a gap, with a new full backup");
        }
        return isProven;
    }

    @Override
    public void close() {
        poller.close();
    }
}

package io.aitta.partition.replica.retention;

import com.google.common.collect.Maps;
import io.aitta.common.HeapShare;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.raft.Input;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Term;
import io.aitta.storage.rocksdb.Store;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.LongSupplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Flushes the store to disk, so that the replicas can truncate their binlogs. One flush serves all replicas of the
 * node. It happens periodically, and earlier if much was written or if the binlogs must shrink because other data needs
 * the disk space.
 */
public final class Checkpointer {
    /**
     * The maximum bytes of entries between two checkpoints. After a restart, all entries since the last checkpoint are
     * in memory together, so they must fit into the heap. They borrow from the clients' share of the heap, which a
     * starting node hardly uses.
     */
    public static final long MAX_REPLAY_BYTES = HeapShare.CLIENTS.bytes() / 2;

    private static final Logger LOG = LoggerFactory.getLogger(Checkpointer.class);
    private static final Duration TICK = Duration.ofMillis(200);

    private final Store store;
    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final LongSupplier bytesApplied;
    private final BinlogRetention retention;
    private final Duration interval;
    private final long maxBytes;
    /** The last entry that each replica had applied when the last flush started. */
    private Map<LocalReplica, Input.StoreFlushed> flushed = Map.of();

    private long dueAtNanos;
    private long dueAtBytes;

    private Checkpointer(
            Store store,
            LocalReplicas replicas,
            NodeClock clock,
            LongSupplier bytesApplied,
            BinlogRetention retention,
            Duration interval,
            long maxBytes) {
        this.store = store;
        this.replicas = replicas;
        this.clock = clock;
        this.bytesApplied = bytesApplied;
        this.retention = retention;
        this.interval = interval;
        this.maxBytes = maxBytes;
        this.dueAtNanos = clock.nanos() + interval.toNanos();
        this.dueAtBytes = maxBytes;
    }

    /**
     * Flushes the store periodically, until the actor system terminates.
     *
     * @param interval the time from the end of one flush to the beginning of the next
     * @param maxBytes the next flush starts earlier if entries of this size were applied since the last one started
     */
    public static void start(
            ActorSystem<?> system,
            Store store,
            LocalReplicas replicas,
            NodeClock clock,
            LongSupplier bytesApplied,
            BinlogRetention retention,
            Duration interval,
            long maxBytes) {
        system.scheduler()
                .scheduleWithFixedDelay(
                        TICK,
                        TICK,
                        new Checkpointer(store, replicas, clock, bytesApplied, retention, interval, maxBytes)
                                ::flushIfDue,
                        system.dispatchers().lookup(DispatcherSelector.blocking()));
    }

    private void flushIfDue() {
        try {
            retention.reviewCatchUps();
        } catch (RuntimeException failure) {
            LOG.error("The write limits for replicas that catch up could not be adjusted", failure);
        }
        long bytes = bytesApplied.getAsLong();
        if (bytes < dueAtBytes && clock.nanos() - dueAtNanos < 0 && !retention.mustShrink()) {
            return;
        }
        try {
            flush();
        } catch (RuntimeException | Error failure) {
            // The scheduler cancels a periodic task that throws.
            LOG.error("A checkpoint failed; the new entries of the binlogs are kept until one succeeds", failure);
        }
        dueAtBytes = bytes + maxBytes;
        dueAtNanos = clock.nanos() + interval.toNanos();
    }

    private void flush() {
        var applied = new LinkedHashMap<LocalReplica, Input.StoreFlushed>();
        for (var replica : replicas.all()) {
            // These entries were applied before the flush starts, so they are on disk when the flush completes.
            var applyState = prepareFlush(replica);
            if (applyState != null && replica.status().isPresent()) {
                applied.put(
                        replica,
                        new Input.StoreFlushed(
                                new LogIndex(applyState.getAppliedIndex()), new Term(applyState.getAppliedTerm())));
            }
        }
        try {
            if (!applied.equals(flushed)) {
                store.flush();
                flushed = applied;
            }
        } finally {
            // Trim the binlogs even if the flush has failed, because the next flush may need the disk space of old
            // entries. Trim them also if nothing was flushed, because the entries of idle replicas grow old too.
            retention.plan(Maps.filterKeys(flushed, applied::containsKey)).forEach(LocalReplica::decide);
        }
    }

    /** Null if the replica has been dropped, or its disk has failed. The other binlogs must still be trimmed. */
    private @Nullable ApplyStateRecord prepareFlush(LocalReplica replica) {
        try {
            return replica.store().prepareFlush();
        } catch (StoreException failure) {
            if (replicas.get(replica.id()) == replica) {
                LOG.warn("The checkpoint leaves out {}: {}", replica.id(), failure.getMessage());
            }
            return null;
        }
    }
}

package io.aitta.partition.replica;

import com.google.protobuf.ByteString;
import io.aitta.kv.Deferral;
import io.aitta.kv.Operations;
import io.aitta.kv.Trial;
import io.aitta.kv.Trials;
import io.aitta.kv.leases.StoredTimers;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.partition.replica.cold.ColdReads;
import io.aitta.partition.replica.cold.IoThreads.Priority;
import io.aitta.partition.replica.cold.PrefetchTime;
import io.aitta.proto.record.v1.Change;
import io.aitta.storage.rocksdb.StoreException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Prefetches the rows of the operations that a primary has deferred, and tells their lanes when to send them again. The
 * prefetch overlaps with the commit of the entry that deferred them.
 *
 * <p>Deferred operations wait in their lanes, and a lane without a notice sends them again every second. The primary
 * only remembers the prefetches in progress, so that it defers such operations again, without an attempt and without
 * another prefetch. Forgetting a prefetch therefore costs only time. Used only by the {@link Proposer}.
 */
final class ColdWrites implements Deferral {
    private static final Logger LOG = LoggerFactory.getLogger(ColdWrites.class);

    /** @param lane the id of the lane's write session */
    private record Connection(ByteString lane, int number) {}

    /**
     * A deferred operation whose rows are being prefetched. It wraps the operation's trial, so that it is notified when
     * those rows are cached, even if the prefetch continues for other operations.
     */
    private static final class Requested implements Trial {
        final byte[] operation;
        private final Trial trial;
        private final PrefetchTime time;
        private volatile boolean isFinished;

        Requested(byte[] operation, Trial trial, PrefetchTime time) {
            this.operation = operation;
            this.trial = trial;
            this.time = time;
        }

        @Override
        public End run(RowReader rows, int effort) {
            return trial.run(rows, effort);
        }

        @Override
        public void onFinished() {
            isFinished = true;
        }

        boolean isPrefetching() {
            return !isFinished && !time.isUp();
        }
    }

    private final LocalReplica local;
    private final ColdReads coldReads;
    private final TimeLimit timeLimit;

    /** The operations that each connection last had deferred. The I/O thread that finishes the last one removes them. */
    private final Map<Connection, List<Requested>> prefetches = new ConcurrentHashMap<>();

    /** Whether the last {@link #prepareSessions} has started a prefetch. */
    private boolean hasPrefetchedSessions;

    ColdWrites(LocalReplica local, ColdReads coldReads, TimeLimit timeLimit) {
        this.local = local;
        this.coldReads = coldReads;
        this.timeLimit = timeLimit;
    }

    @Override
    public boolean isDiskSlow() {
        return coldReads.isDiskSlow();
    }

    @Override
    public boolean slowsDown(List<Change> changes) {
        var indexer = local.indexer();
        return indexer != null
                && indexer.isLagging()
                && changes.stream()
                        .anyMatch(change -> !change.getKey().isEmpty() && indexer.isLagging(change.getKey()));
    }

    @Override
    public <T> T withoutWaiting(Supplier<T> evaluation) {
        return coldReads.withoutWaiting(evaluation);
    }

    @Override
    public BooleanSupplier prefetch(byte[] operation) {
        var hasEnded = new AtomicBoolean();
        var trials = List.of(trialOf(operation, local.trials()));
        coldReads.prefetch(
                local.rowSource(),
                trials,
                priorityOf(operation),
                PrefetchTime.within(timeLimit),
                () -> hasEnded.set(true));
        return hasEnded::get;
    }

    /** The positions of the operations in a batch that were sent again while their rows are still being prefetched. */
    Set<Integer> stillPrefetching(Replica.Write write) {
        if (prefetches.isEmpty()) {
            return Set.of();
        }
        var positions = new HashSet<Integer>();
        var byConnection = new HashMap<Connection, Map<ByteBuffer, Requested>>();
        for (int i = 0; i < write.tags().size(); i++) {
            var connection = connectionOf(write, i);
            if (prefetches.containsKey(connection)) {
                var requested = byConnection
                        .computeIfAbsent(connection, this::requestedBy)
                        .get(ByteBuffer.wrap(write.operations().get(i)));
                if (requested != null && requested.isPrefetching()) {
                    positions.add(i);
                }
            }
        }
        return Collections.unmodifiableSet(positions);
    }

    private static Connection connectionOf(Replica.Write write, int position) {
        var stamp = write.stamp();
        int number = Deferral.connectionOf(write.tags().get(position));
        return new Connection(stamp == null ? ByteString.EMPTY : stamp.getClientId(), number);
    }

    private Map<ByteBuffer, Requested> requestedBy(Connection connection) {
        var byOperation = new HashMap<ByteBuffer, Requested>();
        prefetches
                .getOrDefault(connection, List.of())
                .forEach(each -> byOperation.put(ByteBuffer.wrap(each.operation), each));
        return byOperation;
    }

    /**
     * Prefetches the rows of a batch's deferred operations, and sends a {@link Replica.Notice} to the lane for each
     * connection whose prefetch has ended.
     *
     * @param outcomes the outcomes of the operations that were evaluated, which are a prefix of the batch
     * @param stillPrefetching what {@link #stillPrefetching} has returned for the evaluation
     */
    void prefetchDeferred(Replica.Write write, List<byte[]> outcomes, Set<Integer> stillPrefetching) {
        var byConnection = new LinkedHashMap<Connection, List<Integer>>();
        for (int i = 0; i < Math.min(outcomes.size(), write.tags().size()); i++) {
            if (Deferral.isDeferred(outcomes.get(i))) {
                byConnection
                        .computeIfAbsent(connectionOf(write, i), none -> new ArrayList<>())
                        .add(i);
            }
        }
        byConnection.forEach((connection, positions) -> prefetch(connection, write, positions, stillPrefetching));
    }

    /** Starts a prefetch for those of a connection's deferred operations that have none yet. */
    private void prefetch(
            Connection connection, Replica.Write write, List<Integer> positions, Set<Integer> stillPrefetching) {
        var known = requestedBy(connection);
        var factory = local.trials();
        var time = PrefetchTime.within(timeLimit);
        var all = new ArrayList<Requested>(positions.size());
        var added = new ArrayList<Requested>(positions.size());
        for (int position : positions) {
            byte[] operation = write.operations().get(position);
            var requested = known.isEmpty() ? null : known.get(ByteBuffer.wrap(operation));
            if (requested != null) {
                all.add(requested);
            } else if (!stillPrefetching.contains(position)) {
                added.add(new Requested(operation, trialOf(operation, factory), time));
            }
            // In the remaining case, the operation's prefetch completed during the evaluation, and notifies the lane
            // itself.
        }
        all.addAll(added);
        prefetches.compute(connection, (same, old) -> unlessFinished(all));
        if (!added.isEmpty()) {
            var lane = write.replyTo();
            coldReads.prefetch(local.rowSource(), List.copyOf(added), priorityOf(added.get(0).operation), time, () -> {
                added.forEach(Requested::onFinished);
                if (prefetches.computeIfPresent(connection, (same, current) -> unlessFinished(current)) == null) {
                    afterIndexerLag(() -> lane.tell(new Replica.Notice(local.id(), connection.number())));
                }
            });
        }
    }

    /**
     * Runs {@code notice} now, or after the search indexer has caught up if it lags. The reason for a deferral is not
     * recorded, so a write that was deferred only for its rows may wait here too, for up to a second.
     */
    private void afterIndexerLag(Runnable notice) {
        var indexer = local.indexer();
        if (indexer != null && indexer.isLagging()) {
            indexer.whenCaughtUp(notice);
        } else {
            notice.run();
        }
    }

    private static @Nullable List<Requested> unlessFinished(List<Requested> operations) {
        return operations.stream().allMatch(each -> each.isFinished) ? null : operations;
    }

    private Trial trialOf(byte[] operation, Trials factory) {
        return factory.ofWrite(operation, timeLimit.nanos(), coldReads.memory());
    }

    private static Priority priorityOf(byte[] operation) {
        return Operations.removesExpired(operation) ? Priority.BACKGROUND : Priority.REQUEST;
    }

    /**
     * Returns true if the rows of the write sessions may be read on this thread now: they are cached, or have just been
     * prefetched. Otherwise starts to prefetch them, and the replica's queue holds its writes until that prefetch has
     * ended.
     */
    boolean prepareSessions() {
        hasPrefetchedSessions = !hasPrefetchedSessions && !areSessionsCached();
        if (hasPrefetchedSessions) {
            local.isPrefetchingSessions = true;
            coldReads.executor(Priority.REQUEST).execute(this::prefetchSessions);
        }
        return !hasPrefetchedSessions;
    }

    private boolean areSessionsCached() {
        try {
            return withoutWaiting(this::readSessions);
        } catch (RowReader.NotCached cold) {
            return false;
        }
    }

    private void prefetchSessions() {
        try {
            readSessions();
        } catch (StoreException failure) {
            // The evaluator reads the sessions itself, and reports the failure.
            LOG.debug("The sessions of {} were not prefetched", local.id(), failure);
        } finally {
            local.isPrefetchingSessions = false;
            local.actor().tell(Replica.Signal.WAKE);
        }
    }

    private boolean readSessions() {
        return local.callStore(() -> {
            RowLayout.visitSessions(local.store().rows(), local.slots(), (key, row) -> {});
            // A new evaluator reads these too.
            StoredTimers.visit(
                    local.store().rows(),
                    local.slots(),
                    local.store().applyState().getMayHoldLeases(),
                    (key, row) -> {});
            return true;
        });
    }
}

package io.aitta.redis.search.service;

import com.google.protobuf.ByteString;
import io.aitta.partition.replica.IndexFollower;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.proto.record.v1.IndexesReport;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.indexer.CrashLoopGuard;
import io.aitta.redis.search.indexer.Demand;
import io.aitta.redis.search.indexer.Index;
import io.aitta.redis.search.indexer.Indexer;
import io.aitta.redis.search.indexer.Indexer.Next;
import io.aitta.redis.search.lucene.LuceneDocuments;
import io.aitta.redis.search.lucene.LuceneFiles;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the {@link Indexer} of one replica. Its steps never overlap. Whatever a step throws, the indexer is discarded,
 * and a new one continues from the checkpoint after a pause, as after a restart of the node. {@link CrashLoopGuard} handles
 * the failures that end the process. The other methods are thread-safe, and do not block.
 */
final class ReplicaIndexer implements IndexFollower {

    private static final Logger LOG = LoggerFactory.getLogger(ReplicaIndexer.class);

    /** Entries are collected for this long, unless a search waits. One step for each entry would cost more CPU time. */
    private static final Duration ENTRY_DELAY = Duration.ofMillis(20);

    private static final Duration TICK = Duration.ofSeconds(1);

    /** A failure that repeats, such as a full disk, costs a verification of the files each time. */
    private static final Duration MAX_PAUSE = Duration.ofSeconds(30);

    /** A query that keeps failing must not keep the indexer verifying files. */
    private static final Duration SUSPICION_INTERVAL = Duration.ofMinutes(1);

    private static final Duration REPORT_INTERVAL = Duration.ofMillis(100);

    private static final String SUSPENDED = "the node has exited " + CrashLoopGuard.MAX_EXITS
            + " times in a row while it was indexing this table. If the node ran out of memory, drop the index that is"
            + " too large (FT.DROPINDEX), which resumes indexing. Or remove the cause, such as a large key or a small"
            + " heap, and then stop and start the node";

    final LocalReplica replica;

    private final LuceneFiles files;
    private final ExitsFile exits;
    private final SearchResources node;
    private final QueryRunner queries;
    private final BooleanSupplier hasDiskSpace;
    private final SerialTask steps;
    private final BackPressure backPressure;
    private final Runnable onEntry;
    private final Queue<List<PendingSearch>> arrived = new ConcurrentLinkedQueue<>();
    private final Queue<ByteString> suspects = new ConcurrentLinkedQueue<>();
    private final CompletableFuture<Void> closed = new CompletableFuture<>();

    private volatile boolean isStopping;
    private volatile long neededAfter;
    private volatile long followed;
    private volatile long unreadySinceNanos;
    private volatile IndexesReport report = IndexesReport.getDefaultInstance();

    // Only the steps use the following fields.
    private final List<PendingSearch> waiting = new ArrayList<>();
    private @Nullable Indexer<LuceneDocuments> indexer;
    private @Nullable CrashLoopGuard crashLoopGuard;
    private Duration pause = Duration.ZERO;
    private long resumeNanos;
    private long suspicionNanos;
    private long reportNanos;

    ReplicaIndexer(
            LocalReplica replica,
            Path directory,
            SearchResources node,
            QueryRunner queries,
            BooleanSupplier hasDiskSpace) {
        this.replica = replica;
        files = new LuceneFiles(directory, node.indexingMemory());
        exits = new ExitsFile(directory);
        this.node = node;
        this.queries = queries;
        this.hasDiskSpace = hasDiskSpace;
        steps = new SerialTask(node.indexerThreads(), this::step);
        backPressure = new BackPressure(replica::nowNanos);
        onEntry = () -> steps.runWithin(ENTRY_DELAY);
        resumeNanos = replica.nowNanos();
        suspicionNanos = resumeNanos - SUSPICION_INTERVAL.toNanos();
        reportNanos = resumeNanos;
        unreadySinceNanos = resumeNanos;
    }

    void start() {
        replica.setIndexer(this);
        replica.progress().listeners().add(onEntry);
        steps.runWithin(Duration.ZERO);
    }

    /**
     * @param searches have passed the replica's check for a strong read. Those of one index get the same snapshot
     * @return false if this indexer is stopping, and has not accepted the searches
     */
    boolean submit(List<PendingSearch> searches) {
        arrived.add(searches);
        steps.runWithin(Duration.ZERO);
        return !(isStopping && arrived.remove(searches));
    }

    /** Commits the indexes, and frees their memory. */
    CompletableFuture<Void> stop() {
        isStopping = true;
        steps.runWithin(Duration.ZERO);
        return closed;
    }

    boolean isClosed() {
        return closed.isDone();
    }

    // ---- the steps ----------------------------------------------------------------------------------------------

    private void step() {
        boolean closes = isStopping;
        for (List<PendingSearch> searches; (searches = arrived.poll()) != null; ) {
            waiting.addAll(searches);
        }
        waiting.removeIf(PendingSearch::isDone);
        if (closes) {
            close();
        } else if (replica.nowNanos() - resumeNanos < 0) {
            waiting.forEach(search -> search.delayedBy("the indexer has failed: " + report.getError()));
            steps.runWithin(Duration.ofNanos(resumeNanos - replica.nowNanos()));
        } else {
            // The searches have arrived before the snapshot is taken, so it has every write that they must see.
            try (var view = new SharedSnapshot(replica, openSnapshot(), hasDiskSpace)) {
                stepUnlessSuspended(view);
            } catch (RuntimeException | VirtualMachineError | LinkageError | AssertionError failure) {
                // The JVM reports a failed read of a mapped file as an InternalError.
                onFailure(failure);
            }
        }
    }

    private ReplicaStore.Snapshot openSnapshot() {
        if (waiting.stream().anyMatch(PendingSearch::mayOpenCursor)) {
            try {
                return replica.store().lastingSnapshot();
            } catch (StoreException failure) {
                // Other searches work while the store cannot be written.
                waiting.stream()
                        .filter(PendingSearch::mayOpenCursor)
                        .forEach(search -> search.reject(
                                RejectionCause.STORE_UNREADABLE, "no cursor can be opened: " + failure.getMessage()));
                waiting.removeIf(PendingSearch::isDone);
            }
        }
        return replica.store().snapshot();
    }

    private void stepUnlessSuspended(SharedSnapshot view) {
        if (crashLoopGuard == null) {
            long lastIndex =
                    replica.status().map(status -> status.lastIndex().value()).orElse(view.index());
            crashLoopGuard = new CrashLoopGuard(exits.read(), lastIndex, replica.nowNanos());
        }
        var guard = crashLoopGuard;
        guard.observe(view.index(), view.applied().getIndexesRevision());
        if (guard.isSuspended()) {
            reportSuspension();
            return;
        }
        exits.write(guard.ifExiting(true));
        boolean isMerging = false;
        try {
            isMerging = step(view).isMerging();
            guard.afterStep(report.getReady(), isMerging, neededAfter, replica.nowNanos());
        } finally {
            exits.write(guard.ifExiting(isMerging));
        }
        if (guard.hasExits()) {
            steps.runWithin(TICK);
        }
    }

    private void reportSuspension() {
        if (!report.getSuspended()) {
            LOG.error("The search indexes of {} are suspended, because {}", replica.id(), SUSPENDED);
            publish(IndexesReport.newBuilder()
                    .setSuspended(true)
                    .setError(SUSPENDED)
                    .build());
        }
        waiting.forEach(search -> search.fail(new RedisException(
                "ERR the search indexes on node " + replica.node() + " are suspended, because " + SUSPENDED)));
        waiting.clear();
    }

    private Indexer<LuceneDocuments> step(SharedSnapshot view) {
        backPressure.beginStep();
        if (indexer == null) {
            indexer = new Indexer<>(
                    files, node.documentMemory(), node.pendingMemory(), node.definitionMemory(), replica::nowNanos);
        }
        var current = indexer;
        verifySuspect(current);
        var demands = new LinkedHashMap<ByteString, Searches>();
        for (var search : waiting) {
            demands.computeIfAbsent(search.indexName(), name -> new Searches(name, view, new ArrayList<>()))
                    .searches()
                    .add(search);
        }
        waiting.clear();
        var next = runStep(current, view, demands);
        followed = current.followed();
        neededAfter = current.checkpointIndex();
        backPressure.endStep(current.indexedKeys(), current.laggingKeys());
        publishReport(current, next != Next.NOW && demands.isEmpty());
        if (current.hasStarted() && current.indexes().isEmpty()) {
            // The node deletes the checkpoint, and a later FT.CREATE gets a new indexer.
            stop();
        } else if (next != Next.NEVER || !demands.isEmpty()) {
            steps.runWithin(next == Next.NOW ? Duration.ZERO : TICK);
        }
        return current;
    }

    private Next runStep(Indexer<LuceneDocuments> current, SharedSnapshot view, Map<ByteString, Searches> demands) {
        try {
            return current.step(view, demands.values());
        } finally {
            demands.values().forEach(unserved -> waiting.addAll(unserved.searches()));
        }
    }

    /** The waiting searches of one index. Those that are served leave the list. */
    private final class Searches implements Demand<LuceneDocuments> {
        private final ByteString name;
        private final SharedSnapshot view;
        private final List<PendingSearch> searches;

        Searches(ByteString name, SharedSnapshot view, List<PendingSearch> searches) {
            this.name = name;
            this.view = view;
            this.searches = searches;
        }

        List<PendingSearch> searches() {
            return searches;
        }

        @Override
        public ByteString name() {
            return name;
        }

        @Override
        public void onCurrent(Index<LuceneDocuments> index) {
            failDenied(index);
            searches.forEach(search -> queries.start(search, replica.id(), index, view, () -> suspect(name)));
            searches.clear();
        }

        @Override
        public void onBehind(Index<LuceneDocuments> index) {
            failDenied(index);
            boolean isBuilt = index.phase() == Index.Phase.BUILT;
            String reason = isBuilt
                    ? "the index lags behind the writes"
                    : String.format(
                            Locale.ROOT,
                            "the index is being built (%d %% done%s); FT.INFO shows the progress",
                            (int) (100 * index.progress()),
                            view.hasDiskSpace() ? "" : ", paused because the disk is nearly full");
            for (var search : searches) {
                search.delayedBy(reason);
                if (search.isInfo() && !(view.hasDiskSpace() && search.continueWaiting(isBuilt, replica.nowNanos()))) {
                    search.answer(IndexInfo.ofIncomplete(index).reply(search.query.isResp3()));
                }
            }
        }

        private void failDenied(Index<LuceneDocuments> index) {
            searches.removeIf(search -> search.failIfDenied(
                    index.definition().schema(), replica.id().table()));
        }

        @Override
        public void onUnknown() {
            searches.forEach(PendingSearch::failAsUnknown);
        }
    }

    private void suspect(ByteString name) {
        suspects.add(name);
        steps.runWithin(Duration.ZERO);
    }

    private void verifySuspect(Indexer<LuceneDocuments> current) {
        for (ByteString name; (name = suspects.poll()) != null; ) {
            if (replica.nowNanos() - suspicionNanos >= SUSPICION_INTERVAL.toNanos()) {
                suspicionNanos = replica.nowNanos();
                current.suspect(name);
            }
        }
    }

    /** The report visits every index, so a busy indexer does not write it in each step. */
    private void publishReport(Indexer<LuceneDocuments> current, boolean isIdle) {
        long now = replica.nowNanos();
        if (isIdle || now - reportNanos >= REPORT_INTERVAL.toNanos()) {
            reportNanos = now;
            publish(Reports.of(current));
        }
    }

    private void publish(IndexesReport next) {
        if (report.getReady()) {
            unreadySinceNanos = replica.nowNanos();
        }
        report = next;
    }

    private void onFailure(Throwable failure) {
        if (indexer != null) {
            indexer.discard();
            indexer = null;
        }
        backPressure.release();
        // The first failure in a long time may be only a snapshot that has replaced the rows, so it is retried at once.
        boolean isRepeated = replica.nowNanos() - resumeNanos < 2 * MAX_PAUSE.toNanos() && !pause.isZero();
        pause = isRepeated ? Duration.ofNanos(Math.min(2 * pause.toNanos(), MAX_PAUSE.toNanos())) : ENTRY_DELAY;
        resumeNanos = replica.nowNanos() + pause.toNanos();
        publish(report.toBuilder()
                .setError(withoutData(failure))
                .setSuspended(false)
                .setReady(false)
                .build());
        if (!isStopping) {
            LOG.warn(
                    "The search indexer of {} failed, and starts again in {} ms",
                    replica.id(),
                    pause.toMillis(),
                    failure);
        }
        steps.runWithin(pause);
    }

    /** Monitors see the report. The message of a library's exception may quote a document, unless it is about a file. */
    private static String withoutData(Throwable failure) {
        return failure instanceof IOException || failure instanceof UncheckedIOException
                ? failure.toString()
                : failure.getClass().getName();
    }

    private void close() {
        waiting.forEach(PendingSearch::reroute);
        waiting.clear();
        if (!closed.isDone()) {
            replica.progress().listeners().remove(onEntry);
            replica.setIndexer(null);
            backPressure.release();
            try {
                if (indexer != null) {
                    indexer.close();
                }
            } catch (RuntimeException failure) {
                LOG.warn("The search indexes of {} were not committed, and will catch up later", replica.id(), failure);
            } finally {
                exits.write(CrashLoopGuard.Exits.NONE);
                closed.complete(null);
            }
        }
    }

    // ---- for the replica ----------------------------------------------------------------------------------------

    @Override
    public long neededAfter() {
        return neededAfter;
    }

    @Override
    public IndexesReport report() {
        long position = followed;
        var last = report;
        return last.toBuilder()
                .setUnreadyMillis(last.getReady() ? 0 : 1 + (replica.nowNanos() - unreadySinceNanos) / 1_000_000)
                .setLagEntries(position == 0 ? 0 : Math.max(0, replica.appliedIndex() - position))
                .setLagging(isLagging())
                .build();
    }

    @Override
    public boolean isLagging() {
        return backPressure.isOn();
    }

    @Override
    public boolean isLagging(ByteString key) {
        return backPressure.applies(key);
    }

    @Override
    public void whenCaughtUp(Runnable action) {
        backPressure.whenOff(action);
    }
}

package io.aitta.redis.search.service;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.partition.replica.BulkReader;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.time.NodeClock;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.lucene.LuceneFiles;
import io.aitta.redis.search.schema.IndexCommands;
import io.aitta.storage.rocksdb.Store;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The search indexes of a node: gives each replica that has some an indexer, and accepts searches. Thread-safe. */
@SuppressWarnings("try") // close() waits for threads, and its caller handles the interrupt.
public final class SearchService implements BulkReader, AutoCloseable {

    /** How often {@link #sweep} should be called. */
    public static final Duration SWEEP = Duration.ofSeconds(1);

    private static final Logger LOG = LoggerFactory.getLogger(SearchService.class);

    /** Work that is not committed in this time is repeated after the restart. */
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(20);

    private final Path directory;
    private final LocalReplicas replicas;
    private final NodeClock clock;
    private final BooleanSupplier hasDiskSpace;
    private final Store store;
    private final LongConsumer borrowHeap;
    private final SearchResources resources;

    /** Changed under this object's monitor. An indexer stays here until it is closed, so that two never share files. */
    private final Map<PartitionId, ReplicaIndexer> indexers = new ConcurrentHashMap<>();

    /** The partitions that may have files. */
    private final Set<PartitionId> onDisk = ConcurrentHashMap.newKeySet();

    /** The partitions whose files are being deleted. They get no indexer meanwhile. Added under this object's monitor. */
    private final Map<PartitionId, CompletableFuture<Void>> deletions = new ConcurrentHashMap<>();

    /** Null until the first indexer starts. */
    @GuardedBy("this")
    private @Nullable QueryRunner queries;

    @GuardedBy("this")
    private boolean isClosed;

    /** @param borrowHeap is told how much of the row cache's heap the indexes need: their share, or 0 without indexes */
    public SearchService(
            Path directory,
            LocalReplicas replicas,
            NodeClock clock,
            BooleanSupplier hasDiskSpace,
            HeapBudget heap,
            Store store,
            LongConsumer borrowHeap) {
        this.directory = directory;
        this.replicas = replicas;
        this.clock = clock;
        this.hasDiskSpace = hasDiskSpace;
        this.store = store;
        this.borrowHeap = borrowHeap;
        resources = SearchResources.of(heap.limitBytes(HeapShare.SEARCH), store.workMemory());
        heap.measure(HeapShare.SEARCH, resources.heapBytes(), resources::usedBytes);
        for (String name : Optional.ofNullable(directory.toFile().list()).orElse(new String[0])) {
            try {
                if (!name.endsWith(ExitsFile.SUFFIX)) {
                    onDisk.add(PartitionId.parse(name.replace('#', '/')));
                }
            } catch (IllegalArgumentException foreign) {
                LOG.warn("{} is not a directory of search indexes, and is ignored", directory.resolve(name));
            }
        }
        replicas.onRemoved(
                partition -> Optional.ofNullable(indexers.get(partition)).ifPresent(ReplicaIndexer::stop));
    }

    private Path directoryOf(PartitionId partition) {
        return directory.resolve(partition.encoded().replace('/', '#'));
    }

    @Override
    public boolean tryStart(
            LocalReplica replica,
            Query query,
            ReadLevel level,
            long deadlineNanos,
            Consumer<Optional<BulkReply>> then) {
        // The read index: any snapshot that is taken from now on has all acknowledged writes.
        var applied = replica.reads()
                .permissions()
                .read(ReadLevel.STRONG, leased -> replica.store().applyState(), _ -> {})
                .orElse(null);
        if (applied == null) {
            return false;
        }
        var request = (Query.Search) query;
        var searches = SearchBatch.of(
                request,
                resources.queryBytes(request.maxReplyBytes()),
                replica.nowNanos(),
                deadlineNanos,
                replica.cost()::worked,
                then);
        if (applied.getIndexesRevision() == 0) {
            searches.forEach(PendingSearch::failAsUnknown);
        } else if (!SlotRanges.of(applied).equals(SlotRange.ALL)) {
            searches.forEach(search -> search.fail(new RedisException(IndexCommands.ONE_PARTITION)));
        } else if (searches.get(0).isCursor()) {
            queries().continueCursor(searches.get(0), replica.id());
        } else {
            submit(searches, replica);
        }
        return true;
    }

    private synchronized QueryRunner queries() {
        if (queries == null) {
            queries = new QueryRunner(resources, clock::nanos);
        }
        return queries;
    }

    private void submit(List<PendingSearch> searches, LocalReplica replica) {
        var indexer = indexerOf(replica);
        if (indexer == null) {
            // The search is sent to this replica again if its files were only being deleted.
            deletions
                    .getOrDefault(replica.id(), CompletableFuture.completedFuture(null))
                    .thenRun(() -> searches.forEach(PendingSearch::reroute));
        } else if (!indexer.submit(searches)) {
            indexer.stop().thenRun(() -> submit(searches, replica));
        }
    }

    /** Starts an indexer unless the partition has one, which may be stopping. Null if no indexer may start now. */
    private @Nullable ReplicaIndexer indexerOf(LocalReplica replica) {
        var running = indexers.get(replica.id());
        if (running != null && running.replica == replica && !running.isClosed()) {
            return running;
        }
        synchronized (this) {
            if (isClosed || replicas.get(replica.id()) != replica || deletions.containsKey(replica.id())) {
                return null;
            }
            running = indexers.get(replica.id());
            if (running == null || running.isClosed()) {
                running = new ReplicaIndexer(replica, directoryOf(replica.id()), resources, queries(), hasDiskSpace);
                onDisk.add(replica.id());
                indexers.put(replica.id(), running);
                running.start();
            } else if (running.replica != replica) {
                running.stop();
            }
            return running;
        }
    }

    /** Starts the indexers that are missing, and deletes the files of replicas that have left the node. May block. */
    public void sweep() {
        for (var replica : replicas.all()) {
            if (replica.store().applyState().getIndexesRevision() != 0
                    && replica.status().isPresent()) {
                indexerOf(replica);
            }
        }
        for (var indexer : indexers.values()) {
            if (replicas.get(indexer.replica.id()) != indexer.replica) {
                indexer.stop();
            }
        }
        for (var partition : tidyUp()) {
            try {
                // The checkpoint goes first, and without it nothing that a crash leaves behind is used.
                // The ExitsFile stays: a node that keeps exiting may never have flushed a new table to its store.
                new LuceneFiles(directoryOf(partition), resources.indexingMemory()).deleteAll();
                onDisk.remove(partition);
            } catch (UncheckedIOException failure) {
                LOG.warn("The search indexes of {} were not deleted", partition, failure);
            } finally {
                requireNonNull(deletions.remove(partition)).complete(null);
            }
        }
    }

    /** Frees unused memory, and returns the partitions whose files the caller must delete. */
    private synchronized List<PartitionId> tidyUp() {
        indexers.values().removeIf(ReplicaIndexer::isClosed);
        if (isClosed || onDisk.isEmpty() && queries == null) {
            return List.of();
        }
        borrowHeap.accept(indexers.isEmpty() ? 0 : resources.heapBytes());
        Optional.ofNullable(queries).ifPresent(QueryRunner::removeIdleCursors);
        var unused = onDisk.stream()
                .filter(partition -> !indexers.containsKey(partition) && isUnused(partition))
                .toList();
        unused.forEach(partition -> deletions.put(partition, new CompletableFuture<>()));
        return unused;
    }

    /** After a restart, the store may lack the indexes until the replica has applied its log again. */
    private boolean isUnused(PartitionId partition) {
        var replica = replicas.get(partition);
        return store.find(partition).isEmpty()
                || replica != null
                        && replica.status()
                                .filter(status -> replica.appliedIndex()
                                        >= status.lastIndex().value())
                                .isPresent()
                        && replica.store().applyState().getIndexesRevision() == 0;
    }

    /** Commits the indexes, and waits for running searches. Must be called before the store is closed. */
    @Override
    public void close() throws InterruptedException {
        synchronized (this) {
            isClosed = true;
        }
        CompletableFuture.allOf(
                        indexers.values().stream().map(ReplicaIndexer::stop).toArray(CompletableFuture[]::new))
                .completeOnTimeout(null, CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .join();
        resources.indexerThreads().shutdown();
        resources.queryThreads().shutdown();
        if (!resources.indexerThreads().awaitTermination(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                || !resources.queryThreads().awaitTermination(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
            LOG.warn("The search indexes in {} are still busy while the node stops", directory);
        }
        synchronized (this) {
            Optional.ofNullable(queries).ifPresent(QueryRunner::closeCursors);
        }
    }
}

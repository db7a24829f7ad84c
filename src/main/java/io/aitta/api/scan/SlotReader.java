package io.aitta.api.scan;

import static java.util.Objects.requireNonNull;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.api.keys.ReadFreshness;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.CountReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.v1.Position;
import io.aitta.storage.rocksdb.ReplicaStore.Estimate;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends the queries of one scan or count to whichever partitions own their slots. Each query names its slots, and a
 * replica serves exactly those or none. So a split causes neither a gap nor a duplicate, whether this node or the replica
 * learns of it first. Stages fail with an {@link ApiException}. Thread-safe.
 */
public final class SlotReader {
    /**
     * The maximum number of queries in flight for one request. Each query takes a snapshot, of which a node allows only
     * a limited number.
     */
    private static final int PARALLELISM = 4;

    /** Some slots, and the partition that is expected to own them. */
    record Share(int partition, SlotRange slots) {}

    /**
     * Sends the query for one share and processes its reply. The result is false if the query was misrouted: the
     * partition does not own all of the share's slots.
     */
    interface Attempt extends Function<Share, CompletionStage<Boolean>> {}

    private final PartitionAccess partitions;
    private final Routing routing;
    private final ReadFreshness freshness;
    private final LongConsumer onExecution;
    private final Map<Integer, Long> indexes = new ConcurrentSkipListMap<>();
    private volatile TableRoutes table;

    public SlotReader(PartitionAccess partitions, Routing routing, TableRoutes table, ReadFreshness freshness) {
        this(partitions, routing, table, freshness, nanos -> {});
    }

    /** @param onExecution gets the nanoseconds for which a replica has read each page, on any thread */
    public SlotReader(
            PartitionAccess partitions,
            Routing routing,
            TableRoutes table,
            ReadFreshness freshness,
            LongConsumer onExecution) {
        this.onExecution = onExecution;
        this.partitions = partitions;
        this.routing = routing;
        this.table = table;
        this.freshness = freshness;
    }

    /** The newest routes that the queries have used. */
    public TableRoutes table() {
        return table;
    }

    /** Returns the partition that owns the first of these slots, together with the part of the range that it owns. */
    Share firstShareOf(SlotRange slots) {
        var routes = table;
        int owner = routes.idOfSlot(slots.first()).partition();
        return new Share(owner, slots.intersection(routes.slotsOf(owner)).orElseThrow());
    }

    /** Handles a misrouted query: refreshes the table's routes, and then calls {@code retry}. */
    <T> CompletionStage<T> redirect(long deadlineNanos, Supplier<CompletionStage<T>> retry) {
        return routing.refresh(table, deadlineNanos).thenCompose(newer -> {
            synchronized (this) {
                table = newer.partitions() > table.partitions() ? newer : table;
            }
            return retry.get();
        });
    }

    /**
     * Runs {@code attempt} for each partition that owns some of these slots, several at a time. Misrouted attempts are
     * repeated with newer routes, so each slot is served exactly once.
     */
    CompletionStage<Void> forEach(SlotRange slots, long deadlineNanos, Attempt attempt) {
        var routes = table;
        var owned = routes.partitionsIn(slots).mapToObj(routes::slotsOf).toList();
        return CompletableFuture.allOf(Lists.partition(owned, (owned.size() - 1) / PARALLELISM + 1).stream()
                .map(lane -> new SlotRange(
                        lane.get(0).first(), lane.get(lane.size() - 1).last()))
                .map(lane -> walk(lane.intersection(slots).orElseThrow(), deadlineNanos, attempt))
                .map(CompletionStage::toCompletableFuture)
                .toArray(CompletableFuture[]::new));
    }

    private CompletionStage<Void> walk(SlotRange slots, long deadlineNanos, Attempt attempt) {
        var share = firstShareOf(slots);
        return attempt.apply(share).thenCompose(isServed -> {
            if (!isServed) {
                return redirect(deadlineNanos, () -> walk(slots, deadlineNanos, attempt));
            }
            return share.slots.equals(slots)
                    ? CompletableFuture.completedFuture(null)
                    : walk(new SlotRange(share.slots.last() + 1, slots.last()), deadlineNanos, attempt);
        });
    }

    /** Reads one page from a partition. The stage's result is null if the query was misrouted. */
    CompletionStage<ScanReply.@Nullable Page> scan(int partition, ScanQuery query, long deadlineNanos) {
        return partitions
                .scan(table.id(partition), query, freshness.in(table).of(partition), deadlineNanos)
                .thenApply(reply -> {
                    if (isServed(reply) && reply instanceof ScanReply.Page page) {
                        indexes.merge(partition, page.index(), Math::max);
                        onExecution.accept(page.executionNanos());
                        return page;
                    }
                    return null;
                });
    }

    /** Whether a partition has applied exactly the entries up to a log index. */
    CompletionStage<Boolean> isAt(int partition, long index, long deadlineNanos) {
        var query = new Query.Changes(Query.Changes.INDEX_ONLY, KeySpan.ALL, 1, false);
        return partitions
                .changes(table.id(partition), query, freshness.in(table).of(partition), deadlineNanos)
                .thenApply(reply ->
                        isServed(reply) && reply instanceof ChangesReply.RetainedRange kept && kept.index() == index);
    }

    /**
     * Whether no partition has applied an entry since it was counted. The counts of a single strong {@link #count} are then of one
     * state, as in {@link AtomicKeyScan}.
     */
    public CompletionStage<Boolean> isCountCurrent(long deadlineNanos) {
        return indexes.entrySet().stream()
                .map(counted -> isAt(counted.getKey(), counted.getValue(), deadlineNanos))
                .reduce(
                        CompletableFuture.completedFuture(true),
                        (all, next) -> all.thenCombine(next, Boolean::logicalAnd));
    }

    /** Adds up the estimates of all partitions. Their bytes leave out the elements of collections. */
    public CompletionStage<Estimate> count(KeySpan span, long deadlineNanos) {
        return count(Selection.of(span), deadlineNanos);
    }

    /** Adds up the estimates of the partitions that have the selected slots. */
    CompletionStage<Estimate> count(Selection keys, long deadlineNanos) {
        var total = new AtomicReference<>(Estimate.EMPTY);
        Attempt count = share -> partitions
                .count(
                        table.id(share.partition),
                        new Selection(keys.span(), share.slots, keys.mode()),
                        freshness.in(table).of(share.partition),
                        deadlineNanos)
                .thenApply(reply -> {
                    if (reply instanceof CountReply.Counted counted) {
                        indexes.merge(share.partition, counted.index(), Math::max);
                        total.accumulateAndGet(counted.estimate(), Estimate::plus);
                    }
                    return isServed(reply);
                });
        return forEach(keys.slots(), deadlineNanos, count).thenApply(done -> total.get());
    }

    /**
     * A random key of a bucket. Empty if the bucket has none, or if the chosen key and those that follow it have expired.
     */
    public CompletionStage<Optional<ByteString>> randomKey(int bucket, long deadlineNanos) {
        var selection = Selection.fromRandomKeyOf(bucket);
        var query = ScanQuery.of(selection, ScanQuery.Content.KEYS, 1, 1).withKeep(ScanQuery.Keep.NEVER);
        var found = new AtomicReference<ByteString>();
        Attempt seek = share -> scan(share.partition, query, deadlineNanos).thenApply(page -> {
            if (page != null) {
                release(share.partition, page.snapshot());
                page.rows().rows().forEach(row -> found.set(row.key()));
            }
            return page != null;
        });
        return walk(selection.slots(), deadlineNanos, seek).thenApply(done -> Optional.ofNullable(found.get()));
    }

    private static boolean isServed(BulkReply reply) {
        if (reply instanceof Rejection rejection && !Routing.isMisrouted(reply)) {
            throw ApiException.of(rejection);
        }
        return !Routing.isMisrouted(reply);
    }

    void release(int partition, String snapshot) {
        if (!snapshot.isEmpty() && partition < table.partitions()) {
            partitions.release(table.id(partition), snapshot);
        }
    }

    /** Returns the log index at which each partition was read since the last call, and forgets these indexes. */
    List<Position> takePositions() {
        return indexes.keySet().stream()
                .map(partition -> RoutingTable.position(table.id(partition), requireNonNull(indexes.remove(partition))))
                .toList();
    }
}

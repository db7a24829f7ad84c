package io.aitta.api.locks;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.TableRoutes;
import io.aitta.common.Names;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the {@link LeaseReaper} of a node that has a replica of {@code _meta}. After a load or a forced recovery, it also looks through
 * the table for leases that have no record, and has them {@linkplain KeyLeases#adopt adopted}. Thread-safe.
 */
public final class ReaperService {
    /** How often {@link #tick} must be called. */
    public static final Duration INTERVAL = Duration.ofSeconds(1);

    private static final Logger LOG = LoggerFactory.getLogger(ReaperService.class);

    /** For each step. It covers the election of a primary, and the end of a lease with the most keys. */
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    private static final int PAGE_ROWS = 1_000;
    private static final int PAGE_BYTES = 1 << 20;

    private static final Selection RECORDS = Selection.of(KeySpan.ofPrefix(LockKeys.LEASES));
    private static final Selection LEASES = new Selection(LeaseKeys.OLD, LeaseKeys.OLD.slots(), Selection.Mode.LEASES);

    /** Changes with each event that can separate a table's leases from their records. */
    private record History(String table, long tableEpoch, int recoveries, int recoveriesOfMeta) {}

    private final LeaseRecordService service;
    private final KeyLeases keyLeases;

    /** Only the pass in progress uses it. */
    private final LeaseReaper reaper = new LeaseReaper();

    private final AtomicBoolean isReaping = new AtomicBoolean();
    private final AtomicBoolean isAdopting = new AtomicBoolean();

    /** The tables whose leases all have records. */
    private final Set<History> adopted = ConcurrentHashMap.newKeySet();

    /** An index at which {@code _meta} had no lease records. While it stays there, a pass needs no scan. */
    private volatile long idleIndex = -1;

    public ReaperService(LeaseRecordService service) {
        this.service = service;
        keyLeases = service.keyLeases(ReaperService::newCall);
    }

    private static Call newCall() {
        return Call.ofOtherPort(System.nanoTime() + DEADLINE.toNanos());
    }

    /** Begins what is due. Does not block. */
    public void tick() {
        long index = service.partitions().localAppliedIndex(PartitionId.META);
        if (index < 0) {

            return;
        }
        if (index != idleIndex && isReaping.compareAndSet(false, true)) {
            reap(index);
        }
        if (isAdopting.compareAndSet(false, true)) {
            adoptAll().whenComplete((done, failure) -> isAdopting.set(false));
        }
    }

    /** The next pass does not wait for the writes of this one, so a table that is down delays no other table's leases. */
    private void reap(long index) {
        var leases = new Leases(step -> service.run(step, newCall()));
        scan(PartitionId.META, RECORDS, ReadLevel.EVENTUAL, null, new ArrayList<>())
                .thenApplyAsync(
                        rows -> {
                            int recoveries = service.recoveries();
                            idleIndex = rows.isEmpty() && recoveries == 0 ? index : -1;

                            return reaper.reap(rows, System.nanoTime(), recoveries, leases, keyLeases);
                        },
                        service.threads())
                .whenComplete((writes, failure) -> isReaping.set(false))
                .thenCompose(writes -> writes)
                .exceptionally(failure -> {
                    LOG.debug("Some expired leases were not removed, and are left to a later pass", failure);
                    return null;
                });
    }

    /** One table after the other. A table that fails is left to the next tick. */
    private CompletionStage<?> adoptAll() {
        int recoveriesOfMeta = service.recoveries();
        var current = new ArrayList<History>();
        CompletionStage<?> done = completedFuture(null);
        for (TableRoutes table : service.routing().now().tables()) {
            if (Names.isSystemTable(table.name())
                    || !table.beginsWithLoad() && table.recoveries() == 0 && recoveriesOfMeta == 0) {
                continue;
            }
            var history = new History(table.name(), table.tableEpoch(), table.recoveries(), recoveriesOfMeta);
            current.add(history);
            if (!adopted.contains(history)) {
                done = done.thenComposeAsync(previous -> adopt(table), service.threads())
                        .thenAccept(isComplete -> {
                            if (isComplete) {
                                adopted.add(history);
                            }
                        })
                        .exceptionally(failure -> {
                            LOG.debug("The leases of table '{}' are left to a later pass", table.name(), failure);
                            return null;
                        });
            }
        }
        adopted.retainAll(Set.copyOf(current));
        return done;
    }

    private CompletionStage<Boolean> adopt(TableRoutes table) {
        return scan(table.idOf(LEASES.slots()), LEASES, ReadLevel.STRONG, null, new ArrayList<>())
                .thenCompose(rows -> {
                    CompletionStage<Boolean> done = completedFuture(true);
                    for (List<ByteString> keys : Lists.partition(Lists.transform(rows, Row::key), PAGE_ROWS)) {
                        done = done.thenCompose(soFar ->
                                keyLeases.adopt(table.name(), keys).thenApply(isComplete -> soFar && isComplete));
                    }
                    return done;
                });
    }

    /** All lease records, as of now. */
    CompletionStage<List<Row>> records() {
        return scan(PartitionId.META, RECORDS, ReadLevel.STRONG, null, new ArrayList<>());
    }

    /** Adds the rest of a selection to {@code rows}. */
    private CompletionStage<List<Row>> scan(
            PartitionId partition, Selection keys, ReadLevel level, @Nullable ByteString after, List<Row> rows) {
        var query = ScanQuery.of(keys, ScanQuery.Content.VALUES, PAGE_ROWS, PAGE_BYTES)
                .withAfter(after)
                .withRelaxed(true);
        return service.partitions()
                .scan(partition, query, level, System.nanoTime() + DEADLINE.toNanos())
                .thenCompose(reply -> {
                    if (!(reply instanceof ScanReply.Page page)) {
                        throw ApiException.of((Rejection) reply);
                    }
                    service.partitions().release(partition, page.snapshot());
                    rows.addAll(page.rows().rows());
                    return page.rows().next() == null
                            ? completedFuture(rows)
                            : scan(partition, keys, level, page.rows().next(), rows);
                });
    }
}

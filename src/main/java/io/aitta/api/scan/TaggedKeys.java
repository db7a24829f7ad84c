package io.aitta.api.scan;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.RoutingTable;
import io.aitta.api.TextSanitizer;
import io.aitta.api.keys.MultiWrite;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.ScanQuery;
import io.aitta.partition.replica.PartitionAccess.ScanReply;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Position;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The keys in a range that share a hash tag. They are not contiguous in key order, so they are found by paging through
 * a snapshot of their partition. If the snapshot is lost, the request fails rather than continuing on another one.
 *
 * @param part must have a hash tag, and so only one partition
 */
record TaggedKeys(PartitionAccess partitions, PartitionId partition, ResolvedRange part, Call call) {
    static final int PAGE_ROWS = 512;
    /** The size limit for the keys and values in a page. It may be exceeded by one row. */
    static final int PAGE_BYTES = 256 << 10;

    /** A FAST delete is acknowledged before its outcome is known, so the key is assumed to have existed. */
    private static final Outcome ORDERED = Outcome.newBuilder()
            .setDelete(DeleteResponse.newBuilder().setExisted(true).setApplied(true))
            .build();

    /**
     * Visits all keys. Only one page is in memory.
     *
     * @param visitor receives every page, which can be empty. The next page follows when the returned stage completes.
     *     If the stage fails, so does the visit
     * @return the log index of the snapshot; fails with an {@link ApiException} if the partition cannot be read to its
     *     end
     */
    CompletionStage<Long> visit(ReadLevel level, boolean keysOnly, Function<List<Row>, CompletionStage<?>> visitor) {
        var snapshot = new AtomicReference<>("");
        return CompletableFuture.completedFuture(null)
                .thenCompose(begin -> visitAfter(null, snapshot, level, keysOnly, visitor))
                .whenComplete((index, failure) -> {
                    if (failure != null && !snapshot.get().isEmpty()) {
                        partitions.release(partition, snapshot.get());
                    }
                });
    }

    private CompletionStage<Long> visitAfter(
            ByteString after,
            AtomicReference<String> snapshot,
            ReadLevel level,
            boolean keysOnly,
            Function<List<Row>, CompletionStage<?>> visitor) {
        if (call.isExpired()) {
            throw ApiException.of(
                    ErrorReason.DEADLINE_EXCEEDED,
                    "the deadline passed before all keys with the hash tag were looked at");
        }
        var query = new ScanQuery(
                part.span(), part.tag(), after, PAGE_ROWS, PAGE_BYTES, keysOnly, snapshot.get(), false, false);
        return partitions.scan(partition, query, level, call.deadlineNanos()).thenCompose(response -> {
            if (response instanceof Rejection rejected) {
                throw toApiException(rejected);
            }
            var page = (ScanReply.Page) response;
            ByteString next = page.rows().next();
            snapshot.set(page.snapshot());
            return visitor.apply(page.rows().rows())
                    .thenCompose(done -> next == null
                            ? CompletableFuture.completedFuture(page.index())
                            : visitAfter(next, snapshot, level, keysOnly, visitor));
        });
    }

    /** Converts a rejection. The client did not ask for a scan, so SCAN_EXPIRED becomes a retryable error. */
    private ApiException toApiException(Rejection rejection) {
        return rejection.reason() == ErrorReason.SCAN_EXPIRED
                ? ApiException.of(
                        ErrorReason.NO_PRIMARY,
                        "the node that scanned " + partition
                                + " was lost, or has too many other scans; send the request again")
                : ApiException.of(rejection);
    }

    /**
     * Removes all keys, page by page. Each key is removed only if it still has the version that the scan has seen, so
     * later writes are kept. Some removals may fail while others succeed.
     *
     * <p>The writes have no session, because they are idempotent: a removal that arrives late finds another version, or
     * no key.
     *
     * @return the partition's log index; fails with an {@link ApiException}
     */
    CompletionStage<Position> remove(Supplier<MultiWrite> newWrites, Acknowledgement acknowledgement) {
        var removal = new Removal();
        return visit(ReadLevel.STRONG, true, rows -> {
                    var writes = newWrites.get();
                    for (Row row : rows) {
                        var unchanged = Condition.newBuilder()
                                .setVersion(row.value().version())
                                .build();
                        writes.add(row.key(), Operations.delete(row.key(), unchanged, false, null));
                    }
                    return writes.run(partitions, acknowledgement, call).thenAccept(removal::take);
                })
                .handle((snapshotIndex, failure) -> {
                    if (failure != null) {
                        throw removal.ended(ApiException.of(failure));
                    }
                    return RoutingTable.position(partition, Math.max(removal.index, snapshotIndex));
                });
    }

    /** The progress of a removal. Used by one thread at a time. */
    private final class Removal {
        /** The number of removed keys. With FAST, the number of removals that the primary has put into its log. */
        private long removed;
        /** The log index of the last step that removed keys; 0 if none did. */
        private long index;

        void take(MultiWrite.Done done) {
            ApiException worst = null;
            for (WriteReply response : done.responses()) {
                try {
                    DeleteResponse outcome =
                            PartitionRequest.outcome(response, ORDERED, call).getDelete();
                    if (outcome.getExisted() && outcome.getApplied()) {
                        removed++;
                    }
                } catch (ApiException failed) {
                    if (worst == null || failed.isOutcomeUnknown()) {
                        worst = failed;
                    }
                }
            }
            done.positions().forEach(position -> index = Math.max(index, position.getIndex()));
            if (worst != null) {
                throw worst;
            }
        }

        /** Returns the error to report. If some keys were already removed, the outcome is reported as unknown. */
        ApiException ended(ApiException error) {
            if (removed == 0 && !error.isOutcomeUnknown()) {
                return error;
            }
            return ApiException.outcomeUnknown(
                    String.format(
                            Locale.ROOT,
                            "the removal of the keys with the hash tag '%s' ended after %,d of them were removed: %s: %s;"
                                    + " send the same request again to remove the rest",
                            TextSanitizer.escaped(part.tag()),
                            removed,
                            error.reason(),
                            error.message()),
                    call.isExpired());
        }
    }
}

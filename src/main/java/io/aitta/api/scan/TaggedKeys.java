package io.aitta.api.scan;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.RoutingTable;
import io.aitta.api.TextSanitizer;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.kv.rows.TaggedSpan;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Response;
import io.aitta.partition.replica.requests.Write;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.Condition;
import io.aitta.proto.v1.DeleteResponse;
import io.aitta.proto.v1.Position;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;

/**
 * The keys in a range that share a hash tag. They are not contiguous in key order, so they are found by paging through
 * a snapshot of their bucket.
 *
 * @param part the range. It must have a hash tag, and therefore covers only one slot
 */
record TaggedKeys(SlotReader reader, ResolvedRange part, Call call) {
    /**
     * The outcome assumed for a FAST delete, which is acknowledged before its real outcome is known: the key existed
     * and was removed.
     */
    private static final Outcome ASSUMED_DELETED = Outcome.newBuilder()
            .setDelete(DeleteResponse.newBuilder().setExisted(true).setApplied(true))
            .build();

    ByteString shortestKey() {
        return TaggedSpan.keyOf(requireNonNull(part.tag()));
    }

    /**
     * Completes when the partition has applied all acknowledged transactions across partitions that have written such keys, so
     * that its revision covers their versions. A strong scan waits for their locks.
     */
    CompletionStage<?> awaitTransactions() {
        return RangeWalk.of(reader, part, Mode.BY_BUCKET, call).begin();
    }

    /**
     * Removes all keys, page by page. Each key is removed only if it still has the version that the scan has seen, so
     * later writes are kept. Some removals may fail while others succeed.
     *
     * <p>The writes need no write session, because they are idempotent: a removal that arrives late finds another
     * version, or no key.
     *
     * @param newestVersion keys with a higher version stay
     * @return the log indexes that were read or written; fails with an {@link ApiException}
     */
    CompletionStage<List<Position>> remove(
            PartitionAccess partitions, Acknowledgement acknowledgement, long newestVersion) {
        var removal = new Removal();
        return RangeWalk.of(reader, part, Mode.BY_BUCKET, call)
                .visit(page -> {
                    var writes = new ArrayList<Write>();
                    for (Row row : page.rows()) {
                        if (row.value().version() > newestVersion) {
                            continue;
                        }
                        var unchanged = Condition.newBuilder()
                                .setVersion(row.value().version())
                                .build();
                        writes.add(
                                reader.table().write(row.key(), Operations.delete(row.key(), unchanged, false, null)));
                    }
                    return partitions
                            .writeAll(call.inOrder(writes), acknowledgement, call.deadlineNanos())
                            .thenAccept(removal::onResponses);
                })
                .handle((done, failure) -> {
                    if (failure != null) {
                        throw removal.ended(ApiException.of(failure));
                    }
                    reader.takePositions().forEach(read -> removal.positions.putIfAbsent(read.getPartition(), read));
                    return List.copyOf(removal.positions.values());
                });
    }

    /** The progress of a removal. Used by one thread at a time. */
    private final class Removal {
        /** The number of removed keys. With FAST, the number of removals that the primary has put into its log. */
        private long removed;
        /**
         * The log position of the last write, by partition. There can be several partitions, because a split may move
         * the tag's slot during the removal.
         */
        private final Map<Integer, Position> positions = new TreeMap<>();

        void onResponses(List<Response> done) {
            ApiException worst = null;
            for (Response response : done) {
                try {
                    DeleteResponse outcome = PartitionRequest.outcome(response.reply(), ASSUMED_DELETED, call)
                            .getDelete();
                    if (outcome.getExisted() && outcome.getApplied()) {
                        removed++;
                    }
                } catch (ApiException failed) {
                    if (worst == null || failed.isOutcomeUnknown()) {
                        worst = failed;
                    }
                }
            }
            RoutingTable.positions(done).forEach(position -> positions.put(position.getPartition(), position));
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
                            TextSanitizer.escaped(requireNonNull(part.tag())),
                            removed,
                            error.reason(),
                            error.message()),
                    call.isExpired());
        }
    }
}

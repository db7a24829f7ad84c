package io.aitta.api.locks;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.ReadAttempts;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;

/** Access to the lease records in {@code _meta}, which the service {@code Kv} does not write. Stages fail with {@link ApiException}. */
record MetaTable(PartitionAccess partitions) {
    private static final int PAGE_ROWS = 1_000;
    private static final int PAGE_BYTES = 1 << 20;

    /** A transaction that only reads takes no log entry, because waiters poll the records. */
    CompletionStage<TransactionResponse> run(TransactionRequest request, Call call) {
        var operation =
                Operation.newBuilder().setTransaction(request.toBuilder().clearTable());
        return (Operations.onlyReads(operation) ? read(operation, call) : write(operation, call))
                .thenApply(Outcome::getTransaction);
    }

    private CompletionStage<Outcome> read(Operation.Builder operation, Call call) {
        return partitions
                .get(
                        PartitionId.META,
                        List.of(ReadAttempts.of(operation, true)),
                        ReadLevel.STRONG,
                        call.deadlineNanos())
                .thenCompose(reply -> {
                    Outcome outcome = PartitionRequest.Attempt.outcomeOf(reply);
                    return outcome == null ? write(operation, call) : CompletableFuture.completedFuture(outcome);
                });
    }

    private CompletionStage<Outcome> write(Operation.Builder operation, Call call) {
        return partitions
                .write(
                        PartitionId.META,
                        Operations.encode(operation, null),
                        Acknowledgement.QUORUM,
                        call.deadlineNanos())
                .thenApply(reply -> PartitionRequest.outcome(reply, Outcome.getDefaultInstance(), call));
    }

    /** The index that this node's replica has applied; -1 if it has none. */
    long localIndex() {
        return partitions.localAppliedIndex(PartitionId.META);
    }

    /** All lease records, from the nearest replica. */
    CompletionStage<List<Row>> leases(long deadlineNanos) {
        return leasesAfter(null, new ArrayList<>(), deadlineNanos);
    }

    private CompletionStage<List<Row>> leasesAfter(@Nullable ByteString after, List<Row> rows, long deadlineNanos) {
        var selection = Selection.of(KeySpan.ofPrefix(LockKeys.LEASES));
        var query = new ScanQuery(selection, null, after, PAGE_ROWS, PAGE_BYTES, false, "", true, false);
        return partitions
                .scan(PartitionId.META, query, ReadLevel.EVENTUAL, deadlineNanos)
                .thenCompose(reply -> {
                    if (!(reply instanceof ScanReply.Page page)) {
                        throw ApiException.of((Rejection) reply);
                    }
                    partitions.release(PartitionId.META, page.snapshot());
                    rows.addAll(page.rows().rows());
                    return page.rows().next() == null
                            ? CompletableFuture.completedFuture(rows)
                            : leasesAfter(page.rows().next(), rows, deadlineNanos);
                });
    }
}

package io.aitta.api.locks;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.keys.PartitionRequest;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.ReadAttempts;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import io.aitta.topology.LockPauses;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Access to the lease records in {@code _meta}, which the service {@code Kv} does not write. Stages fail with {@link ApiException}. */
record MetaTable(PartitionAccess partitions) {
    private static final ByteString CLOSED = ByteString.copyFromUtf8(LockPauses.OLD_RECORDS_CLOSED);

    /**
     * Like {@link #run}, but a write fails once the upgrade is finalized, even if this node does not know that yet. The primaries measure the
     * time from then on, and would know nothing of such a renewal.
     */
    CompletionStage<TransactionResponse> runUnlessClosed(TransactionRequest request, Call call) {
        if (Operations.onlyReads(Operation.newBuilder().setTransaction(request))) {
            return run(request, call);
        }
        var guarded =
                request.toBuilder().addCompares(LockKeys.hasVersion(CLOSED, 0)).addElseOperations(LockKeys.get(CLOSED));
        return run(guarded.build(), call).thenApply(response -> {
            if (response.getSucceeded()) {
                return response;
            } else if (response.getResultsList().getLast().getExisted()) {
                throw ApiException.of(ErrorReason.OVERLOADED, "the upgrade was finalized just now; try again");
            }
            return response.toBuilder()
                    .removeResults(response.getResultsCount() - 1)
                    .build();
        });
    }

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
}

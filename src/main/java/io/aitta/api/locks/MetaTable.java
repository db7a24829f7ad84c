package io.aitta.api.locks;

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
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Access to the lease records in {@code _meta}, which the service {@code Kv} does not write. Stages fail with {@link ApiException}. */
record MetaTable(PartitionAccess partitions) {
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

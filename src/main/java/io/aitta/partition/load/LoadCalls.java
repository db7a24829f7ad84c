package io.aitta.partition.load;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.RunReply;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.LoadState;
import io.aitta.proto.record.v1.OpenGeneration;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RejectionCause;
import io.aitta.proto.record.v1.RunRequest;
import io.aitta.proto.record.v1.RunResponse;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.Sealed;
import io.aitta.proto.v1.LoadProgress;
import io.aitta.topology.PartitionInfo;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** The requests of one step of a load to partitions. The stages fail with {@link LoadFailure}. */
record LoadCalls(PartitionAccess partitions, long deadlineNanos) {

    /** Sends an operation to a partition of the new generation. It bypasses the lanes, whose write sessions would add rows. */
    CompletionStage<LoadProgress> send(PartitionId partition, Operation.Builder operation) {
        return partitions
                .send(partition, Operations.encode(operation, null), deadlineNanos)
                .thenApply(reply -> outcomeOf(reply).getLoad());
    }

    /** Opens a partition of the new generation. Each request makes progress, and the deadline bounds their number. */
    CompletionStage<Void> open(PartitionId partition, OpenGeneration open) {
        return partitions
                .send(partition, Operations.encode(Operation.newBuilder().setOpen(open), null), deadlineNanos)
                .thenCompose(reply -> outcomeOf(reply).getOpenAgain() ? open(partition, open) : completedFuture(null));
    }

    /** Seals all slots of the old generation, however it is split meanwhile. Returns the highest revision and times of its partitions, and all their holders. */
    CompletionStage<Sealed> seal(List<PartitionInfo> old, Seal.Builder seal) {
        byte[] operation = Operations.encode(Operation.newBuilder().setSeal(seal), null);
        var writes = old.stream()
                .map(partition -> Write.toAllKeys(partition.id(), partition.slots(), operation))
                .toList();
        return partitions
                .writeAll(writes, Acknowledgement.QUORUM, deadlineNanos)
                .thenApply(responses -> {
                    var highest = Sealed.newBuilder();
                    for (var response : responses) {
                        var sealed = outcomeOf(response.reply()).getSealed();
                        if (sealed.hasHolders()) {
                            highest.mergeHolders(sealed.getHolders());
                        }
                        highest.setRevision(Math.max(highest.getRevision(), sealed.getRevision()))
                                .setSessionFloorMillis(
                                        Math.max(highest.getSessionFloorMillis(), sealed.getSessionFloorMillis()))
                                .setTimeMillis(Math.max(highest.getTimeMillis(), sealed.getTimeMillis()));
                    }
                    return highest.build();
                });
    }

    private static Outcome outcomeOf(WriteReply reply) {
        if (reply instanceof Rejection rejection) {
            throw new LoadFailure(rejection);
        } else if (reply instanceof WriteReply.Unknown unknown) {
            throw new LoadFailure(new Rejection(RejectionCause.RESPONSE_LOST, unknown.message()));
        }
        var outcome = ((WriteReply.Done) reply).decode();
        if (outcome.hasRejected()) {
            throw new LoadFailure(
                    outcome.getRejected().getReason(), outcome.getRejected().getMessage());
        }
        Invariant.check(
                outcome.hasLoad() || outcome.hasSealed() || outcome.hasOpenAgain(),
                "a step of a load has the outcome %s",
                outcome.getKindCase());
        return outcome;
    }

    /** See {@link PartitionAccess#readRun}. */
    CompletionStage<RunResponse> read(PartitionId partition, RunRequest.Builder request, Optional<NodeId> node) {
        return partitions
                .readRun(partition, request.build(), node, deadlineNanos)
                .thenApply(reply -> {
                    if (reply instanceof Rejection rejection) {
                        throw new LoadFailure(rejection);
                    }
                    return ((RunReply.Read) reply).response();
                });
    }

    /** How far a partition is loaded, by a strong read. */
    CompletionStage<LoadState> stateOf(PartitionId partition) {
        return read(partition, RunRequest.newBuilder(), Optional.empty()).thenApply(RunResponse::getLoad);
    }

    /** Runs a step for one partition after the other, because a node limits the number of its open scans. */
    static CompletionStage<?> forEach(
            List<PartitionInfo> partitions, Function<PartitionInfo, CompletionStage<?>> step) {
        CompletionStage<?> done = completedFuture(null);
        for (var partition : partitions) {
            done = done.thenCompose(previous -> step.apply(partition));
        }
        return done;
    }
}

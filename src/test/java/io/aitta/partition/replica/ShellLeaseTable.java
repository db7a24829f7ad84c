package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.aitta.api.ApiException;
import io.aitta.api.leases.LeaseSteps;
import io.aitta.api.leases.LeaseTable;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.KeySlots;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.LeaseAnswer;
import io.aitta.proto.record.v1.LeaseQuery;
import io.aitta.proto.record.v1.MutexOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.topology.PartitionInfo;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * One node's way to the leases and locks of a table in a {@link ShellWorld}. If the node's process ends, the stages never complete. The bugs
 * that falsify a request are planted here.
 */
record ShellLeaseTable(ShellWorld world, ShellProcess process, String name) implements LeaseTable {
    private static final long TIMEOUT = 1_000 * MILLI;

    LeaseSteps steps() {
        return new LeaseSteps(this);
    }

    /** The partition that the node takes for the owner of a slot; empty if it knows no such table. */
    Optional<PartitionId> ownerOf(int slot) {
        return world.node(process.id).topology().partitionsOf(name).stream()
                .filter(partition -> partition.slots().contains(slot))
                .map(PartitionInfo::id)
                .findFirst();
    }

    @Override
    public CompletionStage<Outcome> write(Operation.Builder operation) {
        if (operation.getMutex().getStep() == MutexOperation.Step.WITHDRAW) {
            if (world.planted == ShellBug.CANCELLED_CALL_KEEPS_LOCK) {
                return completedFuture(Outcome.getDefaultInstance());
            } else if (world.planted == ShellBug.CANCELLED_CALL_RELEASES_LATER_GRANT) {
                operation.getMutexBuilder().setStep(MutexOperation.Step.RELEASE);
            }
        }
        var deletion = operation.getLease().getDelete();
        if (world.planted == ShellBug.KEY_OUTLIVES_ITS_LEASE && deletion.getKeysCount() > 0) {
            operation
                    .getLeaseBuilder()
                    .getDeleteBuilder()
                    .clearKeys()
                    .addAllKeys(deletion.getKeysList().subList(1, deletion.getKeysCount()));
        }
        SlotRange slots = KeySlots.of(Operations.keysOf(operation.build(), DataCommands.TABLE));
        byte[] encoded = Operations.encode(operation.setTable(Commands.TABLE), null);
        var response = new CompletableFuture<Outcome>();
        ownerOf(slots.first())
                .ifPresentOrElse(
                        owner -> process.write(
                                Write.toKeys(owner, slots, encoded),
                                TIMEOUT,
                                reply -> process.virtual.execute(() -> complete(response, reply))),
                        () -> response.completeExceptionally(unavailable()));
        return response;
    }

    private static void complete(CompletableFuture<Outcome> response, WriteReply reply) {
        if (!(reply instanceof WriteReply.Done done)) {
            response.completeExceptionally(unavailable());
        } else if (done.decode().hasRejected()) {
            response.completeExceptionally(
                    ApiException.rejectedByReplica(done.decode().getRejected()));
        } else {
            response.complete(done.decode());
        }
    }

    private static ApiException unavailable() {
        return ApiException.of(ErrorReason.NO_PRIMARY, "simulated");
    }

    @Override
    public CompletionStage<LeaseAnswer> read(LeaseQuery query) {
        PartitionId owner = ownerOf(query.getSlot()).orElse(null);
        if (owner == null) {
            return CompletableFuture.failedFuture(unavailable());
        }
        var gets = List.of(GetOperation.newBuilder().setLeases(query).build());
        var level = world.planted == ShellBug.DEPOSED_PRIMARY_RENEWS ? ReadLevel.LEASE : ReadLevel.STRONG;
        return process.router
                .getFirst(owner, gets, level, process.deadline(TIMEOUT))
                .thenApplyAsync(
                        reply -> {
                            if (reply instanceof GetReply.Found found) {
                                return found.outcomes().getFirst().getLeases();
                            }
                            throw unavailable();
                        },
                        process.virtual);
    }
}

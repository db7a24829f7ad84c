package io.aitta.orchestrator;

import com.google.protobuf.ByteString;
import io.aitta.common.Feature;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.BeginSplits;
import io.aitta.topology.reconciler.Reconciler.Actions;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Keeps a table with a search index from splitting. A split cannot be canceled once the topology has it, and the
 * topology does not know the indexes. So a table's first split begins only after its partition has logged FT._SEAL,
 * which fails if there is an index, and makes every later FT.CREATE fail. If the next topology epoch does not have the
 * split after all, the seal ends by itself. Thread-safe.
 */
record SplitSeals(PartitionAccess partitions) {

    /** How long a decision waits for the seals, and how soon the next decision tries again. */
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Returns the actions without the first splits of the tables that could not be sealed. Never fails. */
    CompletionStage<Actions> apply(Actions actions, Topology topology) {
        var seals = new HashMap<PartitionId, CompletableFuture<Boolean>>();
        for (var command : actions.writes()) {
            if (command instanceof BeginSplits begin) {
                begin.splits().stream()
                        .map(TopologyCommand.PlannedSplit::partition)
                        .filter(partition ->
                                topology.partitionsOf(partition.table()).size() == 1)
                        .forEach(partition -> seals.put(partition, seal(partition, topology)));
            }
        }
        return CompletableFuture.allOf(seals.values().toArray(CompletableFuture[]::new))
                .thenApply(all -> {
                    seals.values().removeIf(CompletableFuture::join);
                    return seals.isEmpty() ? actions : without(seals.keySet(), actions);
                });
    }

    private CompletableFuture<Boolean> seal(PartitionId partition, Topology topology) {
        var command = RedisCommand.newBuilder().addArguments(ByteString.copyFromUtf8("ft._seal"));
        if (Feature.SPLIT_SEAL_EPOCHS.isEnabledAt(topology.clusterVersion())) {
            command.addArguments(ByteString.copyFromUtf8(
                    Long.toString(topology.epoch().next().value())));
        }
        var request = RedisRequest.newBuilder()
                .setTable(TableSettings.newBuilder().setClusterVersion(topology.clusterVersion()))
                .addCommands(command);
        byte[] operation = Operations.encode(Operation.newBuilder().setRedis(request), null);
        return partitions
                .write(partition, operation, Acknowledgement.QUORUM, System.nanoTime() + TIMEOUT_NANOS)
                .thenApply(reply -> reply instanceof WriteReply.Done done
                        && hasNoIndex(done.decode().getRedis()))
                .toCompletableFuture();
    }

    private static boolean hasNoIndex(RedisReply reply) {
        return reply.getKind() == RedisReply.Kind.INTEGER && reply.getInteger() == 0;
    }

    private static Actions without(Set<PartitionId> unsealed, Actions actions) {
        var writes = new ArrayList<TopologyCommand>();
        for (var command : actions.writes()) {
            if (command instanceof BeginSplits begin) {
                var allowed = begin.splits().stream()
                        .filter(split -> !unsealed.contains(split.partition()))
                        .toList();
                if (!allowed.isEmpty()) {
                    writes.add(new BeginSplits(begin.expected(), allowed, begin.balance()));
                }
            } else {
                writes.add(command);
            }
        }
        return new Actions(
                writes,
                actions.commands(),
                actions.watch(),
                actions.planned(),
                actions.shortages(),
                Math.min(actions.wakeAtNanos(), System.nanoTime() + TIMEOUT_NANOS));
    }
}

package io.aitta.redis.search.service;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.orchestrator.SplitVeto;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.RedisReply;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/**
 * Keeps a table with a search index from splitting. A table's first split begins only after its partition has logged FT._SEAL,
 * which fails if there is an index, and makes every later FT.CREATE fail.
 */
public record IndexSplitVeto(PartitionAccess partitions) implements SplitVeto {

    @Override
    public CompletionStage<Boolean> seal(PartitionId partition, Topology topology, long deadlineNanos) {
        var command = RedisCommand.newBuilder()
                .addArguments(ByteString.copyFromUtf8("ft._seal"))
                .addArguments(ByteString.copyFromUtf8(
                        Long.toString(topology.epoch().next().value())));
        var request = RedisRequest.newBuilder()
                .setTable(TableSettings.newBuilder().setClusterVersion(topology.clusterVersion()))
                .addCommands(command);
        byte[] operation = Operations.encode(Operation.newBuilder().setRedis(request), null);
        return partitions
                .write(partition, operation, Acknowledgement.QUORUM, deadlineNanos)
                .thenApply(reply -> reply instanceof WriteReply.Done done
                        && hasNoIndex(done.decode().getRedis()));
    }

    private static boolean hasNoIndex(RedisReply reply) {
        return reply.getKind() == RedisReply.Kind.INTEGER && reply.getInteger() == 0;
    }

    @Override
    public CompletionStage<Optional<String>> objection(PartitionId partition, Topology topology, long deadlineNanos) {
        var list = GetOperation.newBuilder()
                .setRedis(RedisRequest.newBuilder()
                        .setTable(TableSettings.newBuilder().setClusterVersion(topology.clusterVersion()))
                        .addCommands(RedisCommand.newBuilder().addArguments(ByteString.copyFromUtf8("ft._list"))))
                .build();
        return partitions
                .get(partition, List.of(list), ReadLevel.STRONG, deadlineNanos)
                .thenApply(reply -> reply instanceof GetReply.Found found
                                && found.outcomes().get(0).getRedis().getElementsCount() > 0
                        ? Optional.of("table '" + partition.table() + "' has search indexes, which need one partition;"
                                + " FT._LIST names them, and FT.DROPINDEX drops one")
                        : Optional.empty());
    }
}

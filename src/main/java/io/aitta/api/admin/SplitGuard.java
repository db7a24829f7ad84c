package io.aitta.api.admin;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PartitionAccess.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.record.v1.RedisRequest;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Rejects the request to split a table that has a search index. This only gives the operator an error at once. If the
 * partition cannot be read, or an index is created meanwhile, the orchestrator holds the split back by itself.
 */
final class SplitGuard {

    private SplitGuard() {}

    static CompletionStage<Void> requireNoIndex(
            PartitionAccess access, Topology topology, SplitTableRequest request, Call call) {
        var partitions = topology.partitionsOf(request.getName());
        if (partitions.size() != 1 || request.getCancel() || request.getPartitions() < 2) {
            return CompletableFuture.completedFuture(null);
        }
        var list = GetOperation.newBuilder()
                .setRedis(RedisRequest.newBuilder()
                        .setTable(TableSettings.newBuilder().setClusterVersion(topology.clusterVersion()))
                        .addCommands(RedisCommand.newBuilder().addArguments(ByteString.copyFromUtf8("ft._list"))))
                .build();
        long deadlineNanos = call.deadlineNanos() - call.remainingNanos() / 2;
        return access.get(partitions.get(0).id(), List.of(list), ReadLevel.STRONG, deadlineNanos)
                .thenAccept(reply -> {
                    if (reply instanceof GetReply.Found found
                            && found.outcomes().get(0).getRedis().getElementsCount() > 0) {
                        throw ApiException.of(
                                ErrorReason.BAD_PARTITIONS,
                                "table '" + request.getName() + "' has search indexes, which need one partition;"
                                        + " FT._LIST names them, and FT.DROPINDEX drops one");
                    }
                });
    }
}

package io.aitta.partition.routing;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.v1.ErrorReason;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Finds a replica for a read at a snapshot of a table. Any replica that has pinned the snapshot may serve the read, but one that has
 * restarted or was added since has not. So the replicas are asked in turn, beginning with this node's own. Thread-safe.
 */
final class SnapshotReads {
    /** More than a node has unfinished closes. */
    private static final int REMEMBERED_CLOSES = 1_000;

    @FunctionalInterface
    interface Sender {
        CompletionStage<BulkReply> send(PartitionId partition, Query query, NodeId node, long deadlineNanos);
    }

    private record Snapshot(PartitionId firstOfTable, ByteString name) {}

    private final ReplicaChooser chooser;
    private final Sender sender;
    private final Cache<Snapshot, Boolean> closed = CacheBuilder.newBuilder()
            .concurrencyLevel(1)
            .maximumSize(REMEMBERED_CLOSES)
            .build();

    SnapshotReads(ReplicaChooser chooser, Sender sender) {
        this.chooser = chooser;
        this.sender = sender;
    }

    /** See {@link io.aitta.partition.replica.requests.PartitionAccess#closing}. */
    void closing(PartitionId anyOfTable, ByteString name) {
        closed.put(new Snapshot(anyOfTable.sibling(0), name), true);
    }

    /**
     * @param current the partition that has the keys now
     * @param slots those that the query reads
     */
    CompletionStage<BulkReply> read(
            PartitionId current, Query query, SlotRange slots, ReadLevel.Pinned level, long deadlineNanos) {
        if (closed.getIfPresent(new Snapshot(current.sibling(0), level.name())) != null) {
            return CompletableFuture.completedFuture(
                    new Rejection(ErrorReason.SNAPSHOT_EXPIRED, "the snapshot is gone: it was closed; take a new one"));
        } else if (!level.slots().contains(slots)) {
            return CompletableFuture.completedFuture(
                    new Rejection(
                            ErrorReason.BAD_SNAPSHOT,
                            "the snapshot has only the keys of one hash tag, and the request reads others; take one of the whole table"));
        }
        var partition = current.sibling(level.partition());
        var pinned = new Query.AtSnapshot(level.name(), level.index(), level.timeMillis(), query);
        var own = Stream.of(chooser.self()).filter(self -> chooser.replicas().get(partition) != null);
        var holders = Stream.concat(own, chooser.placements().nodesFor(partition, node -> true))
                .distinct()
                .toList();
        var nodes = holders.stream()
                .filter(node -> chooser.isWorking(node, partition))
                .toList();
        if (nodes.isEmpty()) {
            return CompletableFuture.completedFuture(chooser.noRoute(partition));
        }
        // A node that has just restarted has no pin, and has not heard from the others yet. So a minority cannot tell
        // that the snapshot is gone.
        boolean isMajority = 2 * nodes.size() > holders.size();
        return ask(nodes, node -> sender.send(partition, pinned, node, deadlineNanos))
                .thenApply(reply -> lacksPin(reply) && !isMajority ? unreachable(partition) : reply);
    }

    private static Rejection unreachable(PartitionId partition) {
        return new Rejection(
                ErrorReason.NO_QUORUM,
                "no replica of " + partition + " that may have the snapshot can be reached; try again");
    }

    private static CompletionStage<BulkReply> ask(
            List<NodeId> nodes, Function<NodeId, CompletionStage<BulkReply>> read) {
        return read.apply(nodes.getFirst()).thenCompose(reply -> {
            if (nodes.size() == 1
                    || !(reply instanceof Rejection rejection)
                    || rejection.reason() == ErrorReason.WRONG_PARTITION) {
                return CompletableFuture.completedFuture(reply);
            }
            // The snapshot is gone only if no replica may serve a later attempt.
            return ask(nodes.subList(1, nodes.size()), read).thenApply(later -> lacksPin(later) ? reply : later);
        });
    }

    private static boolean lacksPin(BulkReply reply) {
        return reply instanceof Rejection rejection
                && (rejection.reason() == ErrorReason.SNAPSHOT_EXPIRED
                        || rejection.reason() == ErrorReason.TOO_MANY_SNAPSHOTS);
    }
}

package io.aitta.api.keys;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.api.Call;
import io.aitta.api.Routing;
import io.aitta.api.RoutingTable;
import io.aitta.api.RoutingTable.TableRoutes;
import io.aitta.api.SlotRule;
import io.aitta.api.WriteLanes;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.round.Round;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.v1.Position;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * The writes of a multi-key request, each with its own outcome. Every partition gets all of its writes together, in
 * request order. So if a key occurs twice, the later write wins, even if an outcome is unknown.
 */
public final class MultiWrite {
    private record Response(PartitionId partition, WriteReply reply) {}

    private final Routing routing;
    private final TableRoutes table;
    private final List<Function<Sender, CompletableFuture<List<Response>>>> writes = new ArrayList<>();

    public MultiWrite(Routing routing, TableRoutes table) {
        this.routing = routing;
        this.table = table;
    }

    /** @param operation the next operation, in request order */
    public void add(ByteString key, byte[] operation) {
        writes.add(sender -> sender.toKey(table, key, operation));
    }

    /**
     * Adds an operation on a whole partition. If that was split, it becomes a write for each part.
     *
     * @param operation gets the slots that its partition is expected to own
     */
    public void addForPartition(int partition, Function<SlotRange, byte[]> operation) {
        writes.add(sender -> sender.toPartition(table, partition, operation));
    }

    /**
     * The result of the whole request.
     *
     * @param responses one for each write, in order
     * @param partitions the partition of each response
     * @param positions the log indexes of the partitions that applied or ordered a write
     */
    public record Done(List<WriteReply> responses, List<PartitionId> partitions, List<Position> positions) {}

    /** Sends the writes. Call this once, after the last {@link #add}. */
    public CompletionStage<Done> run(PartitionAccess partitions, Acknowledgement acknowledgement, Call call) {
        var sender = new Sender(routing, partitions, acknowledgement, call.deadlineNanos());
        var sent = new ArrayList<CompletableFuture<List<Response>>>(writes.size());
        Round.run(() -> writes.forEach(write -> sent.add(write.apply(sender))));
        return all(sent).thenApply(MultiWrite::done);
    }

    private static CompletableFuture<List<Response>> all(List<CompletableFuture<List<Response>>> sent) {
        return CompletableFuture.allOf(sent.toArray(CompletableFuture[]::new)).thenApply(done -> {
            var responses = new ArrayList<Response>(sent.size());
            sent.forEach(write -> responses.addAll(write.join()));
            return responses;
        });
    }

    private static Done done(List<Response> responses) {
        var indexes = new TreeMap<PartitionId, Long>();
        responses.forEach(response -> indexes.merge(response.partition, index(response.reply), Math::max));
        return new Done(
                Lists.transform(responses, Response::reply),
                Lists.transform(responses, Response::partition),
                indexes.entrySet().stream()
                        .filter(index -> index.getValue() != 0)
                        .map(index -> RoutingTable.position(index.getKey(), index.getValue()))
                        .toList());
    }

    /** The log index of a write; 0 if it was rejected or its outcome is unknown. */
    static long index(WriteReply response) {
        if (response instanceof WriteReply.Done done) {
            return done.index();
        }
        return response instanceof WriteReply.Ordered ordered ? ordered.index() : 0;
    }

    private record Sender(
            Routing routing, PartitionAccess partitions, Acknowledgement acknowledgement, long deadlineNanos) {
        CompletableFuture<List<Response>> toKey(TableRoutes table, ByteString key, byte[] operation) {
            var response = new CompletableFuture<List<Response>>();
            WriteLanes.Observer observer =
                    (partition, reply) -> response.complete(List.of(new Response(partition, reply)));
            routing.send(
                    table,
                    new WriteLanes.Write(
                            partitions, SlotRule.slotOf(key), operation, acknowledgement, deadlineNanos, observer));
            return response;
        }

        CompletableFuture<List<Response>> toPartition(
                TableRoutes table, int partition, Function<SlotRange, byte[]> operation) {
            var slots = table.slotsOf(partition);
            var sent = partitions.write(table.id(partition), operation.apply(slots), acknowledgement, deadlineNanos);
            return sent.toCompletableFuture().thenCompose(reply -> {
                var own = CompletableFuture.completedFuture(List.of(new Response(table.id(partition), reply)));
                if (!Routing.isMisrouted(reply)) {
                    return own;
                }
                return routing.refresh(table, deadlineNanos)
                        .handle((newer, failure) -> failure != null
                                ? own
                                : all(newer.partitionsIn(slots)
                                        .mapToObj(part -> toPartition(newer, part, operation))
                                        .toList()))
                        .thenCompose(Function.identity());
            });
        }
    }
}

package io.aitta.api.keys;

import io.aitta.api.Call;
import io.aitta.api.RoutingTable;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.PartitionAccess;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.proto.v1.Position;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The writes of a multi-key request, each with its own outcome. Every partition gets all of its writes together, in
 * request order. So if a key occurs twice, the later write wins, even if an outcome is unknown.
 */
public final class MultiWrite {
    private final Map<PartitionId, Share> shares = new TreeMap<>();
    private int writes;

    /** @param operation the next operation, in request order */
    public void add(PartitionId partition, byte[] operation) {
        shares.computeIfAbsent(partition, unused -> new Share()).add(writes++, operation);
    }

    /**
     * The result of the whole request.
     *
     * @param responses one for each write, in order
     * @param positions the log indexes of the partitions that applied or ordered a write
     */
    public record Done(List<WriteReply> responses, List<Position> positions) {}

    /** Sends the writes. Call this once, after the last {@link #add}. */
    public CompletionStage<Done> run(PartitionAccess partitions, Acknowledgement acknowledgement, Call call) {
        var all = new CompletableFuture<Done>();
        var responses = new WriteReply[writes];
        if (writes == 0) {
            all.complete(new Done(List.of(), List.of()));
        }
        var missing = new AtomicInteger(writes);
        shares.forEach((partition, share) -> partitions.writeAll(
                partition, share.operations, acknowledgement, call.deadlineNanos(), (position, response) -> {
                    responses[share.positions.get(position)] = response;
                    // Each write stores its response before it counts down, so the last one sees all responses.
                    if (missing.decrementAndGet() == 0) {
                        all.complete(new Done(Arrays.asList(responses), positions(responses)));
                    }
                }));
        return all;
    }

    private List<Position> positions(WriteReply[] responses) {
        List<Position> positions = new ArrayList<>(shares.size());
        shares.forEach((partition, share) -> {
            long index = share.positions.stream()
                    .mapToLong(position -> index(responses[position]))
                    .max()
                    .orElse(0);
            if (index != 0) {
                positions.add(RoutingTable.position(partition, index));
            }
        });
        return positions;
    }

    /** The log index of a write; 0 if it was rejected or its outcome is unknown. */
    static long index(WriteReply response) {
        if (response instanceof WriteReply.Done done) {
            return done.index();
        }
        return response instanceof WriteReply.Ordered ordered ? ordered.index() : 0;
    }

    /** The writes of one partition, with their positions in the request. */
    private static final class Share {
        final List<Integer> positions = new ArrayList<>();
        final List<byte[]> operations = new ArrayList<>();

        void add(int position, byte[] operation) {
            positions.add(position);
            operations.add(operation);
        }
    }
}

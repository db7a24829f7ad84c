package io.aitta.partition.routing;

import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import io.aitta.kv.DividedRead;
import io.aitta.kv.WatermarkReader;
import io.aitta.kv.space.WorkMemory;
import io.aitta.partition.replica.requests.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.SpanningReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Watermark;
import io.aitta.proto.v1.ErrorReason;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs this node's {@link WatermarkReader}s, and remembers the newest watermark of each partition. Their requests are ordinary
 * strong reads. So the calling thread serves those of this node's primaries, and the others share messages with the reads of
 * other clients, which leave for each node together at the end of the round. Thread-safe, and never blocks.
 */
final class SpanningReads {
    private static final Logger LOG = LoggerFactory.getLogger(SpanningReads.class);

    /**
     * This many watermarks take 3 MB. At the limit all are dropped, including those of deleted tables. The next read of
     * each partition then needs one more pass.
     */
    private static final int MAX_WATERMARKS = 16_384;

    private static final Comparator<Watermark> AGE =
            Comparator.comparingLong(Watermark::getTerm).thenComparingLong(Watermark::getRevision);

    private record Response(PartitionId partition, GetReply reply) {}

    private final PartitionAccess partitions;
    private final WorkMemory memory;
    private final Map<PartitionId, Watermark> watermarks = new ConcurrentHashMap<>();

    SpanningReads(PartitionAccess partitions, WorkMemory memory) {
        this.partitions = partitions;
        this.memory = memory;
    }

    /** See {@link PartitionAccess#readAcross}. */
    CompletionStage<SpanningReply> read(PartitionId table, List<DividedRead> reads, long deadlineNanos) {
        var call = new Call(table, reads, deadlineNanos);
        Round.run(call::start);
        return call.result;
    }

    private void remember(PartitionId partition, Watermark watermark) {
        if (watermarks.size() > MAX_WATERMARKS) {
            watermarks.clear();
        }
        watermarks.merge(partition, watermark, (known, next) -> AGE.compare(next, known) < 0 ? known : next);
    }

    private final class Call {
        final CompletableFuture<SpanningReply> result = new CompletableFuture<>();

        private final PartitionId table;
        private final long deadlineNanos;
        private final WorkMemory.Claim claim = memory.claim();
        private final WatermarkReader reader;
        private final Map<Integer, Long> indexes = new HashMap<>();
        private final Queue<Response> responses = new ConcurrentLinkedQueue<>();

        /**
         * The thread that raises this count from 0 handles all responses. So one thread at a time uses the reader, and the stack
         * does not grow with responses that arrive at once.
         */
        private final AtomicInteger unhandled = new AtomicInteger();

        Call(PartitionId table, List<DividedRead> reads, long deadlineNanos) {
            this.table = table;
            this.deadlineNanos = deadlineNanos;
            reader = new WatermarkReader(reads, partition -> watermarks.get(table.sibling(partition)), claim);
        }

        void start() {
            reader.begin().forEach(this::send);
        }

        private void send(WatermarkReader.Request request) {
            if (!result.isDone()) {
                var partition = table.sibling(request.partition());
                var get = GetOperation.newBuilder().setSince(request.message()).build();
                partitions
                        .get(partition, List.of(get), ReadLevel.STRONG, deadlineNanos)
                        .thenAccept(reply -> receive(new Response(partition, reply)));
            }
        }

        private void receive(Response response) {
            responses.add(response);
            if (unhandled.getAndIncrement() > 0) {
                return;
            }
            do {
                try {
                    handle(responses.remove());
                } catch (RuntimeException bug) {
                    LOG.error("A read across the partitions of table {} has failed", table.table(), bug);
                    complete(new Rejection(ErrorReason.INTERNAL, "the read failed: " + bug));
                }
            } while (unhandled.decrementAndGet() > 0);
        }

        private void handle(Response response) {
            if (result.isDone()) {
                return;
            }
            int partition = response.partition.partition();
            if (response.reply instanceof GetReply.Found found) {
                var checked = found.outcomes().get(0).getSince();
                remember(response.partition, checked.getWatermark());
                indexes.merge(partition, found.index(), Math::max);
                reader.onResponse(partition, checked).forEach(this::send);
            } else {
                reader.onFailure(partition).forEach(this::send);
            }

            if (reader.isDone()) {
                var outcomes = reader.finish(partitions.nowMillis());
                // On OVERLOADED, fall back to an ordinary read instead of reporting the rejection. A primary on this
                // node may need the memory that this read holds, so the same read would fail again.
                complete(
                        outcomes.isEmpty()
                                        && response.reply instanceof Rejection rejection
                                        && rejection.reason() != ErrorReason.OVERLOADED
                                ? rejection
                                : new SpanningReply.Served(outcomes, indexes));
            }
        }

        private void complete(SpanningReply reply) {
            claim.close();
            result.complete(reply);
        }
    }
}

package io.aitta.multijvm;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.NewTables;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * Writes to every partition of a table several times a second, through one node after the other, and measures the longest time in
 * which some partition acknowledged no write. The values are larger than an Ethernet frame.
 */
final class WriteGaps implements AutoCloseable {
    private static final long INTERVAL_MILLIS = 150;
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final ByteString VALUE = ByteString.copyFrom(new byte[4_000]);

    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    private final List<SetRequest> requests;
    private volatile List<ClusterNode> via;
    private int round;

    // Guarded by this.
    private final long[] acknowledgedAt;
    /** For each partition, when its newest acknowledged write was sent. */
    private final long[] sentAt;

    private long longestNanos;

    /** Returns when every partition has acknowledged a write. */
    WriteGaps(Cluster cluster, String table, List<ClusterNode> via) {
        int partitions = cluster.partitionsOf(table);
        this.via = via;
        requests = IntStream.range(0, partitions)
                .mapToObj(partition -> SetRequest.newBuilder()
                        .setTable(table)
                        .setKey(keyOf(partition, partitions))
                        .setValue(VALUE)
                        .build())
                .toList();
        acknowledgedAt =
                IntStream.range(0, partitions).mapToLong(i -> System.nanoTime()).toArray();
        sentAt = acknowledgedAt.clone();
        timer.scheduleWithFixedDelay(this::writeToAll, 0, INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
        try {
            longest();
        } catch (AssertionError e) {
            close();
            throw e;
        }
    }

    private static ByteString keyOf(int partition, int partitions) {
        return IntStream.iterate(0, i -> i + 1)
                .mapToObj(i -> Load.bytes("probe-" + i))
                .filter(key -> NewTables.partitionOf(key.toByteArray(), partitions) == partition)
                .findFirst()
                .orElseThrow();
    }

    void via(List<ClusterNode> nodes) {
        via = nodes;
    }

    /** Waits until every partition has acknowledged a write that was sent after this call; the longest gap since the last call. */
    Duration longest() {
        long called = System.nanoTime();
        Await.until("all partitions accept writes", TIMEOUT, () -> allSentAfter(called));
        synchronized (this) {
            var longest = Duration.ofNanos(longestNanos);
            longestNanos = 0;
            return longest;
        }
    }

    private synchronized boolean allSentAfter(long nanos) {
        return IntStream.range(0, sentAt.length).allMatch(partition -> sentAt[partition] - nanos > 0);
    }

    private void writeToAll() {
        var nodes = via;
        var kv = KvGrpc.newStub(nodes.get(round++ % nodes.size()).channel()).withDeadlineAfter(5, TimeUnit.SECONDS);
        long sent = System.nanoTime();
        IntStream.range(0, requests.size())
                .forEach(partition -> kv.set(requests.get(partition), new StreamObserver<>() {
                    @Override
                    public void onNext(SetResponse response) {
                        acknowledged(partition, sent);
                    }

                    @Override
                    public void onError(Throwable failure) {
                        // A failed write is part of a gap.
                    }

                    @Override
                    public void onCompleted() {}
                }));
    }

    private synchronized void acknowledged(int partition, long sent) {
        long now = System.nanoTime();
        longestNanos = Math.max(longestNanos, now - acknowledgedAt[partition]);
        acknowledgedAt[partition] = now;
        sentAt[partition] = Math.max(sentAt[partition], sent);
    }

    @Override
    public void close() {
        timer.shutdownNow();
    }
}

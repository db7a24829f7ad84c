package io.aitta.api.watch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.LiveHeap;
import io.aitta.api.Eventually;
import io.aitta.api.OpenServer;
import io.aitta.common.PartitionId;
import io.aitta.platform.config.LimitSettings;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.StreamObserver;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the cost of thousands of idle watches over a few connections. */
@Timeout(300)
@Tag("slow")
class IdleWatchersTest {
    private static final int CONNECTIONS = 4;
    private static final int STREAMS = 3_000;
    /** The maximum memory for one idle watch, including its client, which runs in the same process. */
    private static final long MAX_BYTES = 80 << 10;

    private final AtomicInteger standing = new AtomicInteger();
    private final AtomicInteger events = new AtomicInteger();
    private final AtomicReference<Throwable> failure = new AtomicReference<>();

    @Test
    void idleWatchesTakeLittleMemoryAndNoThreads() throws Exception {
        var limits = new LimitSettings(1024, 524_288, 100, 1 << 20, 4096, 128 << 20, STREAMS, 2, 6);
        try (var open = new OpenServer(OpenServer.GRPC, limits)) {
            List<ManagedChannel> channels = new ArrayList<>();
            for (int i = 0; i < CONNECTIONS; i++) {
                channels.add(onConnectionThreads(open));
            }
            watch(channels, 200);
            int threadsBefore = ManagementFactory.getThreadMXBean().getThreadCount();
            long bytesBefore = LiveHeap.bytes();
            watch(channels, STREAMS - 200);
            long bytes = (LiveHeap.bytes() - bytesBefore) / (STREAMS - 200);
            System.out.println("a quiet watch of 16 partitions takes " + bytes + " bytes, its client included");
            assertThat(bytes).isLessThan(MAX_BYTES);
            assertThat(ManagementFactory.getThreadMXBean().getThreadCount()).isLessThan(threadsBefore + 10);
            open.changes.set(new PartitionId("default", 1, 5), "k", ByteString.copyFromUtf8("v"));
            Eventually.holds(() -> assertThat(events.get()).isEqualTo(STREAMS));
            channels.forEach(ManagedChannel::shutdownNow);
            Eventually.holds(() -> assertThat(open.changes.waiting()).isZero());
        }
    }

    /**
     * Opens a channel without a thread pool. The client's default pool would grow when many responses come at once, and
     * hide how many threads the server uses.
     */
    private static ManagedChannel onConnectionThreads(OpenServer open) {
        return NettyChannelBuilder.forAddress(open.server.address())
                .usePlaintext()
                .directExecutor()
                .build();
    }

    private void watch(List<ManagedChannel> channels, int more) {
        int expected = standing.get() + more;
        for (int i = 0; i < more; i++) {
            KvGrpc.newStub(channels.get(i % channels.size()))
                    .watch(WatchRequest.newBuilder().setTable("default").build(), new Watcher());
        }
        Eventually.holds(() -> {
            assertThat(failure).hasValue(null);
            assertThat(standing.get()).isEqualTo(expected);
        });
    }

    private final class Watcher implements StreamObserver<WatchResponse> {
        @Override
        public void onNext(WatchResponse response) {
            (response.getEventsCount() == 0 ? standing : events).incrementAndGet();
        }

        @Override
        public void onError(Throwable thrown) {
            failure.compareAndSet(null, thrown);
        }

        @Override
        public void onCompleted() {}
    }
}

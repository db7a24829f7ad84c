package io.aitta.client.transport;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.AittaException;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class LargeResponseTest extends SingleNodeFixture {
    /** Otherwise a stream would be taken for silent, and be reopened for ever, if its link is too slow for one response. */
    @Test
    void aStreamShowsLifeWhileALargeResponseArrives() {
        var table = aitta.client().table("default").withDeadline(Duration.ofMinutes(1));
        table.set(ByteString.copyFromUtf8("large"), ByteString.copyFrom(new byte[4 << 20]))
                .await();
        var signsOfLife = new CompletableFuture<Integer>();
        var observer = new Transport.StreamObserver<WatchResponse>() {
            private final AtomicInteger parts = new AtomicInteger();

            @Override
            public void receiving() {
                parts.incrementAndGet();
            }

            @Override
            public void next(WatchResponse response) {
                if (response.getEventsCount() > 0) {
                    signsOfLife.complete(parts.get());
                }
            }

            @Override
            public void ended(AittaException why) {
                signsOfLife.completeExceptionally(why);
            }
        };
        var listing = WatchRequest.newBuilder().setTable("default").setList(true);
        var timer = Executors.newSingleThreadScheduledExecutor();
        try (var transport = new Transport(Credentials.NONE, true, List.of(), Runnable::run, timer)) {
            transport
                    .open(aitta.endpoint(), KvGrpc.getWatchMethod(), listing.build(), observer)
                    .request(Integer.MAX_VALUE);
            assertThat(signsOfLife.join()).isGreaterThan(10);
        } finally {
            timer.shutdownNow();
        }
    }
}

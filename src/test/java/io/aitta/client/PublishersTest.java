package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.WatchResponse;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(60)
class PublishersTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default");

    @AfterEach
    void close() {
        client.close();
    }

    private void setKeys(int count) {
        table.multiSet(IntStream.range(0, count).boxed().collect(Collectors.toMap(i -> "k" + i, i -> "v")))
                .await();
    }

    private ChangeFeed watch() {
        var feed = table.watch(WatchTarget.table());
        feed.standing().toCompletableFuture().join();
        return feed;
    }

    @Test
    void aScanFetchesPagesOnlyOnDemandAndCompletes() throws Exception {
        setKeys(9);
        var scan = table.scan(KeyRange.all(), ScanOptions.DEFAULT.pageSize(2));
        var slow = Collector.of(scan).request(2);
        slow.items.take();
        slow.items.take();
        var fast = Collector.of(scan).request(Long.MAX_VALUE).request(Long.MAX_VALUE);
        fast.end.get();

        assertThat(fast.items).hasSize(9);
        assertThat(slow.items).isEmpty();
        assertThat(proxy.requests(ScanRequest.class).stream()
                        .map(ScanRequest::getCursor)
                        .distinct())
                .hasSize(5);
        slow.request(7).end.get();
        assertThat(slow.items).hasSize(7);
    }

    @Test
    void aFailureAndAnInvalidDemandReachTheSubscriber() {
        var missing = client.table("missing").scan(KeyRange.all(), ScanOptions.DEFAULT);
        assertThatThrownBy(Collector.of(missing).request(1).end::get).hasCauseInstanceOf(AittaException.Rejected.class);
        assertThatThrownBy(Collector.of(missing).request(0).end::get)
                .hasCauseInstanceOf(IllegalArgumentException.class);
        assertThatThrownBy(Collector.of(client.table("missing").watch(WatchTarget.table())).end::get)
                .hasCauseInstanceOf(AittaException.Rejected.class);
    }

    @Test
    void theTokenOfAFeedDoesNotRunAheadOfItsSubscriber() throws Exception {
        var feed = watch();
        var subscriber = Collector.of(feed).request(1);
        table.set("a", "1").await();
        assertThat(subscriber.items.take().key().toStringUtf8()).isEqualTo("a");
        table.set("b", "2").await();
        Await.until(
                "b is sent",
                () -> proxy.responses(WatchResponse.class).stream()
                                .mapToInt(WatchResponse::getEventsCount)
                                .sum()
                        == 2);

        subscriber.cancel();

        Await.until("the watch is closed", () -> proxy.streams().contains(false));
        assertThat(subscriber.items).isEmpty();
        try (var resumed = table.watch(WatchTarget.table(), feed.token())) {
            assertThat(resumed.take().key().toStringUtf8()).isEqualTo("b");
        }
    }

    @Test
    void aFeedHasOneSubscriberAndCompletesWhenItIsClosed() throws Exception {
        var feed = watch();
        var first = Collector.of(feed).request(5);
        table.set("a", "1").await();
        first.items.take();
        assertThatThrownBy(Collector.of(feed).end::get).hasCauseInstanceOf(IllegalStateException.class);
        table.set("b", "2").await();
        first.items.take();

        feed.close();

        first.end.get();
    }

    @Test
    void progressResponsesAdvanceTheTokenAndDoNotUseUpTheWindow() {
        var feed = watch();
        var sent = new AtomicInteger();
        proxy.edit(
                WatchResponse.class,
                response -> WatchResponse.newBuilder()
                        .setToken(ByteString.copyFromUtf8("progress " + sent.incrementAndGet()))
                        .build());
        for (int i = 1; i <= 8; i++) {
            var before = feed.token();
            table.set("k", "v").await();
            Await.until("the token advances", () -> !feed.token().equals(before));
        }
        assertThat(feed.poll(Duration.ZERO)).isEmpty();
    }
}

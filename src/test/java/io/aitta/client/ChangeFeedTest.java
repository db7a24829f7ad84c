package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.WatchResponse;
import io.grpc.Status;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowingConsumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests change feeds, also while connections to the cluster break. */
@Timeout(120)
class ChangeFeedTest extends SingleNodeFixture {
    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint(), 3);

    private final AittaClient client = proxy.connect();
    private final AittaTable table = client.table("default");

    @AfterEach
    void close() {
        client.close();
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private static <T> T get(java.util.concurrent.CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(60, TimeUnit.SECONDS);
    }

    private ChangeFeed watch(WatchTarget target) throws Exception {
        var feed = table.watch(target);
        get(feed.standing());
        return feed;
    }

    private void set(String key, String value) {
        aitta.client().table("default").set(key, value).await();
    }

    /** Writes numbers from {@code first} on to the keys key-0, key-1 and so on, as one log entry. */
    private void setNumbers(int first, int count) {
        var entries = IntStream.range(0, count)
                .mapToObj(i -> Map.entry(bytes("key-" + i), bytes(Integer.toString(first + i))))
                .toList();
        assertThat(aitta.client().table("default").multiSet(entries).await())
                .allMatch(WriteOutcome.Written.class::isInstance);
    }

    @Test
    void writesAfterTheWatchHasStartedAreDelivered() throws Exception {
        try (var feed = watch(WatchTarget.table())) {
            table.set(bytes("a"), bytes("1")).await();
            table.set(bytes("b"), bytes("2")).await();
            assertThat(feed.take().key()).isEqualTo(bytes("a"));
            var second = feed.poll(Duration.ofSeconds(60)).orElseThrow();
            assertThat(second.kind()).isEqualTo(Change.Kind.SET);
            assertThat(second.value()).isEqualTo(bytes("2"));
            assertThat(feed.poll(Duration.ofMillis(10))).isEmpty();
        }
    }

    @Test
    void aWatchOfAKeyDeliversTheChangesOfThatKey() throws Exception {
        try (var feed = watch(WatchTarget.key(bytes("b")))) {
            set("a", "1");
            set("b", "2");
            assertThat(get(feed.next())).extracting(Change::key).containsExactly(bytes("b"));
        }
    }

    @Test
    void despiteBrokenConnectionsEveryChangeIsDeliveredInOrderPerKey() throws Exception {
        int writes = 600;
        var feed = watch(WatchTarget.table());
        var seen = new ArrayList<Change>();
        var distinct = new HashSet<Long>();
        for (int i = 0; i < writes; i += 10) {
            setNumbers(i, 10);
            if (i % 100 == 50) {
                proxy.cutStreams();
            }
            if (i == 300) {
                proxy.kill(1);
            }
            // Reading a part makes the feed resume from ever newer tokens.
            feed.poll(Duration.ofMillis(10)).ifPresent(seen::add);
        }
        seen.forEach(change -> distinct.add(change.version()));
        while (distinct.size() < writes) {
            var change = feed.take();
            seen.add(change);
            distinct.add(change.version());
        }
        feed.close();
        // Changes may be repeated after a broken connection, but none may be skipped.
        var last = new HashMap<ByteString, Integer>();
        for (var change : seen) {
            int number = Integer.parseInt(change.value().toStringUtf8());
            var before = last.put(change.key(), number);
            assertThat(number).isLessThanOrEqualTo(before == null ? number : before + 10);
        }
    }

    @Test
    void theBackoffGrowsWhileEveryStreamIsRejectedAfterItsFirstToken() throws Exception {
        // The first connection is slow, and must not count.
        watch(WatchTarget.table()).close();
        var cuts = new AtomicInteger(5);
        proxy.edit(WatchResponse.class, response -> {
            if (response.getEventsCount() > 0 && cuts.getAndDecrement() > 0) {
                throw Status.UNAVAILABLE.asRuntimeException();
            }
            return response;
        });
        long begun = System.nanoTime();
        try (var feed = watch(WatchTarget.table())) {
            set("k", "v");
            feed.take();
            // The pauses are at least 25, 50, 100, 200 and 400 ms. Without backoff they would be at most 50 ms each.
            assertThat(Duration.ofNanos(System.nanoTime() - begun)).isGreaterThan(Duration.ofMillis(775));
        }
    }

    @Test
    void aTokenResumesAfterTheDeliveredChanges() throws Exception {
        ByteString token;
        try (var feed = watch(WatchTarget.table())) {
            assertThat(feed.token().isEmpty()).isFalse();
            for (int i = 0; i < 9; i++) {
                set("k", Integer.toString(i));
                assertThat(feed.take().value()).isEqualTo(bytes(Integer.toString(i)));
            }
            token = feed.token();
        }
        set("k", "more");
        try (var again = table.watch(WatchTarget.table(), token)) {
            assertThat(again.take().value()).isEqualTo(bytes("more"));
        }
    }

    @Test
    @Tag("slow")
    void anExpiredTokenFailsTheFeedWithTheOldestValidOne() throws Exception {
        restartVersions();
        ByteString token;
        try (var feed = watch(WatchTarget.table())) {
            token = feed.token();
        }
        // More than aitta.replication.retention-size.
        int writes = 80;
        for (int i = 0; i < writes; i++) {
            set("k" + i, "x".repeat(500_000));
        }
        var failure = new AtomicReference<AittaException.Rejected>();
        // The node removes old entries at its next checkpoint. Until then, each attempt receives megabytes, so the
        // attempts bypass the proxy, which would keep them all.
        var direct = aitta.client().table("default");
        Eventually.holds(() -> {
            try (var late = direct.watch(WatchTarget.table(), token)) {
                assertThatThrownBy(late::take).isInstanceOfSatisfying(AittaException.Rejected.class, failure::set);
                assertThatThrownBy(() -> get(late.next())).hasCause(failure.get());
            }
        });
        assertThat(failure.get().reason()).isEqualTo(ErrorReason.TOKEN_EXPIRED);
        assertThat(firstChangeAfter(failure.get().oldestToken()).version())
                .isStrictlyBetween(version(1), version(writes));
    }

    /** The node may still be trimming, so the oldest token may expire too. The rejection must then name a newer one. */
    private Change firstChangeAfter(ByteString oldest) {
        try (var feed = table.watch(WatchTarget.table(), oldest)) {
            return feed.take();
        } catch (AittaException.Rejected expired) {
            assertThat(expired.reason()).isEqualTo(ErrorReason.TOKEN_EXPIRED);
            assertThat(expired.oldestToken()).isNotEqualTo(oldest);
            return firstChangeAfter(expired.oldestToken());
        }
    }

    @Test
    void theTimeoutOfAPollMayBeLongerThanALongOfNanoseconds() throws Exception {
        try (var feed = watch(WatchTarget.table())) {
            set("k", "v");
            assertThat(feed.poll(ChronoUnit.FOREVER.getDuration()).orElseThrow().key())
                    .isEqualTo(bytes("k"));
        }
    }

    @Test
    void aSlowReaderAppliesBackpressure() throws Exception {
        var feed = watch(WatchTarget.table());
        for (int i = 0; i < 70; i++) {
            set("k" + i, "x".repeat(200_000));
        }
        // The server sends only as many as fit into the client's window and the buffers of the connection.
        assertThat(proxy.responses(WatchResponse.class))
                .flatMap(WatchResponse::getEventsList)
                .hasSizeLessThan(40);
        for (int i = 0; i < 70; i++) {
            assertThat(feed.take().key()).isEqualTo(bytes("k" + i));
        }
        feed.close();
    }

    @Test
    void changesCanBePushedUntilTheFeedIsClosed() throws Exception {
        var feed = watch(WatchTarget.table());
        List<Change> seen = new CopyOnWriteArrayList<>();
        var enough = new CompletableFuture<Void>();
        var end = feed.forEach(change -> {
            seen.add(change);
            if (seen.size() == 2_000) {
                enough.complete(null);
            }
        });
        for (int i = 0; i < 2_000; i += 50) {
            setNumbers(i, 50);
        }
        get(enough);
        assertThat(seen).extracting(Change::version).isSorted().doesNotHaveDuplicates();
        feed.close();
        assertThatThrownBy(() -> get(end))
                .cause()
                .isInstanceOfSatisfying(
                        AittaException.class,
                        closed -> assertThat(closed.reason()).isEqualTo(ErrorReason.FEED_CLOSED));
    }

    @Test
    void aTokenThatAListenerSavesSkipsNoUndeliveredChange() throws Exception {
        ByteString begin;
        try (var feed = watch(WatchTarget.table())) {
            begin = feed.token();
        }
        // One log entry, so the changes arrive in one response.
        setNumbers(1, 3);
        var kept = new CompletableFuture<ByteString>();
        try (var feed = table.watch(WatchTarget.table(), begin)) {
            feed.forEach(change -> kept.complete(feed.token()));
            get(kept);
        }
        try (var again = table.watch(WatchTarget.table(), get(kept))) {
            assertThat(again.poll(Duration.ofSeconds(30))).isPresent();
            assertThat(again.take().value()).isEqualTo(bytes("2"));
        }
    }

    @Test
    void aListenerThatThrowsClosesTheFeed() throws Exception {
        var feed = watch(WatchTarget.table());
        var end = feed.forEach(change -> {
            throw new IllegalArgumentException("no more");
        });
        set("k", "v");
        assertThatThrownBy(() -> get(end)).cause().hasMessage("no more");
    }

    @Test
    void aCallerThatStopsWaitingLosesNoChange() throws Exception {
        List<ThrowingConsumer<CompletableFuture<?>>> waysToStop = List.of(
                next -> next.orTimeout(1, TimeUnit.MILLISECONDS).join(),
                next -> next.get(1, TimeUnit.MILLISECONDS),
                next -> {
                    Thread.currentThread().interrupt();
                    next.get();
                },
                next -> {
                    next.cancel(false);
                    next.join();
                });
        try (var feed = watch(WatchTarget.table())) {
            for (var stop : waysToStop) {
                assertThatThrownBy(() -> stop.acceptThrows(feed.next().toCompletableFuture()))
                        .isNotExactlyInstanceOf(IllegalStateException.class);
                String value = "after " + waysToStop.indexOf(stop);
                set("k", value);
                assertThat(get(feed.next())).extracting(Change::value).containsExactly(bytes(value));
            }
            feed.next()
                    .toCompletableFuture()
                    .completeOnTimeout(List.of(), 1, TimeUnit.MILLISECONDS)
                    .join();
            set("k", "last");
            assertThat(feed.take().value()).isEqualTo(bytes("last"));
        }
    }

    @Test
    void onlyOneCallerAtATimeWaits() throws Exception {
        var feed = watch(WatchTarget.table());
        var waiting = feed.next();
        assertThatThrownBy(feed::next).isInstanceOf(IllegalStateException.class);
        client.close();
        assertThatThrownBy(() -> get(waiting)).hasCauseInstanceOf(AittaException.class);
    }
}

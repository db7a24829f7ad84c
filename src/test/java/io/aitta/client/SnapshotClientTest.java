package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.Change.Kind;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.WatchResponse;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Snapshots, and the watches that begin at one. */
@Timeout(60)
class SnapshotClientTest extends SingleNodeFixture {
    @Test
    void anotherClientContinuesAScanAtADetachedSnapshot() {
        var table = createTable("t", 4);
        table.multiSet(Map.of("a", "1", "b", "2", "c", "3")).await();
        var options = ScanOptions.DEFAULT.ordered().pageSize(1);
        String token;
        ScanPage first;
        try (var client = AittaClient.builder().endpoints(endpoints()).build();
                var snapshot =
                        client.table("t").withDeadline(Duration.ofSeconds(30)).snapshot()) {
            first = snapshot.scanPage(KeyRange.all(), options, ByteString.EMPTY).await();
            token = snapshot.detach();
        }
        table.set("b", "new").await();

        try (var snapshot = table.openSnapshot(token);
                var feed = snapshot.watch(WatchTarget.table())) {
            assertThat(snapshot.token()).isEqualTo(token);
            var second =
                    snapshot.scanPage(KeyRange.all(), options, first.cursor()).await();
            assertThat(second.entries()).map(entry -> entry.value().utf8()).containsExactly("2");
            assertThat(feed.take().value().toStringUtf8()).isEqualTo("new");
        }

        assertThatThrownBy(() -> table.openSnapshot(token).get("a").await())
                .isInstanceOfSatisfying(
                        AittaException.Rejected.class,
                        e -> assertThat(e.reason()).isEqualTo(ErrorReason.SNAPSHOT_EXPIRED));
        for (String text : List.of("", ".", "a.", "not a token")) {
            assertThatThrownBy(() -> table.openSnapshot(text)).isInstanceOf(IllegalArgumentException.class);
        }
    }

    @Test
    void allReadsAndAWatchOfASnapshotAgreeOnOneState() {
        var table = createTable("t", 4);
        table.multiSet(Map.of("a", "1", "b", "2", "c", "3")).await();
        var snapshot = table.withConsistency(Consistency.eventual())
                .withAcknowledgement(Acknowledgement.FAST)
                .snapshot();
        try (snapshot) {
            table.set("a", "new").await();
            table.delete("b").await();
            assertThat(snapshot.get("a").await().orElseThrow().utf8()).isEqualTo("1");
            assertThat(snapshot.exists("b").await()).isTrue();
            assertThat(snapshot.timeToLive("b").await()).isPresent();
            assertThat(table.typed(Codec.string())
                            .at(snapshot)
                            .multiGet(List.of("a", "b"))
                            .await())
                    .isEqualTo(Map.of("a", "1", "b", "2"));
            assertThat(snapshot
                            .scan(KeyRange.all(), ScanOptions.DEFAULT.reverse().pageSize(1))
                            .stream())
                    .extracting(entry -> entry.value().utf8())
                    .containsExactly("3", "2", "1");
            assertThat(table.atSnapshot(snapshot.id())
                            .countExactly(KeyRange.all())
                            .await()
                            .keys())
                    .isEqualTo(3);
        }
        assertThatThrownBy(() -> snapshot.get("a").await())
                .isInstanceOfSatisfying(
                        AittaException.Rejected.class,
                        e -> assertThat(e.reason()).isEqualTo(ErrorReason.SNAPSHOT_EXPIRED));
        try (var feed = snapshot.watch(WatchTarget.table())) {
            assertThat(List.of(feed.take().kind(), feed.take().kind()))
                    .containsExactlyInAnyOrder(Kind.SET, Kind.DELETE);
        }
    }

    @Test
    void aFailureToCloseASnapshotIsNoError() {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            var snapshot = client.table("default").snapshot(KeyRange.ofTag("t"), Duration.ofSeconds(1));
            proxy.rejectNext(Status.Code.NOT_FOUND, "TABLE_NOT_FOUND", "dropped");
            snapshot.close();
            snapshot.close();
            Await.until(
                    "it was sent",
                    () -> !proxy.requests(CloseSnapshotRequest.class).isEmpty());
            assertThat(proxy.requests(CloseSnapshotRequest.class)).hasSize(1);
            assertThatThrownBy(() -> snapshot.watch(WatchTarget.table().withListing()))
                    .isInstanceOf(IllegalArgumentException.class);
            assertThatThrownBy(() -> client.table("default").atSnapshot(ByteString.EMPTY))
                    .isInstanceOf(IllegalArgumentException.class);
        }
    }

    @Test
    void aListingThatIsCutContinuesWithoutAGapOrARepeat() {
        var table = createTable("t", 2);
        // The values are so large that the listing takes several responses.
        List.of("s/1", "s/2", "s/3")
                .forEach(key -> table.set(key, new byte[1_500_000]).await());
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            var isCut = new AtomicBoolean();
            proxy.edit(WatchResponse.class, response -> {
                boolean hasLast = response.getEventsList().stream()
                        .anyMatch(event -> event.getKey().toStringUtf8().equals("s/3"));
                if (hasLast && !isCut.getAndSet(true)) {
                    table.set("s/0", "late").await();
                    throw Status.UNAVAILABLE.asRuntimeException();
                }
                return response;
            });
            try (var feed = client.table("t").watch(WatchTarget.prefix("s/").withListing())) {
                assertThat(Stream.generate(feed::take)
                                .limit(5)
                                .map(change ->
                                        change.kind() + " " + change.key().toStringUtf8()))
                        .containsExactly("LISTED s/1", "LISTED s/2", "LISTED s/3", "END_OF_LISTING ", "SET s/0");
            }
        }
    }

    @Test
    void eventsHavePreviousValuesAndShowWhereATransactionEnds() {
        var table = createTable("t", 1);
        alterTable("t", TableOptions.newBuilder().setPreviousValues(true));
        var texts = table.typed(Codec.string());
        table.set("a", "1").await();
        table.execute("SADD", "set", "x").await();
        try (var feed = table.watch(WatchTarget.table().withListing())) {
            assertThat(Stream.generate(feed::take).limit(3).map(texts::decode))
                    .extracting(event -> event.key().orElse("-") + event.value().orElse("-"))
                    .containsExactly("a1", "set-", "--");
            table.transaction(Transaction.of(Operation.delete("a"), Operation.set("b", "2")))
                    .await();
            var changes = List.of(feed.take(), feed.take());
            assertThat(changes).extracting(Change::continues).containsExactly(true, false);
            assertThat(changes).extracting(texts::previous).containsExactly(Optional.of("1"), Optional.empty());
        }
    }
}

package io.aitta.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.grpc.Status;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

@Timeout(120)
class MirrorTest extends SingleNodeFixture {
    private static final Duration LIMIT = Duration.ofMinutes(1);

    @RegisterExtension
    final GrpcProxy proxy = new GrpcProxy(aitta.endpoint());

    private final AittaClient client = proxy.connect();
    private final AittaTable table = aitta.client().table("default");

    @AfterEach
    void close() {
        client.close();
    }

    private Mirror mirror(String name) {
        return client.table(name).withDeadline(LIMIT).mirror("m/");
    }

    private static void fill(AittaTable table, String prefix) {
        var entries = new HashMap<String, String>();
        IntStream.range(0, 40).forEach(i -> entries.put(prefix + i, "v" + i));
        table.multiSet(entries).await();
    }

    /** A mirror may pass through the table's state on its way, so this writes a key that is new. */
    private static void awaitSameKeys(Mirror mirror, AittaTable table) {
        table.increment(copyFromUtf8("m/step"), 1).await();
        Await.until("the mirror has what a scan returns", () -> {
            var stored = new HashMap<ByteString, ByteString>();
            table.scan(KeyRange.ofPrefix("m/"), ScanOptions.DEFAULT)
                    .forEachRemaining(
                            entry -> stored.put(entry.key(), entry.value().bytes()));
            return mirror.state().equals(stored);
        });
    }

    private static Event event(Event.Kind kind, String key) {
        return Event.newBuilder().setKind(kind).setKey(copyFromUtf8(key)).build();
    }

    private static WatchResponse response(String token, Event... events) {
        return WatchResponse.newBuilder()
                .setToken(copyFromUtf8(token))
                .addAllEvents(List.of(events))
                .build();
    }

    @Test
    void aMirrorHasWhatAScanReturnsAfterEachKindOfChange() {
        var split = createTable("split", 4);
        fill(split, "m/a");
        fill(split, "other");
        split.execute("SETBIT", "m/bitmap", "200000000", "1").await();
        try (var mirror = mirror("split")) {
            assertThat(mirror.state()).hasSize(41);
            for (String command : List.of(
                    "SET m/a1 new",
                    "DEL m/a2",
                    "PEXPIRE m/a3 1",
                    "EXPIRE m/a4 3600",
                    "HSET m/hash field value",
                    "RENAME m/hash m/a5",
                    "SETRANGE m/a6 20000 x",
                    "APPEND m/a6 y",
                    "SETRANGE m/new 30000 x",
                    "COPY m/a6 m/new REPLACE",
                    "SETBIT m/bitmap 7 1",
                    "SETBIT m/a6 200000000 1",
                    "RENAME m/bitmap m/a7")) {
                split.execute(command.split(" ", -1)).await();
                awaitSameKeys(mirror, split);
            }
            split.transact(tx -> {
                tx.deleteRange(KeyRange.ofPrefix("m/a"));
                IntStream.range(40, 80).forEach(i -> tx.set("m/a" + i, "new"));
                return "done";
            });
            awaitSameKeys(mirror, split);
            splitTable("split", 8);
            split.deleteRange(KeyRange.ofPrefix("m/a5")).await();
            awaitSameKeys(mirror, split);
            split.flush().await();
            awaitSameKeys(mirror, split);
        }
    }

    @Test
    void aMirrorIsEmptyWhileItsTableIsMissingAndFollowsANewOne() {
        assertThatThrownBy(() -> mirror("brief")).hasFieldOrPropertyWithValue("reason", ErrorReason.TABLE_NOT_FOUND);
        fill(createTable("brief", 1), "m/old");
        try (var mirror = mirror("brief")) {
            var old = mirror.state();
            dropTable("brief");
            assertThat(mirror.awaitChange(old, LIMIT)).isEmpty();
            assertThat(mirror.error()).isPresent();
            assertThat(old).hasSize(40);

            var next = createTable("brief", 1);
            fill(next, "m/new");
            awaitSameKeys(mirror, next);
            assertThat(mirror.error()).isEmpty();
        }
    }

    @Test
    void aMirrorResumesAfterABrokenStreamAndListsAgainAfterAnExpiredToken() {
        var listings = new AtomicInteger();
        proxy.edit(WatchRequest.class, request -> {
            listings.addAndGet(request.getToken().isEmpty() ? 1 : 0);
            return request;
        });
        try (var mirror = mirror("default")) {
            proxy.muteStreams();
            fill(table, "m/a");
            proxy.cutStreams();
            awaitSameKeys(mirror, table);
            assertThat(listings).hasValue(1);

            proxy.muteStreams();
            table.deleteRange(KeyRange.ofPrefix("m/a1")).await();
            failNextResponse(Status.Code.FAILED_PRECONDITION, "TOKEN_EXPIRED");
            awaitSameKeys(mirror, table);
            assertThat(listings).hasValue(2);
        }
    }

    @Test
    void anEventOfALaterReleaseMakesAMirrorListAgain() {
        try (var mirror = mirror("default")) {
            proxy.edit(WatchResponse.class, response -> {
                var edited = response.toBuilder();
                edited.getEventsBuilderList().stream()
                        .filter(event -> event.getKind() == Event.Kind.KIND_SET)
                        .forEach(event -> event.setKindValue(99));
                return edited.build();
            });
            awaitSameKeys(mirror, table);
        }
    }

    @Test
    void readsFailAfterARejectionAndAfterTheMirrorOrItsClientIsClosed() {
        var closed = mirror("default");
        var empty = closed.state();
        assertThat(closed.awaitChange(empty, Duration.ofMillis(1))).isSameAs(empty);
        closed.close();
        assertThatThrownBy(closed::state).hasFieldOrPropertyWithValue("reason", ErrorReason.FEED_CLOSED);

        var rejected = mirror("default");
        var seen = rejected.state();
        failNextResponse(Status.Code.PERMISSION_DENIED, "PERMISSION_DENIED");
        assertThatThrownBy(() -> rejected.awaitChange(seen, LIMIT))
                .hasFieldOrPropertyWithValue("reason", ErrorReason.PERMISSION_DENIED);

        var abandoned = mirror("default");
        var last = abandoned.state();
        client.close();
        assertThatThrownBy(() -> abandoned.awaitChange(last, LIMIT))
                .hasFieldOrPropertyWithValue("reason", ErrorReason.CLIENT_CLOSED);
    }

    @Test
    void noPartOfAListingOrOfATransactionIsApplied() {
        var keys = new MirroredKeys();
        var end = event(Event.Kind.KIND_END_OF_LISTING, "");
        assertThat(keys.receive(response("1", event(Event.Kind.KIND_LISTED, "a"), end)))
                .isTrue();
        var before = Map.copyOf(keys.values());

        assertThat(keys.receive(response("", event(Event.Kind.KIND_DELETE, "a"))))
                .isFalse();
        assertThat(keys.resume()).isEqualTo(copyFromUtf8("1"));
        assertThat(keys.receive(response("2"))).isFalse();
        keys.listAgain();
        assertThat(keys.receive(response("3", event(Event.Kind.KIND_LISTED, "b"))))
                .isFalse();
        assertThat(keys.values()).isEqualTo(before);

        assertThat(keys.receive(response("4", end))).isTrue();
        assertThat(keys.values()).containsOnlyKeys(copyFromUtf8("b"));
    }

    private void failNextResponse(Status.Code code, String reason) {
        var isDue = new AtomicBoolean(true);
        proxy.edit(WatchResponse.class, response -> {
            if (isDue.getAndSet(false)) {
                throw GrpcProxy.error(code, reason, "planned", Duration.ZERO, Map.of());
            }
            return response;
        });
        proxy.cutStreams();
    }
}

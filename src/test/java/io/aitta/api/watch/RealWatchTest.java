package io.aitta.api.watch;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.aitta.Await;
import io.aitta.api.PlainStubs;
import io.aitta.client.AittaTable;
import io.aitta.client.KeyRange;
import io.aitta.partition.replica.PinnedStates;
import io.aitta.proto.record.v1.ListingToken;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.aitta.testkit.AittaExtension;
import io.grpc.Context;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Listings, previous values and the ends of transactions, through plain stubs of a real node. */
class RealWatchTest {
    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    @RegisterExtension
    final PlainStubs stubs = new PlainStubs(aitta);

    private AittaTable table;

    @Test
    void aListingAndItsWatchHaveNeitherAGapNorARepeatWhileKeysChange() {
        table = aitta.createTable(4);
        var counting = CompletableFuture.runAsync(() -> {
            IntStream.range(0, 400)
                    .forEach(i -> table.increment("n/" + i % 20, 1).await());
        });
        Await.until(
                "some keys exist",
                Duration.ofSeconds(60),
                () -> table.exists("n/19").await());
        var counts = new HashMap<ByteString, Integer>();
        var responses =
                watch(WatchRequest.newBuilder().setPrefix(copyFromUtf8("n/")).setList(true));
        boolean isListed = false;
        while (!isListed || counts.values().stream().anyMatch(count -> count < 20)) {
            for (Event event : responses.next().getEventsList()) {
                if (event.getKind() == Event.Kind.KIND_END_OF_LISTING) {
                    assertThat(counts).hasSize(20);
                    isListed = true;
                } else {
                    int count = Integer.parseInt(event.getValue().toStringUtf8());
                    assertThat(event.getKind()).isEqualTo(isListed ? Event.Kind.KIND_SET : Event.Kind.KIND_LISTED);
                    assertThat(counts.put(event.getKey(), count)).isEqualTo(isListed ? count - 1 : null);
                }
            }
        }
        counting.join();
    }

    @Test
    void aListingResumesFromEachOfItsTokensInTheSameState() {
        table = aitta.createTable(2);
        var keys = IntStream.range(10, 30).mapToObj(i -> "k" + i).toList();
        keys.forEach(key -> table.set(key, "v".repeat(30_000)).await());
        var responses = watch(WatchRequest.newBuilder().setList(true));
        assertThat(responses.next().getEventsList()).isEmpty();
        WatchResponse response = responses.next();
        table.delete("k29").await();

        var events = new ArrayList<>(response.getEventsList());
        while (events.getLast().getKind() != Event.Kind.KIND_DELETE) {
            responses = watch(WatchRequest.newBuilder().setToken(response.getToken()));
            do {
                response = responses.next();
            } while (response.getEventsCount() == 0);
            events.addAll(response.getEventsList());
        }
        assertThat(events).hasSize(22);
        assertThat(events.subList(0, 20))
                .map(event -> event.getKey().toStringUtf8())
                .isEqualTo(keys);
        assertThat(events.get(20).getKind()).isEqualTo(Event.Kind.KIND_END_OF_LISTING);
        var forged = WatchRequest.newBuilder().setToken(copyFromUtf8("L\n\1x"));
        assertThat(PlainStubs.reasonOf(() -> watch(forged).forEachRemaining(_ -> {})))
                .isEqualTo("BAD_TOKEN");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 4})
    void aListingOutlastsItsSnapshotsWhileOnlyListedKeysChange(int partitions) throws Exception {
        var keys = writeSeveralPages(partitions);
        var events = new ArrayList<Event>();
        var token = nextPage(ByteString.EMPTY, events);
        table.delete("k10").await();
        endSnapshotOf(token);
        token = nextPage(token, events);
        table.set("k11", "new").await();
        endSnapshotOf(token);
        token = nextPage(token, events);
        // The second substitute is open, and does not have this change.
        table.delete("k39").await();

        events.addAll(events(watch(WatchRequest.newBuilder().setToken(token)), keys.size() + 4 - events.size()));
        assertThat(events.subList(0, keys.size()))
                .allMatch(event -> event.getKind() == Event.Kind.KIND_LISTED)
                .map(event -> event.getKey().toStringUtf8())
                .isEqualTo(keys);
        assertThat(events.get(keys.size()).getKind()).isEqualTo(Event.Kind.KIND_END_OF_LISTING);
        assertThat(events.subList(keys.size() + 1, events.size()))
                .map(RealWatchTest::text)
                .containsExactlyInAnyOrder("KIND_DELETE k10=", "KIND_SET k11=new", "KIND_DELETE k39=");
    }

    @ParameterizedTest
    @ValueSource(strings = {"delete", "add", "deleteRange"})
    void aListingFailsWithItsSnapshotIfARemainingKeyHasChanged(String change) throws Exception {
        writeSeveralPages(2);
        var token = nextPage(ByteString.EMPTY, new ArrayList<>());
        switch (change) {
            case "delete" -> table.delete("k39").await();
            case "add" -> table.set("k40", "v").await();
            default -> table.deleteRange(KeyRange.ofPrefix("k3")).await();
        }
        endSnapshotOf(token);

        assertThat(PlainStubs.reasonOf(() -> nextPage(token, new ArrayList<>())))
                .isEqualTo("TOKEN_EXPIRED");
    }

    private List<String> writeSeveralPages(int partitions) {
        table = aitta.createTable(partitions);
        var keys = IntStream.range(10, 40).mapToObj(i -> "k" + i).toList();
        keys.forEach(key -> table.set(key, "v".repeat(30_000)).await());
        return keys;
    }

    /** Reads one page of a listing in a call of its own, and returns the page's token. */
    private ByteString nextPage(ByteString token, List<Event> events) {
        try (var call = Context.current().withCancellation()) {
            var before = call.attach();
            try {
                var responses = watch(WatchRequest.newBuilder().setList(true).setToken(token));
                assertThat(responses.next().getEventsList()).isEmpty();
                var page = responses.next();
                events.addAll(page.getEventsList());
                return page.getToken();
            } finally {
                call.detach(before);
            }
        }
    }

    private void endSnapshotOf(ByteString token) throws InvalidProtocolBufferException {
        var listing = ListingToken.parseFrom(token.substring(1));
        stubs.kv()
                .closeSnapshot(CloseSnapshotRequest.newBuilder()
                        .setTable(table.name())
                        .setSnapshot(
                                listing.getSubstitute().isEmpty() ? listing.getSnapshot() : listing.getSubstitute())
                        .build());
    }

    @Test
    void abandonedListingsLeaveMostSnapshotsOfTheirTableToOthers() throws Exception {
        table = aitta.createTable(1);
        IntStream.range(0, 20)
                .forEach(i -> table.set("k" + i, "v".repeat(30_000)).await());
        var tokens = new ArrayList<ByteString>();
        while (tokens.size() < PinnedStates.PER_PARTITION / 3) {
            try (var cancellable = Context.current().withCancellation()) {
                cancellable.run(() -> {
                    var responses = watch(WatchRequest.newBuilder().setList(true));
                    responses.next();
                    tokens.add(responses.next().getToken());
                });
            }
        }

        var handle = ListingToken.parseFrom(tokens.getFirst().substring(1)).getSnapshot();
        Await.until(
                "the oldest snapshot is closed",
                () -> table.atSnapshot(handle)
                        .exists("k0")
                        .handle((exists, failure) -> failure != null)
                        .join());
        table.delete("k9").await();
        var oldest = WatchRequest.newBuilder().setToken(tokens.getFirst());
        assertThat(PlainStubs.reasonOf(() -> watch(oldest).forEachRemaining(_ -> {})))
                .isEqualTo("TOKEN_EXPIRED");
        assertThat(events(watch(WatchRequest.newBuilder().setToken(tokens.getLast())), 1))
                .isNotEmpty();
    }

    @Test
    void aWatchListsOneKeyOrBeginsAtASnapshot() {
        table = aitta.createTable(2);
        List.of("k", "k2").forEach(key -> table.set(key, "1").await());
        var taken = stubs.kv()
                .takeSnapshot(
                        TakeSnapshotRequest.newBuilder().setTable(table.name()).build());
        table.set("k", "2").await();

        var key = WatchRequest.newBuilder().setKey(copyFromUtf8("k"));
        assertThat(events(watch(key.clone().setList(true)), 2))
                .map(RealWatchTest::text)
                .containsExactly("KIND_LISTED k=2", "KIND_END_OF_LISTING =");
        assertThat(events(watch(key.setToken(taken.getWatchToken())), 1))
                .map(RealWatchTest::text)
                .containsExactly("KIND_SET k=2");
    }

    @Test
    void eventsHavePreviousValuesAndShowWhereATransactionEnds() {
        table = aitta.createTable(2);
        aitta.client()
                .admin()
                .alterTable(AlterTableRequest.newBuilder()
                        .setName(table.name())
                        .setOptions(TableOptions.newBuilder().setPreviousValues(true))
                        .build());
        var responses = watch(WatchRequest.newBuilder().setPrefix(copyFromUtf8("{a}")));
        responses.next();
        table.set("{a}1", "first").await();
        Await.until("the primary knows the option", Duration.ofSeconds(60), () -> {
            table.set("{a}1", "old").await();
            var last = events(responses, 1).getLast();
            return last.hasPrevious()
                    && last.getPrevious().getValue().toStringUtf8().equals("old");
        });
        var now = watch(WatchRequest.newBuilder().setPrefix(copyFromUtf8("{a}")));
        now.next();

        // The tag "b" is in the other partition.
        var transaction = TransactionRequest.newBuilder().setTable(table.name());
        for (String key : List.of("{a}1", "{b}1", "{a}2")) {
            var set = TransactionOperation.Set.newBuilder()
                    .setKey(copyFromUtf8(key))
                    .setValue(copyFromUtf8("new"));
            transaction.addThenOperationsBuilder().setSet(set);
        }
        stubs.kv().transaction(transaction.build());
        table.delete("{a}1").await();
        var brief = SetRequest.newBuilder().setTable(table.name()).setKey(copyFromUtf8("{a}2"));
        stubs.kv()
                .set(brief.setValue(copyFromUtf8("brief"))
                        .setTimeToLiveMillis(1)
                        .build());

        assertThat(events(now, 5))
                .map(RealWatchTest::text)
                .containsExactly(
                        "KIND_SET {a}1=new was old ...",
                        "KIND_SET {a}2=new",
                        "KIND_DELETE {a}1= was new",
                        "KIND_SET {a}2=brief was new",
                        "KIND_EXPIRED {a}2= was brief");
    }

    @Test
    void aNewWatchHasNoAcknowledgedTransactionAndNoPartOfOne() {
        table = aitta.createTable(2);
        var acknowledged = new AtomicLong();
        var isDone = new AtomicBoolean();
        var transaction = TransactionRequest.newBuilder().setTable(table.name());
        for (String key : List.of("{a}n", "{b}n")) {
            transaction
                    .addThenOperationsBuilder()
                    .getIncrementBuilder()
                    .setKey(copyFromUtf8(key))
                    .setAmount(1);
        }
        var counting = CompletableFuture.runAsync(() -> {
            while (!isDone.get()) {
                stubs.kv().transaction(transaction.build());
                acknowledged.incrementAndGet();
            }
        });
        try {
            for (int i = 0; i < 100; i++) {
                long before = acknowledged.get();
                var first = new HashMap<ByteString, Long>();
                try (var call = Context.current().withCancellation()) {
                    call.run(() -> {
                        var responses = watch(WatchRequest.newBuilder());
                        while (first.size() < 2) {
                            events(responses, 1)
                                    .forEach(event -> first.putIfAbsent(
                                            event.getKey(),
                                            Long.valueOf(event.getValue().toStringUtf8())));
                        }
                    });
                }
                assertThat(Set.copyOf(first.values())).hasSize(1).allMatch(count -> count > before);
            }
        } finally {
            isDone.set(true);
            counting.join();
        }
    }

    private Iterator<WatchResponse> watch(WatchRequest.Builder request) {
        return stubs.kv().watch(request.setTable(table.name()).build());
    }

    private static List<Event> events(Iterator<WatchResponse> responses, int atLeast) {
        var events = new ArrayList<Event>();
        while (events.size() < atLeast) {
            events.addAll(responses.next().getEventsList());
        }
        return events;
    }

    private static String text(Event event) {
        return event.getKind() + " " + event.getKey().toStringUtf8() + "="
                + event.getValue().toStringUtf8()
                + (event.hasPrevious()
                        ? " was " + event.getPrevious().getValue().toStringUtf8()
                        : "")
                + (event.getContinues() ? " ..." : "");
    }
}

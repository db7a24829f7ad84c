package io.aitta.api.watch;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.api.PlainStubs;
import io.aitta.client.AittaTable;
import io.aitta.proto.v1.EndSnapshotRequest;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ListSnapshotsRequest;
import io.aitta.proto.v1.ListWatchesRequest;
import io.aitta.proto.v1.SnapshotInfo;
import io.aitta.proto.v1.WatchInfo;
import io.aitta.proto.v1.WatchRequest;
import io.aitta.proto.v1.WatchResponse;
import io.aitta.testkit.AittaExtension;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The listing of a real node's watches. A plain stub reads only when the test does, so it can play a slow client. */
class OpenWatchesTest {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    /** Together more than the buffers of a connection hold. */
    private static final int LARGE_KEYS = 40;

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    @RegisterExtension
    final PlainStubs stubs = new PlainStubs(aitta);

    private AittaTable table;

    @Test
    void onlyAWatchWhoseClientDoesNotReadLags() {
        table = aitta.createTable(2);
        var slow = watch(WatchRequest.newBuilder().setPrefix(copyFromUtf8("large")));
        watch(WatchRequest.newBuilder().setKey(copyFromUtf8("idle")));
        writeLargeKeys();

        awaitWatch(
                "the slow one lags",
                watch -> watch.hasPrefix() && watch.getLagEntries() > 0 && watch.getLagMillis() > 0);
        awaitWatch("the idle one does not", watch -> watch.hasKey() && isUpToDate(watch));
        assertThat(watches()).allSatisfy(watch -> {
            assertThat(watch.getNode()).isNotEmpty();
            assertThat(watch.getOwner().getAddress()).isNotEmpty();
            assertThat(watch.getSinceMillis()).isPositive();
        });

        int events = 0;
        while (events < LARGE_KEYS) {
            events += slow.next().getEventsCount();
        }
        awaitWatch("the slow one has caught up", watch -> watch.hasPrefix() && isUpToDate(watch));
    }

    @Test
    void aWatchThatListsKeysIsStartingAndFailsIfItsSnapshotIsEndedAfterAChange() {
        table = aitta.createTable(2);
        writeLargeKeys();
        var listing = watch(WatchRequest.newBuilder().setList(true));

        awaitWatch("it is starting", watch -> watch.getStarting() && !watch.hasLagEntries());
        table.set("~last", "v").await();
        endTheSnapshot();

        assertThatThrownBy(() -> listing.forEachRemaining(_ -> {})).hasMessageContaining("list the keys again");
        Await.until("the watch is gone", LIMIT, () -> watches().isEmpty());
    }

    @Test
    void aListingOfUnchangedKeysContinuesInItsCallIfItsSnapshotIsEnded() {
        table = aitta.createTable(2);
        writeLargeKeys();
        var listing = watch(WatchRequest.newBuilder().setList(true));
        var events = new ArrayList<>(listing.next().getEventsList());
        endTheSnapshot();

        while (events.getLast().getKind() == Event.Kind.KIND_LISTED) {
            events.addAll(listing.next().getEventsList());
        }
        assertThat(events).map(Event::getKey).doesNotHaveDuplicates().hasSize(LARGE_KEYS + 1);
    }

    private void endTheSnapshot() {
        var admin = aitta.client().admin();
        var snapshots = admin.listSnapshots(
                ListSnapshotsRequest.newBuilder().setTable(table.name()).build());
        assertThat(snapshots.getSnapshotsList()).singleElement().matches(SnapshotInfo::getForWatch);
        admin.endSnapshot(EndSnapshotRequest.newBuilder()
                .setTable(table.name())
                .setId(snapshots.getSnapshots(0).getId())
                .build());
    }

    @Test
    void aWatchIsListedOnceAfterItsListing() {
        table = aitta.createTable(1);
        watch(WatchRequest.newBuilder().setList(true)).next();

        awaitWatch("it follows changes", OpenWatchesTest::isUpToDate);
        assertThat(watches()).hasSizeLessThan(2);
    }

    private static boolean isUpToDate(WatchInfo watch) {
        return watch.hasLagEntries() && watch.getLagEntries() == 0 && watch.getLagMillis() == 0;
    }

    private void writeLargeKeys() {
        String value = "v".repeat(250_000);
        for (int i = 0; i < LARGE_KEYS; i++) {
            table.set("large" + i, value).await();
        }
    }

    private Iterator<WatchResponse> watch(WatchRequest.Builder request) {
        var responses = stubs.kv().watch(request.setTable(table.name()).build());
        responses.next();
        return responses;
    }

    private void awaitWatch(String what, Predicate<WatchInfo> condition) {
        Await.until(what, LIMIT, () -> watches().stream().anyMatch(condition));
    }

    /** Reads pages of one watch each. */
    private List<WatchInfo> watches() {
        var all = new ArrayList<WatchInfo>();
        var request = ListWatchesRequest.newBuilder().setTable(table.name()).setLimit(1);
        do {
            var page = aitta.client().admin().listWatches(request.build());
            all.addAll(page.getWatchesList());
            request.setCursor(page.getCursor());
        } while (!request.getCursor().isEmpty());
        return all;
    }
}

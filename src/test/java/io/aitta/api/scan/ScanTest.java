package io.aitta.api.scan;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.Futures;
import com.google.protobuf.ByteString;
import io.aitta.api.Call;
import io.aitta.api.Eventually;
import io.aitta.api.FakeScans;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.StreamReader;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.GetTimeRequest;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.ScanResponse;
import io.grpc.Status.Code;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class ScanTest {
    private final OpenServer open = new OpenServer();
    private final FakeScans scans = open.partitions.scans;
    private final KvGrpc.KvBlockingStub kv = KvGrpc.newBlockingStub(open.channel);

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    @Test
    void aStreamReturnsEveryKeyOnceInPartitionOrder() {
        var keys = put("k", 200);
        var got = stream(whole().build());
        assertThat(got).hasSize(200);
        assertThat(got).extracting(entry -> entry.getKey().toStringUtf8()).containsExactlyInAnyOrderElementsOf(keys);
        assertThat(got)
                .allSatisfy(entry -> assertThat(entry.getValue().toStringUtf8())
                        .isEqualTo("v-" + entry.getKey().toStringUtf8()));
        assertThat(scans.asked).extracting(ask -> ask.partition().partition()).isSorted();
        assertThat(scans.snapshots).isEmpty();
    }

    @Test
    void pagesReturnTheSameKeysAsAStream() {
        var keys = put("k", 100);
        var seen = new ArrayList<String>();
        ByteString cursor = ByteString.EMPTY;
        int pages = 0;
        do {
            var page = kv.scanPage(whole().setLimit(7).setCursor(cursor).build());
            assertThat(page.getEntriesCount()).isLessThanOrEqualTo(7);
            page.getEntriesList().forEach(entry -> seen.add(entry.getKey().toStringUtf8()));
            cursor = page.getCursor();
            pages++;
        } while (!cursor.isEmpty());
        assertThat(seen).containsExactlyInAnyOrderElementsOf(keys);
        assertThat(pages).isBetween(15, 32);
        assertThat(scans.snapshots).isEmpty();
    }

    @Test
    void aPageMaySpanPartitionsAndHasThePositionOfEach() {
        put("k", 50);
        var page = kv.scanPage(whole().build());
        assertThat(page.getEntriesCount()).isEqualTo(50);
        assertThat(page.getCursor().isEmpty()).isTrue();
        assertThat(page.getHeader().getEpoch()).isEqualTo(3);
        assertThat(page.getHeader().getPositionsList()).hasSize(16).allSatisfy(position -> {
            assertThat(position.getIndex()).isEqualTo(7);
            assertThat(position.getTableEpoch()).isEqualTo(1);
        });
    }

    @Test
    void anOrderedStreamMergesThePartitionsIntoSmallPagesAndKeepsNoSnapshot() {
        var keys = put("k", 60);
        keys.forEach(key -> scans.put(key, new Value(new byte[key.endsWith("7") ? 10 : 50_000], 1, 0)));
        var seen = new ArrayList<String>();
        kv.scan(whole().setOrdered(true).build()).forEachRemaining(page -> {
            assertThat(page.getSerializedSize()).isLessThan((128 << 10) + 51_000);
            page.getEntriesList().forEach(entry -> seen.add(entry.getKey().toStringUtf8()));
        });
        assertThat(seen).containsExactlyElementsOf(keys);
        assertThat(scans.snapshots).isEmpty();
    }

    @Test
    void aLimitIsKeptOverAllPagesOfAStream() {
        put("k", 100);
        assertThat(stream(whole().setLimit(33).build())).hasSize(33);
        assertThat(stream(whole().setLimit(1_000).build())).hasSize(100);
        Eventually.holds(() -> assertThat(scans.snapshots).isEmpty());
    }

    @Test
    void aPageThatEndsAtItsLimitHasNoCursorAndKeepsNoSnapshot() {
        put("{t}", 10);
        var request = tagged("t").setLimit(4).setEndsAtLimit(true).build();

        var page = kv.scanPage(request);
        assertThat(page.getEntriesCount()).isEqualTo(4);
        assertThat(page.getCursor()).isEmpty();
        assertThat(scans.snapshots).isEmpty();

        scans.pageRows = 3;
        assertThat(kv.scanPage(request).getCursor())
                .as("the cursor of a shorter page")
                .isNotEmpty();
        assertThat(scans.snapshots).hasSize(1);
    }

    @Test
    void aScanWithConditionsKeepsNoSnapshotAndCoversNoKeyBeyondItsLimit() {
        var longest = "{t}" + "x".repeat(OpenServer.LIMITS.maxKeyBytes() - 3);
        scans.put(longest, "v");
        scans.put("{t}y", "v");
        var request = tagged("t").setWithCondition(true).setLimit(1);

        assertThat(kv.scanPage(request.build()).getCursor()).isNotEmpty();
        assertThat(scans.snapshots).isEmpty();

        var covered = kv.scanPage(request.setEndsAtLimit(true).build())
                .getUnchanged()
                .getRangeCondition()
                .getRange();
        assertThat(covered.getEnd()).isEqualTo(utf8(longest + "\0"));
        assertThat(keys(covered.toBuilder())).containsExactly(longest);
    }

    @Test
    void prefixTagAndBoundsSelectKeys() {
        put("a/", 20);
        put("b/", 20);
        scans.put("{42}:name", "x");
        scans.put("user:{42}", "y");
        scans.put("{43}:name", "z");
        assertThat(keys(KeyRange.newBuilder().setPrefix(utf8("a/"))))
                .hasSize(20)
                .allMatch(key -> key.startsWith("a/"));
        assertThat(keys(KeyRange.newBuilder().setStart(utf8("a/05")).setEnd(utf8("a/07"))))
                .containsExactlyInAnyOrder("a/05", "a/06");
        assertThat(keys(KeyRange.newBuilder().setPrefix(utf8("a/")).setStart(utf8("a/18"))))
                .containsExactlyInAnyOrder("a/18", "a/19");
        scans.asked.clear();
        assertThat(keys(KeyRange.newBuilder().setTag(utf8("42")))).containsExactly("user:{42}", "{42}:name");
        assertThat(keys(KeyRange.newBuilder().setTag(utf8("42")).setPrefix(utf8("us"))))
                .containsExactly("user:{42}");
        assertThat(keys(KeyRange.newBuilder().setPrefix(utf8("{42}")))).containsExactly("{42}:name");
        assertThat(keys(KeyRange.newBuilder().setPrefix(utf8("{42}")).setTag(utf8("42"))))
                .containsExactly("{42}:name");
        assertThat(scans.asked).hasSize(4);
    }

    @Test
    void invalidRangesAreRejected() {
        badRange(KeyRange.newBuilder().setTag(utf8("a}b")), "range.tag", "without braces");
        badRange(KeyRange.newBuilder().setTag(utf8("a")).setPrefix(utf8("{b}")), "range.tag", "'b'");
        badRange(
                KeyRange.newBuilder().setPrefix(utf8("x".repeat(1025))),
                "range.prefix",
                "aitta.limits.key-bytes = 1,024");
        assertThat(scans.asked).isEmpty();
    }

    @Test
    void keysOnlyOmitsValuesButReturnsTimesToLive() {
        scans.put("a", new Value(new byte[] {1}, 5, System.currentTimeMillis() + 60_000));
        var full = kv.scanPage(whole().build()).getEntries(0);
        assertThat(full.getRemainingMillis()).isBetween(1L, 60_000L);
        assertThat(full.getVersion()).isEqualTo(5);
        var bare = kv.scanPage(whole().setKeysOnly(true).build()).getEntries(0);
        assertThat(bare.getValue().isEmpty()).isTrue();
        assertThat(bare.getVersion()).isEqualTo(5);
    }

    @Test
    void aScanReadsOneSnapshotOfAPartitionWhileWritesContinue() {
        scans.put("{t}1", "old");
        scans.put("{t}2", "old");
        scans.put("{t}3", "old");
        var first = kv.scanPage(tagged("t").setLimit(1).build());
        scans.put("{t}2", "new");
        scans.put("{t}25", "new");
        scans.remove("{t}3");
        var rest = kv.scanPage(tagged("t").setCursor(first.getCursor()).build());
        assertThat(rest.getEntriesList())
                .extracting(entry ->
                        entry.getKey().toStringUtf8() + "=" + entry.getValue().toStringUtf8())
                .containsExactly("{t}2=old", "{t}3=old");
    }

    @Test
    void aLostSnapshotIsReportedUnlessALaterSnapshotIsAcceptable() {
        scans.put("{t}1", "old");
        scans.put("{t}2", "old");
        var first = kv.scanPage(tagged("t").setLimit(1).build());
        scans.forgetSnapshots();
        scans.put("{t}3", "new");
        var next = tagged("t").setCursor(first.getCursor());
        rejected(() -> kv.scanPage(next.build())).with(Code.FAILED_PRECONDITION, "SCAN_EXPIRED");
        assertThat(kv.scanPage(next.setRelaxed(true).build()).getEntriesList())
                .extracting(entry -> entry.getKey().toStringUtf8())
                .containsExactly("{t}2", "{t}3");
    }

    @Test
    void aCursorBelongsToOneTableAndOneRange() {
        put("k", 40);
        ByteString cursor = kv.scanPage(whole().setLimit(3).build()).getCursor();
        rejected(() -> kv.scanPage(tagged("t").setCursor(cursor).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CURSOR")
                .blaming("cursor");
        open.topology.publish(FakeTopology.of(9, "other", 16));
        rejected(() -> kv.scanPage(ScanRequest.newBuilder()
                        .setTable("other")
                        .setCursor(cursor)
                        .build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CURSOR")
                .saying("another table");
        rejected(() -> stream(
                        whole().setTable("other").setCursor(utf8("rubbish")).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_CURSOR");
    }

    @Test
    void keysFoundBeforeAnErrorAreReturnedAndTheNextPageFails() {
        put("k", 64);
        scans.onScan = ask ->
                ask.partition().partition() == 5 ? new Rejection(ErrorReason.NO_QUORUM, "only a minority") : null;
        var page = kv.scanPage(whole().build());
        assertThat(page.getEntriesCount()).isPositive();
        rejected(() -> kv.scanPage(whole().setCursor(page.getCursor()).build()))
                .with(Code.UNAVAILABLE, "NO_QUORUM")
                .toBeRetried();
        scans.onScan = ask -> null;
        var rest = kv.scanPage(whole().setCursor(page.getCursor()).build());
        assertThat(page.getEntriesCount() + rest.getEntriesCount()).isEqualTo(64);
    }

    @Test
    void nothingIsReadAheadForAClientThatDoesNotRead() {
        var value = new byte[400_000];
        for (int i = 0; i < 400; i++) {
            scans.put("{big}" + i, new Value(value, 1, 0));
        }
        var client = new StreamReader<ScanResponse>(1);
        KvGrpc.newStub(open.channel).scan(tagged("big").build(), client);
        Eventually.holds(() -> assertThat(client.seen).hasSize(1));
        // The server may read ahead what fits into the windows and buffers of the connection, but no more.
        Eventually.holds(() -> {
            int before = scans.asked.size();
            java.util.concurrent.locks.LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(300));
            assertThat(scans.asked).hasSize(before);
        });
        assertThat(scans.asked).hasSizeLessThan(40);
        client.request(1_000);
        Eventually.holds(() -> assertThat(client.completed).isTrue());
        assertThat(client.seen.stream().mapToInt(ScanResponse::getEntriesCount).sum())
                .isEqualTo(400);
    }

    @Test
    void theSnapshotOfADisconnectedClientIsReleased() {
        var value = new byte[400_000];
        for (int i = 0; i < 400; i++) {
            scans.put("{big}" + i, new Value(value, 1, 0));
        }
        var client = new StreamReader<ScanResponse>(1);
        KvGrpc.newStub(open.channel).scan(tagged("big").build(), client);
        Eventually.holds(() -> assertThat(client.seen).hasSize(1));
        assertThat(scans.snapshots).hasSize(1);
        client.cancel();
        Eventually.holds(() -> assertThat(scans.snapshots).isEmpty());
    }

    @Test
    void aClosingPortTerminatesScanStreams() throws Exception {
        var value = new byte[400_000];
        for (int i = 0; i < 400; i++) {
            scans.put("{big}" + i, new Value(value, 1, 0));
        }
        var client = new StreamReader<ScanResponse>(1);
        KvGrpc.newStub(open.channel).scan(tagged("big").build(), client);
        Eventually.holds(() -> assertThat(client.seen).hasSize(1));
        var closed = open.server.close(Duration.ofMillis(500)).toCompletableFuture();
        client.request(1_000);
        Eventually.holds(() -> assertThat(client.failure).isNotNull());
        closed.get(10, TimeUnit.SECONDS);
        Eventually.holds(() -> assertThat(scans.snapshots).isEmpty());
    }

    @Test
    void aStreamReportsAnUnknownTableToo() {
        rejected(() -> stream(ScanRequest.newBuilder().setTable("nope").build()))
                .with(Code.NOT_FOUND, "TABLE_NOT_FOUND");
    }

    @Test
    void aCancelledFirstPageReleasesItsSnapshot() {
        put("{t}", 10);
        scans.pageRows = 3;

        cancelDuringFirstRead(stub -> stub.scanPage(tagged("t").build()));
    }

    @Test
    void aCancelledPageReadsNoFurtherPartition() {
        cancelDuringFirstRead(stub -> stub.scanPage(whole().build()));
    }

    @Test
    void aCancelledCountStopsAndReleasesItsSnapshot() {
        put("a{t}", 10);
        scans.pageRows = 3;

        cancelDuringFirstRead(stub -> stub.count(CountRequest.newBuilder()
                .setTable("default")
                .setRange(tagged("t").getRange())
                .build()));
    }

    private void cancelDuringFirstRead(Function<KvGrpc.KvFutureStub, Future<?>> call) {
        scans.delay = new CompletableFuture<>();
        var response = call.apply(KvGrpc.newFutureStub(open.channel).withDeadlineAfter(30, TimeUnit.SECONDS));
        Eventually.holds(() -> assertThat(scans.asked).hasSize(1));

        response.cancel(true);
        // This request follows the cancellation on the same connection.
        kv.getTime(GetTimeRequest.getDefaultInstance());
        scans.delay.complete(null);

        Eventually.holds(() -> assertThat(open.admission.requests()).isZero());
        assertThat(scans.asked).hasSize(1);
        assertThat(scans.snapshots).isEmpty();
    }

    @Test
    @Tag("slow")
    void aPageThatIsSlowToFillIsSentInTimeForAProxy() {
        scans.delay = new CompletableFuture<>();
        var page = KvGrpc.newFutureStub(open.channel)
                .withDeadlineAfter(30, TimeUnit.SECONDS)
                .scanPage(whole().build());
        Eventually.holds(() -> assertThat(scans.asked).hasSize(1));

        scans.delay.completeOnTimeout(null, Call.PROGRESS_INTERVAL.toMillis(), TimeUnit.MILLISECONDS);

        assertThat(Futures.getUnchecked(page).getCursor().isEmpty()).isFalse();
        assertThat(scans.asked).hasSize(1);
    }

    private void badRange(KeyRange.Builder range, String field, String saying) {
        rejected(() -> kv.scanPage(whole().setRange(range).build()))
                .with(Code.INVALID_ARGUMENT, "BAD_RANGE")
                .blaming(field)
                .saying(saying);
    }

    private Set<String> put(String prefix, int count) {
        var keys = new TreeSet<String>();
        for (int i = 0; i < count; i++) {
            String key = prefix + (i < 10 ? "0" : "") + i;
            scans.put(key, "v-" + key);
            keys.add(key);
        }
        return keys;
    }

    private List<String> keys(KeyRange.Builder range) {
        return stream(whole().setRange(range).build()).stream()
                .map(entry -> entry.getKey().toStringUtf8())
                .collect(Collectors.toList());
    }

    private List<ScanEntry> stream(ScanRequest request) {
        var entries = new ArrayList<ScanEntry>();
        kv.scan(request).forEachRemaining(page -> entries.addAll(page.getEntriesList()));
        return entries;
    }

    private static ScanRequest.Builder whole() {
        return ScanRequest.newBuilder().setTable("default");
    }

    private static ScanRequest.Builder tagged(String tag) {
        return whole().setRange(KeyRange.newBuilder().setTag(utf8(tag)));
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}

package io.aitta.api.scan;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.Futures;
import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.api.PlainStubs;
import io.aitta.client.AittaTable;
import io.aitta.partition.replica.PinnedStates;
import io.aitta.proto.record.v1.SnapshotHandle;
import io.aitta.proto.v1.CheckClusterRequest;
import io.aitta.proto.v1.CheckFinding;
import io.aitta.proto.v1.CheckKind;
import io.aitta.proto.v1.CloseSnapshotRequest;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ExecuteRequest;
import io.aitta.proto.v1.ExpireRequest;
import io.aitta.proto.v1.GetRequest;
import io.aitta.proto.v1.GetResponse;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.MultiGetRequest;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.ScanRequest;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.TakeSnapshotRequest;
import io.aitta.proto.v1.TakeSnapshotResponse;
import io.aitta.testkit.AittaExtension;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Plain stubs use the snapshots of a real node. */
class SnapshotServiceTest {
    private static final Duration LIMIT = Duration.ofSeconds(60);

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcess().shared();

    @RegisterExtension
    final PlainStubs stubs = new PlainStubs(aitta);

    private final Map<String, String> before = new TreeMap<>();
    private AittaTable table;

    private void fill(int partitions) {
        table = aitta.createTable(partitions);
        IntStream.range(100, 150).forEach(i -> before.put("k" + i, "v" + i));
        before.put("{tag}a", "x".repeat(40_000));
        table.multiSet(before).await();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 4})
    void allReadsSeeTheSnapshotWhateverIsWrittenLater(int partitions) {
        fill(partitions);
        var snapshot = take(TakeSnapshotRequest.newBuilder()).getSnapshot();
        table.flush().await();
        table.set("k100", "later").await();
        table.set("new", "later").await();

        assertHasEarlierState(snapshot);
        close(snapshot);
        assertRejected(ErrorReason.SNAPSHOT_EXPIRED, () -> get(snapshot, "k100"));
        assertRejected(ErrorReason.SNAPSHOT_EXPIRED, () -> scan(snapshot, ScanRequest.newBuilder()));
        close(snapshot);
    }

    @Test
    void aSnapshotOutlivesASplit() {
        fill(1);
        var snapshot = take(TakeSnapshotRequest.newBuilder()).getSnapshot();
        var admin = aitta.client().admin();
        admin.splitTable(SplitTableRequest.newBuilder()
                .setName(table.name())
                .setPartitions(2)
                .build());
        var describe = DescribeTableRequest.newBuilder().setName(table.name()).build();
        Await.until(
                "the table is split",
                LIMIT,
                () -> admin.describeTable(describe).getPartitionsList().stream()
                                .filter(partition -> partition.getTerm() > 0)
                                .count()
                        >= 2);
        table.flush().await();

        assertHasEarlierState(snapshot);
    }

    private void assertHasEarlierState(ByteString snapshot) {
        assertThat(get(snapshot, "k100").getValue().toStringUtf8()).isEqualTo("v100");
        assertThat(get(snapshot, "new").getFound()).isFalse();
        var batch = MultiGetRequest.newBuilder().setTable(table.name()).setHeader(at(snapshot));
        before.keySet().forEach(key -> batch.addKeys(copyFromUtf8(key)));
        assertThat(stubs.kv().multiGet(batch.build()).getReadsList())
                .map(read -> read.getValue().toStringUtf8())
                .containsExactlyElementsOf(before.values());
        assertThat(scan(snapshot, ScanRequest.newBuilder())).containsExactlyInAnyOrderElementsOf(before.entrySet());
        assertThat(scan(snapshot, ScanRequest.newBuilder().setOrdered(true)))
                .containsExactlyElementsOf(before.entrySet());
        var count = CountRequest.newBuilder().setTable(table.name()).setHeader(at(snapshot));
        assertThat(stubs.kv().count(count.build()).getKeys()).isEqualTo(before.size());
    }

    @Test
    void aKeyThatExpiresLaterStaysInTheSnapshotWhichEndsWithItsLifetime() {
        fill(2);
        var expire = ExpireRequest.newBuilder().setTable(table.name()).setKey(copyFromUtf8("k100"));
        var snapshot = take(TakeSnapshotRequest.newBuilder()).getSnapshot();
        stubs.kv().expire(expire.setTimeToLiveMillis(1).build());
        Await.until(
                "the key has expired",
                LIMIT,
                () -> !get(ByteString.EMPTY, "k100").getFound());
        assertThat(get(snapshot, "k100").getFound()).isTrue();

        // On a slow machine, the lifetime can be over before the snapshot is complete.
        var brief = new ArrayList<ByteString>();
        Await.until(
                "a brief snapshot is taken",
                LIMIT,
                () -> PlainStubs.reasonOf(() ->
                                brief.add(take(TakeSnapshotRequest.newBuilder().setLifetimeMillis(500))
                                        .getSnapshot()))
                        .isEmpty());
        Await.until(
                "its lifetime is over",
                LIMIT,
                () -> PlainStubs.reasonOf(() -> get(brief.getFirst(), "k101")).equals("SNAPSHOT_EXPIRED"));
    }

    @Test
    void aSnapshotOfAHashTagHasOnlyItsKeys() {
        fill(4);
        var tagged = KeyRange.newBuilder().setPrefix(copyFromUtf8("{tag}"));
        var taken = take(TakeSnapshotRequest.newBuilder().setRange(tagged));
        table.flush().await();

        assertThat(taken.getHeader().getPositionsList()).hasSize(1);
        assertThat(scan(taken.getSnapshot(), ScanRequest.newBuilder().setRange(tagged)))
                .hasSize(1);
        assertRejected(ErrorReason.BAD_SNAPSHOT, () -> get(taken.getSnapshot(), "k100"));
        assertRejected(ErrorReason.BAD_SNAPSHOT, () -> scan(taken.getSnapshot(), ScanRequest.newBuilder()));
    }

    @Test
    void aSnapshotIsRejectedWhereItDoesNotBelong() {
        fill(1);
        var snapshot = take(TakeSnapshotRequest.newBuilder()).getSnapshot();
        var other = take(TakeSnapshotRequest.newBuilder()).getSnapshot();
        var set = SetRequest.newBuilder().setTable(table.name()).setKey(copyFromUtf8("k"));
        var command = ExecuteRequest.newBuilder()
                .setTable(table.name())
                .addAllArguments(List.of(copyFromUtf8("get"), copyFromUtf8("k")));
        var page = ScanRequest.newBuilder().setTable(table.name()).setLimit(1);
        var cursor = stubs.kv().scanPage(page.setHeader(at(snapshot)).build()).getCursor();

        assertRejected(
                ErrorReason.BAD_SNAPSHOT,
                () -> stubs.kv().set(set.setHeader(at(snapshot)).build()));
        assertRejected(
                ErrorReason.BAD_SNAPSHOT,
                () -> stubs.kv().execute(command.setHeader(at(snapshot)).build()));
        assertRejected(ErrorReason.BAD_SNAPSHOT, () -> get(copyFromUtf8("nonsense"), "k"));
        assertRejected(
                ErrorReason.BAD_SNAPSHOT,
                () -> take(TakeSnapshotRequest.newBuilder().setLifetimeMillis(-1)));
        for (var unfit : List.of(other, ByteString.EMPTY)) {
            assertRejected(
                    ErrorReason.BAD_CURSOR,
                    () -> stubs.kv()
                            .scanPage(
                                    page.setHeader(at(unfit)).setCursor(cursor).build()));
        }
        table = aitta.createTable(1);
        assertRejected(ErrorReason.BAD_SNAPSHOT, () -> get(snapshot, "k"));
    }

    @Test
    void beyondTheLimitANewSnapshotIsRejectedAndTheOthersStay() throws Exception {
        fill(2);
        var request = TakeSnapshotRequest.newBuilder().setTable(table.name()).build();
        var open = new ArrayList<ByteString>();
        while (open.size() < PinnedStates.PER_PARTITION) {
            var calls = IntStream.range(0, 50).mapToObj(i -> stubs.futures().takeSnapshot(request));
            for (var call : calls.toList()) {
                open.add(call.get().getSnapshot());
            }
        }

        assertRejected(ErrorReason.TOO_MANY_SNAPSHOTS, () -> stubs.kv().takeSnapshot(request));
        assertThat(get(open.getFirst(), "k100").getFound()).isTrue();
        assertThat(limitFindings()).singleElement().asString().contains("has 1,000 of at most 1,000 open snapshots");
        close(open.getFirst());
        assertThat(get(stubs.kv().takeSnapshot(request).getSnapshot(), "k100").getFound())
                .isTrue();

        // Other tests share the node.
        var closing = CloseSnapshotRequest.newBuilder().setTable(table.name());
        Futures.allAsList(open.stream()
                        .map(snapshot -> stubs.futures()
                                .closeSnapshot(closing.setSnapshot(snapshot).build()))
                        .toList())
                .get();
        Await.until("the snapshots are closed", LIMIT, () -> limitFindings().isEmpty());
    }

    private List<String> limitFindings() {
        return aitta.client().admin().checkCluster(CheckClusterRequest.getDefaultInstance()).getFindingsList().stream()
                .filter(finding -> finding.getKind() == CheckKind.CHECK_KIND_LIMIT)
                .map(CheckFinding::getMessage)
                .toList();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void closingASnapshotClosesThoseOfAllAttemptsOfItsRequest(int partitions) {
        fill(partitions);
        var lost = take(withId("first")).getSnapshot();
        var retried = take(withId("first")).getSnapshot();
        var other = take(withId("second")).getSnapshot();

        close(retried);
        awaitGone(lost);
        assertThat(get(other, "k100").getFound()).isTrue();

        stubs.kv()
                .closeSnapshot(CloseSnapshotRequest.newBuilder()
                        .setTable(table.name())
                        .setTakeRequestId("second")
                        .build());
        assertRejected(ErrorReason.SNAPSHOT_EXPIRED, () -> get(other, "k100"));
    }

    @Test
    void aMadeUpNameClosesNoSnapshot() throws Exception {
        fill(1);
        var snapshot = take(TakeSnapshotRequest.newBuilder()).getSnapshot();
        var handle = SnapshotHandle.parseFrom(snapshot);
        close(handle.toBuilder()
                .setName(handle.getName().substring(0, 1))
                .build()
                .toByteString());

        assertThat(get(snapshot, "k100").getFound()).isTrue();
    }

    private static TakeSnapshotRequest.Builder withId(String requestId) {
        return TakeSnapshotRequest.newBuilder()
                .setHeader(RequestHeader.newBuilder().setRequestId(requestId));
    }

    private TakeSnapshotResponse take(TakeSnapshotRequest.Builder request) {
        return stubs.kv().takeSnapshot(request.setTable(table.name()).build());
    }

    private void close(ByteString snapshot) {
        stubs.kv()
                .closeSnapshot(CloseSnapshotRequest.newBuilder()
                        .setTable(table.name())
                        .setSnapshot(snapshot)
                        .build());
    }

    private static RequestHeader at(ByteString snapshot) {
        return RequestHeader.newBuilder().setSnapshot(snapshot).build();
    }

    private GetResponse get(ByteString snapshot, String key) {
        return stubs.kv()
                .get(GetRequest.newBuilder()
                        .setTable(table.name())
                        .setHeader(at(snapshot))
                        .setKey(copyFromUtf8(key))
                        .build());
    }

    private List<Map.Entry<String, String>> scan(ByteString snapshot, ScanRequest.Builder request) {
        var entries = new ArrayList<Map.Entry<String, String>>();
        request.setTable(table.name()).setHeader(at(snapshot)).setLimit(7);
        do {
            var page = stubs.kv().scanPage(request.build());
            page.getEntriesList()
                    .forEach(entry -> entries.add(Map.entry(
                            entry.getKey().toStringUtf8(), entry.getValue().toStringUtf8())));
            request.setCursor(page.getCursor());
        } while (!request.getCursor().isEmpty());
        return entries;
    }

    private void awaitGone(ByteString snapshot) {
        Await.until(
                "the snapshot is gone",
                LIMIT,
                () -> before.keySet().stream()
                        .allMatch(key ->
                                PlainStubs.reasonOf(() -> get(snapshot, key)).equals("SNAPSHOT_EXPIRED")));
    }

    private static void assertRejected(ErrorReason reason, Runnable call) {
        assertThat(PlainStubs.reasonOf(call)).isEqualTo(reason.name());
    }
}

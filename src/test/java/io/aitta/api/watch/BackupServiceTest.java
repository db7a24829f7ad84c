package io.aitta.api.watch;

import static io.aitta.api.Rejections.rejected;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.api.Eventually;
import io.aitta.api.FakeScans;
import io.aitta.api.OpenServer;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaException;
import io.aitta.common.NewTables;
import io.aitta.common.SlotRange;
import io.aitta.kv.types.Value;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.StoredChanges;
import io.aitta.proto.v1.BackupGrpc;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.ValueType;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import io.aitta.tools.transfer.PartitionStream;
import io.grpc.Status.Code;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests how a client reads a partition for a backup. The fake partitions respond as of log index 7 in term 2. */
@Timeout(60)
class BackupServiceTest {
    private static final int PARTITION = 3;
    private static final ReadPartitionRequest WHOLE = ReadPartitionRequest.newBuilder()
            .setTable("default")
            .setPartition(PARTITION)
            .build();

    private final OpenServer open = new OpenServer();
    private final FakeScans scans = open.partitions.scans;

    BackupServiceTest() {
        // The scans then say where the logs end.
        open.partitions.logs = null;
    }

    @AfterEach
    void close() throws Exception {
        open.close();
    }

    private List<String> put(int count) {
        var keys = new ArrayList<String>();
        for (int i = 0; keys.size() < count; i++) {
            if (NewTables.partitionOf(("k" + i).getBytes(java.nio.charset.StandardCharsets.UTF_8), 16) == PARTITION) {
                scans.put("k" + i, "v" + i);
                keys.add("k" + i);
            }
        }
        keys.sort(null);
        return keys;
    }

    private static BackupPosition position(long index, long term) {
        return BackupPosition.newBuilder()
                .setTableEpoch(1)
                .setIndex(index)
                .setTerm(term)
                .build();
    }

    private List<BackupRecord> read(Optional<BackupPosition> after) {
        var request = ReadPartitionRequest.newBuilder().setTable("default").setPartition(PARTITION);
        after.ifPresent(request::setAfter);
        var records = new ArrayList<BackupRecord>();
        BackupGrpc.newBlockingStub(open.channel)
                .withDeadlineAfter(20, TimeUnit.SECONDS)
                .readPartition(request.build())
                .forEachRemaining(records::add);
        assertThat(records.get(0).hasBegin()).isTrue();
        assertThat(records.get(0).getBegin().getPartition()).isEqualTo(PARTITION);
        assertThat(records.get(0).getBegin().getTableEpoch()).isEqualTo(1);
        var end = records.get(records.size() - 1);
        assertThat(end.hasEnd()).isTrue();
        assertThat(end.getEnd().getPosition().toBuilder().clearFingerprint().build())
                .isEqualTo(position(7, 2));
        assertThat(end.getEnd().getTimestampMillis()).isEqualTo(1_000);
        assertThat(end.getEnd().getEvents()).isEqualTo(events(records).size());
        Eventually.holds(() ->
                assertThat(scans.snapshots).as("snapshots that are still kept").isEmpty());
        Eventually.holds(() -> assertThat(open.admission.streams()).isZero());
        return records;
    }

    private static List<Event> events(List<BackupRecord> records) {
        return records.stream()
                .flatMap(record -> record.getEvents().getEventsList().stream())
                .toList();
    }

    private static boolean isWhole(List<BackupRecord> records) {
        return records.get(0).getBegin().getWhole();
    }

    @Test
    void fieldsOfAHashAreTogetherInOneEventBeforeTheKeys() {
        var h = ByteString.copyFromUtf8("h");
        var rows = List.of(
                new Row(h, ByteString.copyFromUtf8("a"), new Value(new byte[] {1}, 0, 0)),
                new Row(h, ByteString.copyFromUtf8("b"), new Value(new byte[] {2}, 0, 0)),
                new Row(h, new Value(new byte[0], 5, 12_345, 2, ValueType.VALUE_TYPE_HASH)));
        scans.onScan = ask -> new ScanReply.Page(new Page(rows, null), "", 7, 2, 1_000, SlotRange.ALL);
        var events = events(read(Optional.empty()));
        assertThat(events)
                .extracting(Event::getKind)
                .containsExactly(Event.Kind.KIND_FIELDS_CHANGED, Event.Kind.KIND_EXPIRY_CHANGED);
        assertThat(events.get(0).getFieldsCount()).isEqualTo(2);
        assertThat(events.get(1).getExpiresAtMillis()).isEqualTo(12_345);
    }

    /** One request restores an event. */
    @Test
    void aLargeFieldIsInAnEventOfItsOwn() {
        var h = ByteString.copyFromUtf8("h");
        var rows = List.of(
                new Row(h, ByteString.copyFromUtf8("a"), new Value(new byte[60_000], 0, 0)),
                new Row(h, ByteString.copyFromUtf8("b"), new Value(new byte[500_000], 0, 0)),
                new Row(h, new Value(new byte[0], 5, 0, 2, ValueType.VALUE_TYPE_HASH)));
        scans.onScan = ask -> new ScanReply.Page(new Page(rows, null), "", 7, 2, 1_000, SlotRange.ALL);
        assertThat(events(read(Optional.empty())))
                .extracting(Event::getFieldsCount)
                .containsExactly(1, 1, 0);
    }

    @Test
    void aFullReadReturnsEveryKeyOfOneStronglyConsistentSnapshot() {
        var keys = put(50);
        scans.put(keys.get(4), new Value(new byte[] {1}, 9, 12_345));
        scans.pageRows = 7;
        var records = read(Optional.empty());
        assertThat(isWhole(records)).isTrue();
        assertThat(events(records))
                .extracting(event -> event.getKey().toStringUtf8())
                .containsExactlyElementsOf(keys);
        assertThat(events(records)).allMatch(event -> event.getKind() == Event.Kind.KIND_SET);
        assertThat(events(records).get(4).getExpiresAtMillis())
                .as("its time is over, and it is there all the same")
                .isEqualTo(12_345);
        assertThat(scans.asked.get(0).level()).isEqualTo(ReadLevel.STRONG);
        assertThat(scans.asked)
                .allMatch(ask -> ask.query().everything() && !ask.query().relaxed());
        assertThat(scans.asked.stream().skip(1))
                .noneMatch(ask -> ask.query().snapshot().isEmpty());
    }

    @Test
    void anEmptyPartitionYieldsOnlyABeginAndAnEndEvent() {
        var records = read(Optional.empty());
        assertThat(events(records)).isEmpty();
        assertThat(isWhole(records)).isTrue();
    }

    @Test
    void theChangesOfOneKeyCannotBeRead() {
        var request = ReadPartitionRequest.newBuilder()
                .setTable("default")
                .setKey(ByteString.copyFromUtf8("k"))
                .setAfter(position(4, 2))
                .build();
        assertThatThrownBy(() -> BackupGrpc.newBlockingStub(open.channel)
                        .readPartition(request)
                        .next())
                .hasMessageContaining("give `key` without `after` and `cursor`");
    }

    private void change(int fromIndex, int toIndex) {
        for (long index = fromIndex; index <= toIndex; index++) {
            scans.changed.put(
                    index,
                    StoredChanges.newBuilder()
                            .setTimestampMillis(1_000 + index)
                            .addChanges(Change.newBuilder()
                                    .setKind(Change.Kind.SET)
                                    .setKey(ByteString.copyFromUtf8("changed-" + index)))
                            .build());
        }
    }

    @Test
    void anIncrementalReadReturnsTheChangesUpToTheSnapshot() {
        put(20);
        change(1, 7);
        var records = read(Optional.of(position(4, 2)));
        assertThat(isWhole(records)).isFalse();
        assertThat(records.get(0).getBegin().getAfterIndex()).isEqualTo(4);
        assertThat(events(records)).extracting(Event::getIndex).containsExactly(5L, 6L, 7L);
        assertThat(events(records)).allMatch(event -> event.getTimestampMillis() == 1_000 + event.getIndex());
        assertThat(scans.asked).isEmpty();
    }

    /** Some log entries change no keys: the first entry of a new primary, and changes of the replica group. */
    @Test
    void anIncrementalReadCompletesAtOnceIfTheLogGrewButNoKeyChanged() {
        put(20);
        change(1, 3);
        for (long after : List.of(4L, 7L)) {
            var records = read(Optional.of(position(after, 2)));
            assertThat(isWhole(records)).isFalse();
            assertThat(records).hasSize(2);
        }
        assertThat(scans.asked).isEmpty();
        assertThat(scans.changesAsked)
                .as("one page for each read, and three to find the newest change for its fingerprint")
                .isEqualTo(8);
    }

    @Test
    void changesThatAreNoLongerKeptAreReplacedByAFullRead() {
        var keys = put(20);
        scans.changesAfter = 5;
        var records = read(Optional.of(position(4, 2)));
        assertThat(isWhole(records)).isTrue();
        assertThat(records.get(0).getBegin().getAfterIndex()).isZero();
        assertThat(events(records))
                .extracting(event -> event.getKey().toStringUtf8())
                .containsExactlyElementsOf(keys);
    }

    @Test
    void theClientMustRestartIfChangesAreTrimmedDuringTheRead() {
        change(1, 7);
        scans.forgetsAfterFirstPage = true;
        assertThatThrownBy(() -> read(Optional.of(position(4, 2))))
                .hasMessageContaining("FAILED_PRECONDITION")
                .hasMessageContaining("removed from the binlog");
    }

    @Test
    void anIncrementalReadSurvivesAFailoverAndLeavesOutLaterWrites() {
        change(1, 9);
        scans.termsAfterFirstPage = 1;
        assertThat(events(read(Optional.of(position(4, 2)))))
                .extracting(Event::getIndex)
                .containsExactly(5L, 6L, 7L);
    }

    @Test
    void theClientMustRestartAfterAForcedRecoveryDuringTheRead() {
        change(1, 7);
        scans.termsAfterFirstPage = 1_000_000_000L;
        assertThatThrownBy(() -> read(Optional.of(position(4, 2)))).hasMessageContaining("FAILED_PRECONDITION");
    }

    @Test
    void aPositionOfAnotherHistoryCausesAFullRead() {
        put(3);
        change(1, 7);
        assertThat(isWhole(read(Optional.of(position(4, 2))))).isFalse();
        assertThat(isWhole(read(
                        Optional.of(position(4, 2).toBuilder().setTableEpoch(2).build()))))
                .as("of another table of this name")
                .isTrue();
        assertThat(isWhole(read(Optional.of(position(9, 2)))))
                .as("of what was never there")
                .isTrue();
        assertThat(isWhole(read(Optional.of(position(-1, 2))))).isTrue();
        scans.term = 1_000_000_002L;
        var request = ReadPartitionRequest.newBuilder()
                .setTable("default")
                .setPartition(PARTITION)
                .setAfter(position(4, 2));
        assertThat(BackupGrpc.newBlockingStub(open.channel)
                        .readPartition(request.build())
                        .next()
                        .getBegin()
                        .getWhole())
                .as("of before a recovery by force")
                .isTrue();
    }

    @Test
    void aPositionWithTheSameIndexAndTermAfterAnotherChangeIsAFork() {
        change(1, 5);
        var full = read(Optional.empty());
        var position = Optional.of(full.get(full.size() - 1).getEnd().getPosition());
        assertThat(isWhole(read(position))).isFalse();

        scans.changed.put(
                5L, scans.changed.get(5L).toBuilder().setTimestampMillis(2_000).build());
        var begin = read(position).get(0).getBegin();
        assertThat(begin.getWhole()).isTrue();
        assertThat(begin.getForked()).isTrue();

        scans.changesAfter = 5;
        assertThat(isWhole(read(position)))
                .as("the binlog no longer has the change, so the position is believed")
                .isFalse();
    }

    @Test
    void aReadOfAnUnknownOrUnavailablePartitionIsRejected() {
        var stub = BackupGrpc.newBlockingStub(open.channel);
        rejected(() -> stub.readPartition(ReadPartitionRequest.newBuilder()
                                .setTable("nope")
                                .build())
                        .next())
                .with(Code.NOT_FOUND, "TABLE_NOT_FOUND");
        rejected(() -> stub.readPartition(ReadPartitionRequest.newBuilder()
                                .setTable("default")
                                .setPartition(16)
                                .build())
                        .next())
                .with(Code.INVALID_ARGUMENT, "BAD_PARTITIONS");
        rejected(() -> stub.readPartition(ReadPartitionRequest.newBuilder()
                                .setTable("default")
                                .setPartition(-1)
                                .build())
                        .next())
                .with(Code.INVALID_ARGUMENT, "BAD_PARTITIONS");
        scans.onScan = ask -> new Rejection(ErrorReason.NO_PRIMARY, "nobody");
        rejected(() -> stub.readPartition(ReadPartitionRequest.newBuilder()
                                .setTable("default")
                                .build())
                        .next())
                .with(Code.UNAVAILABLE, "NO_PRIMARY");
    }

    @Test
    void aCancelledReadReleasesItsSnapshot() {
        // 20 MB: more than the connection buffers, so the read cannot complete before the client cancels it.
        var large = new byte[200_000];
        put(100).forEach(key -> scans.put(key, new Value(large, 1, 0)));
        scans.pageRows = 2;
        try (var client = AittaClient.builder()
                .endpoints("127.0.0.1:" + open.server.address().getPort())
                .build()) {
            var stream = new PartitionStream(client, WHOLE);
            assertThat(stream.next(Duration.ofSeconds(10)).orElseThrow().hasBegin())
                    .isTrue();
            Eventually.holds(() -> assertThat(scans.snapshots).hasSize(1));
            stream.close();
            Eventually.holds(() -> assertThat(scans.snapshots).isEmpty());
        }
    }

    @Test
    void aClientCanTellAFailedReadFromACompleteOne() {
        put(10);
        scans.pageRows = 2;
        try (var client = AittaClient.builder()
                .endpoints("127.0.0.1:" + open.server.address().getPort())
                .build()) {
            try (var stream = new PartitionStream(client, WHOLE)) {
                var records = new ArrayList<BackupRecord>();
                for (var next = stream.next(Duration.ofSeconds(10));
                        next.isPresent();
                        next = stream.next(Duration.ofSeconds(10))) {
                    records.add(next.get());
                }
                assertThat(events(records)).hasSize(10);
                assertThat(records.get(records.size() - 1).hasEnd()).isTrue();
            }
            scans.onScan = ask ->
                    ask.query().snapshot().isEmpty() ? null : new Rejection(ErrorReason.SCAN_EXPIRED, "too slow");
            try (var stream = new PartitionStream(client, WHOLE)) {
                assertThatThrownBy(() -> {
                            while (stream.next(Duration.ofSeconds(10)).isPresent()) {
                                // Read on: the stream must fail before its end.
                            }
                        })
                        .isInstanceOf(AittaException.Rejected.class)
                        .hasMessageContaining("too slow");
            }
        }
    }
}

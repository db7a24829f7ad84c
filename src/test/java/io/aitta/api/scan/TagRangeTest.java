package io.aitta.api.scan;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.ByteString;
import com.google.rpc.Code;
import io.aitta.api.ApiException;
import io.aitta.api.Call;
import io.aitta.api.FakePartitions;
import io.aitta.api.FakeScans;
import io.aitta.api.FakeTopology;
import io.aitta.api.OpenServer;
import io.aitta.api.Requests;
import io.aitta.api.Routing;
import io.aitta.api.TestCalls;
import io.aitta.api.keys.RequestValidator;
import io.aitta.common.NewTables;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanReply;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.CountRequest;
import io.aitta.proto.v1.CountResponse;
import io.aitta.proto.v1.DeleteRangeRequest;
import io.aitta.proto.v1.DeleteRangeResponse;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.Position;
import io.aitta.proto.v1.ReadConsistency;
import io.aitta.proto.v1.RequestHeader;
import io.aitta.proto.v1.Session;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Tests deletes and counts by hash tag. The partitions are in memory and are scanned from snapshots. */
class TagRangeTest {
    private static final int PARTITIONS = 2;
    private static final ByteString TAG = Requests.utf8("42");

    private final FakePartitions partitions = new FakePartitions();
    private final RangeService ranges;

    TagRangeTest() {
        var topology = new FakeTopology();
        topology.publish(FakeTopology.of(3, "default", PARTITIONS));
        ranges = new RangeService(
                partitions, new Routing(topology), new RequestValidator(OpenServer.LIMITS), OpenServer.fakeCommands());
        partitions.scans.pageRows = 3;
        partitions.scans.onScan = this::scanWhatIsStored;
    }

    // ---- removals -----------------------------------------------------------------------------------------------

    @Test
    void allKeysWithTheTagAreRemovedAndNoOthers() {
        for (int i = 0; i < 10; i++) {
            set("a{42}" + i, "v");
            set("{42}" + i, "v");
            set("b{43}" + i, "v");
            set("plain" + i, "v");
        }
        var response = removed(tagged(KeyRange.newBuilder()));
        assertThat(keys()).hasSize(20).noneMatch(key -> key.contains("{42}"));
        assertThat(partitions.scans.asked)
                .allSatisfy(ask -> assertThat(ask.partition()).isEqualTo(partitionOf("{42}")))
                .allSatisfy(ask -> assertThat(ask.level()).isEqualTo(ReadLevel.STRONG))
                .allSatisfy(ask -> assertThat(ask.query().keysOnly()).isTrue());
        assertThat(partitions.scans.snapshots).isEmpty();
        // The position covers the partition's whole log, so later reads of this session cannot see the deleted keys.
        long log = ((WriteReply.Done) partitions.apply(partitionOf("{42}"), Operation.getDefaultInstance())).index();
        assertThat(response.getHeader().getPositionsList())
                .containsExactly(Position.newBuilder()
                        .setPartition(partitionOf("{42}").partition())
                        .setIndex(log - 1)
                        .setTableEpoch(1)
                        .build());
    }

    @Test
    void prefixAndBoundsNarrowTheRemoval() {
        for (var key : List.of("a{42}", "b{42}1", "b{42}2", "c{42}", "d{42}")) {
            set(key, "v");
        }
        removed(tagged(KeyRange.newBuilder().setPrefix(Requests.utf8("b"))));
        removed(tagged(KeyRange.newBuilder().setStart(Requests.utf8("d"))));
        assertThat(keys()).containsExactly("a{42}", "c{42}");
    }

    @Test
    void aPrefixThatContainsTheTagIsRemovedAtOnce() {
        set("{42}1", "v");
        set("{42}2", "v");
        removed(tagged(KeyRange.newBuilder().setPrefix(Requests.utf8("{42}"))));
        assertThat(keys()).isEmpty();
        assertThat(partitions.writes).hasSize(1);
        assertThat(partitions.scans.asked).isEmpty();
    }

    @Test
    void aKeyWrittenDuringTheRemovalIsKept() {
        for (int i = 0; i < 5; i++) {
            set("{42}" + i, "old");
        }
        partitions.onWrite = (partition, operation) -> {
            partitions.onWrite = (p, o) -> null;
            set("{42}1", "new");
            set("{42}4", "new");
            set("{42}9", "new");
            return null;
        };
        removed(tagged(KeyRange.newBuilder()));
        assertThat(keys()).containsExactly("{42}1", "{42}4", "{42}9");
    }

    @Test
    void aRemovalUsesItsSessionOnceAndARetryRemovesOnlyTheRest() {
        set("{42}", "v");
        var session = Session.newBuilder()
                .setClientId(ByteString.copyFrom(new byte[16]))
                .setSequence(9);
        var request = tagged(KeyRange.newBuilder())
                .setHeader(RequestHeader.newBuilder().setSession(session));
        partitions.onWrite = (partition, operation) -> operation.hasDelete()
                ? CompletableFuture.completedFuture(new Rejection(ErrorReason.NO_QUORUM, "not now"))
                : null;
        assertThatThrownBy(() -> removed(request)).hasMessageContaining("not now");
        assertThat(partitions.writes)
                .extracting(write -> write.operation().hasSession())
                .containsExactly(true, false);

        partitions.onWrite = (partition, operation) -> null;
        set("{42}newer", "v");
        removed(request);
        assertThat(keys()).containsExactly("{42}newer");
    }

    @Test
    void theWritesOfARemovalUseTheRequestedAcknowledgement() {
        set("{42}", "v");
        removed(tagged(KeyRange.newBuilder())
                .setHeader(RequestHeader.newBuilder()
                        .setAcknowledgement(io.aitta.proto.v1.Acknowledgement.ACKNOWLEDGEMENT_FAST)));
        assertThat(keys()).isEmpty();
        assertThat(partitions.writes).singleElement().matches(write -> write.acknowledgement() == Acknowledgement.FAST);
    }

    @Test
    void aRemovalThatIsRejectedBeforeAnyKeyWasRemovedIsReportedAsNotApplied() {
        set("{42}", "v");
        partitions.scans.onScan = ask -> new Rejection(ErrorReason.NO_QUORUM, "only a minority");
        assertThat(problem(tagged(KeyRange.newBuilder()), in(20)).reason()).isEqualTo(ErrorReason.NO_QUORUM);
        assertThat(problem(tagged(KeyRange.newBuilder()), in(0)).reason()).isEqualTo(ErrorReason.DEADLINE_EXCEEDED);
        partitions.scans.onScan = this::scanWhatIsStored;
        partitions.onWrite = (partition, operation) -> rejecting(ErrorReason.OVERLOADED);
        assertThat(problem(tagged(KeyRange.newBuilder()), in(20)).reason()).isEqualTo(ErrorReason.OVERLOADED);
        assertThat(partitions.scans.snapshots).isEmpty();
    }

    @Test
    void anInterruptedRemovalReportsItsProgressAndARetryRemovesTheRest() {
        for (int i = 0; i < 8; i++) {
            set("{42}" + i, "v");
        }
        partitions.onWrite =
                (partition, operation) -> partitions.writes.size() == 6 ? rejecting(ErrorReason.NO_PRIMARY) : null;
        var problem = problem(tagged(KeyRange.newBuilder()), in(20));
        assertThat(problem.isOutcomeUnknown()).isTrue();
        assertThat(problem.code()).isEqualTo(Code.UNKNOWN);
        assertThat(problem.message())
                .contains("the hash tag '42'", "after 5 of them", "NO_PRIMARY", "send the same request again");
        assertThat(keys()).hasSize(3);
        assertThat(partitions.scans.snapshots).as("released").isEmpty();
        removed(tagged(KeyRange.newBuilder()));
        assertThat(keys()).isEmpty();
    }

    @Test
    void aDeadlineInTheMiddleLeavesTheOutcomeUnknown() {
        for (int i = 0; i < 8; i++) {
            set("{42}" + i, "v");
        }
        ApiException problem;
        // A pause of the machine can use up the deadline before the first write. Then nothing has been removed.
        do {
            var call = TestCalls.within(Duration.ofMillis(700));
            partitions.onWrite = (partition, operation) -> {
                while (!call.isExpired()) {
                    LockSupport.parkNanos(call.remainingNanos());
                }
                return null;
            };
            problem = problem(tagged(KeyRange.newBuilder()), call);
        } while (partitions.writes.isEmpty());
        assertThat(problem.isOutcomeUnknown()).isTrue();
        assertThat(problem.code()).isEqualTo(Code.DEADLINE_EXCEEDED);
        assertThat(problem.message()).contains("after 3 of them", "the deadline passed");
        assertThat(keys()).hasSize(5);
    }

    @Test
    void aSnapshotLostMidwayIsNotReportedAsAnExpiredScan() {
        for (int i = 0; i < 8; i++) {
            set("{42}" + i, "v");
        }
        partitions.onWrite = (partition, operation) -> {
            partitions.scans.forgetSnapshots();
            return null;
        };
        assertThat(problem(tagged(KeyRange.newBuilder()), in(20)).message()).contains("after 3 of them", "was lost");
    }

    /**
     * Other clients write and delete keys during the removal, and steps of the removal may fail. A key that was written
     * after the snapshot keeps what its last writer did. The other keys in the range are all removed, or only some of
     * them if the removal fails. No other key changes.
     */
    @Property(tries = 150)
    void onlyKeysOfTheSnapshotAreRemovedDespiteConcurrentWritesAndFailures(@ForAll long seed) {
        var run = new TagRangeTest();
        var random = new Random(seed);
        for (int i = 0; i < 30; i++) {
            run.set(anyKey(random), "old" + i);
        }
        var before = run.contents();
        Map<String, String> since = new HashMap<>();
        int failing = random.nextInt(40);
        run.partitions.scans.pageRows = 1 + random.nextInt(5);
        run.partitions.scans.onScan = ask -> {
            var page = run.scanWhatIsStored(ask);
            // The first scan must take its snapshot before other clients write.
            var response = page != null ? page : run.partitions.scans.respondNow(ask);
            run.writeAnything(random, since);
            return response;
        };
        run.partitions.onWrite = (partition, operation) -> {
            run.writeAnything(random, since);
            if (run.partitions.writes.size() != failing) {
                return null;
            }
            return random.nextBoolean()
                    ? rejecting(ErrorReason.OVERLOADED)
                    : CompletableFuture.completedFuture(new WriteReply.Unknown("lost"));
        };
        var prefix = Requests.utf8(random.nextInt(3) == 0 ? "a" : "");
        var request = tagged(KeyRange.newBuilder().setPrefix(prefix));
        var failure = catchThrowable(() -> run.ranges
                .deleteRange(request.build(), in(20))
                .toCompletableFuture()
                .join());

        var expected = new TreeMap<>(before);
        var mayRemain = new TreeMap<String, String>();
        for (var key : before.keySet()) {
            if (key.contains("{42}") && key.startsWith(prefix.toStringUtf8())) {
                mayRemain.put(key, expected.remove(key));
            }
        }
        since.forEach((key, value) -> {
            mayRemain.remove(key);
            expected.remove(key);
            if (value != null) {
                expected.put(key, value);
            }
        });
        var after = run.contents();
        if (failure != null) {
            after.entrySet().removeIf(entry -> entry.getValue().equals(mayRemain.get(entry.getKey())));
        }
        assertThat(after).isEqualTo(expected);
        assertThat(failure == null).isEqualTo(run.partitions.writes.size() < Math.max(1, failing) || failing == 0);
        assertThat(run.partitions.scans.snapshots).isEmpty();
    }

    // ---- counts -------------------------------------------------------------------------------------------------

    @Test
    void countsAreExactAndFromOneSnapshot() {
        for (int i = 0; i < 10; i++) {
            set("{42}" + i, "value");
            set("{43}" + i, "value");
        }
        partitions.scans.onScan = ask -> {
            var other = scanWhatIsStored(ask);
            set("{42}x", "more");
            return other;
        };
        var counted = counted(count());
        assertThat(counted.getKeys()).isEqualTo(10);
        assertThat(counted.getBytes()).isEqualTo(10 * (5 + 5));
        assertThat(counted.getExact()).isTrue();
        assertThat(counted.getHeader().getPositionsCount()).isEqualTo(1);
        assertThat(partitions.scans.asked).hasSize(4);
    }

    @Test
    void countsUseTheRequestedReadLevel() {
        counted(count().setConsistency(ReadConsistency.READ_CONSISTENCY_EVENTUAL)
                .setMaxStalenessMillis(5));
        assertThat(partitions.scans.asked)
                .singleElement()
                .satisfies(ask -> assertThat(ask.level()).isEqualTo(new ReadLevel.Eventual(5)));
    }

    @Test
    void aCountFailsIfItsSnapshotIsLostMidway() {
        for (int i = 0; i < 10; i++) {
            set("{42}" + i, "value");
        }
        partitions.scans.onScan = ask -> {
            if (partitions.scans.asked.size() == 3) {
                partitions.scans.forgetSnapshots();
            }
            return scanWhatIsStored(ask);
        };
        var failure = catchThrowable(() -> counted(count()));
        assertThat(ApiException.of(failure).reason()).isEqualTo(ErrorReason.NO_PRIMARY);
        assertThat(counted(count()).getKeys()).isEqualTo(10);
    }

    // ---- helpers ------------------------------------------------------------------------------------------------

    private ScanReply scanWhatIsStored(FakeScans.Asked ask) {
        if (ask.query().snapshot().isEmpty()) {
            partitions.scans.hold(ask.partition(), partitions.contents().getOrDefault(ask.partition(), Map.of()));
        }
        return null;
    }

    private void writeAnything(Random random, Map<String, String> since) {
        for (int i = random.nextInt(3); i > 0; i--) {
            String key = anyKey(random);
            if (random.nextInt(3) == 0) {
                write(key, Operations.delete(Requests.utf8(key), null));
                since.put(key, null);
            } else {
                String value = "new" + random.nextInt();
                set(key, value);
                since.put(key, value);
            }
        }
    }

    private static String anyKey(Random random) {
        return List.of("a{42}", "b{42}", "a{43}", "a").get(random.nextInt(4)) + random.nextInt(8);
    }

    private void set(String key, String value) {
        write(key, Operations.set(Requests.utf8(key), Requests.utf8(value), null));
    }

    private void write(String key, byte[] operation) {
        try {
            partitions.apply(partitionOf(key), Operation.parseFrom(operation));
        } catch (com.google.protobuf.InvalidProtocolBufferException corrupt) {
            throw new AssertionError(corrupt);
        }
    }

    private static PartitionId partitionOf(String key) {
        return new PartitionId(
                "default", 1, NewTables.partitionOf(Requests.utf8(key).toByteArray(), PARTITIONS));
    }

    private TreeMap<String, String> contents() {
        var contents = new TreeMap<String, String>();
        for (Map<ByteString, StoredValue> partition : partitions.contents().values()) {
            partition.forEach((key, stored) ->
                    contents.put(key.toStringUtf8(), stored.getValue().toStringUtf8()));
        }
        return contents;
    }

    private List<String> keys() {
        return new ArrayList<>(contents().keySet());
    }

    private static DeleteRangeRequest.Builder tagged(KeyRange.Builder range) {
        return DeleteRangeRequest.newBuilder().setTable("default").setRange(range.setTag(TAG));
    }

    private static CountRequest.Builder count() {
        return CountRequest.newBuilder()
                .setTable("default")
                .setRange(KeyRange.newBuilder().setTag(TAG));
    }

    private DeleteRangeResponse removed(DeleteRangeRequest.Builder request) {
        return ranges.deleteRange(request.build(), in(20)).toCompletableFuture().join();
    }

    private CountResponse counted(CountRequest.Builder request) {
        return ranges.count(request.build(), in(20)).toCompletableFuture().join();
    }

    private ApiException problem(DeleteRangeRequest.Builder request, Call call) {
        return ApiException.of(catchThrowable(() ->
                ranges.deleteRange(request.build(), call).toCompletableFuture().join()));
    }

    private static CompletableFuture<WriteReply> rejecting(ErrorReason reason) {
        return CompletableFuture.completedFuture(new Rejection(reason, "not now"));
    }

    private static Call in(long seconds) {
        return TestCalls.within(Duration.ofSeconds(seconds));
    }
}

package io.aitta.kv;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.aitta.kv.MemoryTable.NOW_MILLIS;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import io.aitta.kv.coordinator.TurnMessage;
import io.aitta.kv.rows.RangeDigest;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RequestId;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeyRange;
import io.aitta.proto.v1.ScanEntry;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.proto.v1.TransactionResult;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Ranges in transactions, in one partition and at a coordinator. */
class TransactionRangesTest {
    private static final List<String> PREFIXES = List.of("a/", "a/{x}", "a/{y}", "b/", "{x}", "{y}");

    private final MemoryState partition = new MemoryState();
    private final MemoryTable table = new MemoryTable(8);

    @Test
    void theDigestOfARangeNeverChangesAndIgnoresTheOrder() {
        var forwards = new RangeDigest();
        var backwards = new RangeDigest();
        for (int i = 0; i < 100; i++) {
            forwards.add(copyFromUtf8("k" + i), i + 1);
            backwards.add(copyFromUtf8("k" + (99 - i)), 100 - i);
        }
        assertThat(HexFormat.of().formatHex(forwards.bytes().toByteArray()))
                .isEqualTo("c5276d60e794f6088970f0580a71dfbf");
        assertThat(backwards.bytes()).isEqualTo(forwards.bytes());
    }

    /** @param partitions 1: without a coordinator */
    @ParameterizedTest
    @ValueSource(ints = {1, 8})
    void randomTransactionsGetWhatASortedMapGives(int partitions) {
        var random = new Random(partitions);
        var model = new TreeMap<String, String>();
        for (int batch = 0; batch < 60; batch++) {
            table.local = id -> id % 2 == 0 && model.size() % 2 == 0;
            var requests = new ArrayList<byte[]>();
            var expected = new ArrayList<List<String>>();
            for (int i = 0; i < 3; i++) {
                var request = TransactionRequest.newBuilder();
                var results = new ArrayList<String>();
                var range = randomRange(random);
                request.addComparesBuilder()
                        .getRangeConditionBuilder()
                        .setRange(range)
                        .setEmpty(selected(model, range).isEmpty());
                for (int left = 1 + random.nextInt(12); left > 0; left--) {
                    results.add(addOperation(request.addThenOperationsBuilder(), model, random));
                }
                requests.add(encode(request.build()));
                expected.add(results);
            }
            var outcomes = partitions == 1 ? partition.apply(NOW_MILLIS, requests) : table.runAll(requests);
            assertThat(outcomes.stream().map(TransactionRangesTest::describe)).isEqualTo(expected);
        }
    }

    /** Applies a random operation to the model too, and returns its expected result. */
    private static String addOperation(
            TransactionOperation.Builder operation, TreeMap<String, String> model, Random random) {
        var range = randomRange(random);
        var keys = selected(model, range);
        int kind = random.nextInt(40);
        if (kind == 0) {
            operation.getDeleteRangeBuilder().setRange(range);
            keys.forEach(model::remove);
        } else if (kind < 4) {
            operation.getCountBuilder().setRange(range);
            return keys.size() + " [] false";
        } else if (kind < 12) {
            var scan = operation
                    .getScanBuilder()
                    .setRange(range)
                    .setReverse(random.nextBoolean())
                    .setKeysOnly(random.nextBoolean())
                    .setLimit((long) random.nextInt(4) * random.nextInt(20));
            long limit = scan.getLimit() == 0 ? Long.MAX_VALUE : scan.getLimit();
            var entries = (scan.getReverse() ? keys.reversed() : keys)
                    .stream()
                            .limit(limit)
                            .map(key -> key + "=" + (scan.getKeysOnly() ? "" : model.get(key)).hashCode());
            return "0 " + entries.toList() + " " + (keys.size() > limit);
        } else {
            String key = randomKey(random);
            // The longest strings are chunked.
            String value = key.repeat(List.of(0, 1, 1, 1, 100, 100, 4_000).get(random.nextInt(7)));
            operation.getSetBuilder().setKey(copyFromUtf8(key)).setValue(copyFromUtf8(value));
            model.put(key, value);
        }
        return "0 [] false";
    }

    private static List<String> describe(Outcome outcome) {
        assertThat(outcome.getTransaction().getSucceeded()).as("%s", outcome).isTrue();
        Function<ScanEntry, String> text = entry -> entry.getKey().toStringUtf8() + "="
                + entry.getValue().toStringUtf8().hashCode();
        return outcome.getTransaction().getResultsList().stream()
                .map(result -> result.getCount() + " "
                        + result.getEntriesList().stream().map(text).toList() + " " + result.getHasMore())
                .toList();
    }

    private static String randomKey(Random random) {
        return PREFIXES.get(random.nextInt(PREFIXES.size())) + random.nextInt(100);
    }

    private static KeyRange randomRange(Random random) {
        String prefix = PREFIXES.get(random.nextInt(PREFIXES.size()));
        var range = KeyRange.newBuilder();
        switch (random.nextInt(4)) {
            case 0 -> range.setTag(copyFromUtf8("x")).setStart(copyFromUtf8(prefix));
            case 1 -> range.setStart(copyFromUtf8(prefix + 3)).setEnd(copyFromUtf8(prefix + 6));
            default -> range.setPrefix(copyFromUtf8(prefix));
        }
        return range.build();
    }

    private static List<String> selected(TreeMap<String, String> model, KeyRange range) {
        return model.tailMap(range.getStart().toStringUtf8()).keySet().stream()
                .filter(key -> key.startsWith(range.getPrefix().toStringUtf8()))
                .filter(key -> range.getTag().isEmpty() || key.contains("{x}"))
                .filter(key ->
                        range.getEnd().isEmpty() || key.compareTo(range.getEnd().toStringUtf8()) < 0)
                .toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"set d/new 1", "set d/1 1", "del d/1", "pexpire d/1 9000", "hset d/hash b 2"})
    void aDigestHoldsUntilAKeyOfItsRangeChanges(String command) {
        table.run("mset", "d/1", 1, "d/2", 2);
        table.run("hset", "d/hash", "a", 1);
        var digest = new RangeDigest();
        resultOf(table.run(parse("then_operations {scan {range {prefix: 'd/'}}}")))
                .getEntriesList()
                .forEach(entry -> digest.add(entry.getKey(), entry.getVersion()));
        byte[] unchanged = parse("compares {range_condition {range {prefix: 'd/'} digest: '"
                + TextFormat.escapeBytes(digest.bytes()) + "'}}");

        table.run("mset", "d", 1, "d0", 1);
        assertThat(table.run(unchanged).getTransaction().getSucceeded()).isTrue();
        table.run((Object[]) command.split(" "));
        assertThat(table.run(unchanged).getTransaction().getSucceeded()).isFalse();
    }

    @Test
    void threeHundredDirectoriesTakeOneSeekInEachBucket() {
        var request = TransactionRequest.newBuilder();
        partition.apply(
                NOW_MILLIS,
                IntStream.range(0, 6_000)
                        .mapToObj(i -> Commands.write("set", "d" + i % 600 + "/" + i, 1))
                        .toList());
        var keys = entriesOf(
                partition.apply(NOW_MILLIS, parse("then_operations {scan {}}")).getFirst());
        IntStream.range(0, 300).forEach(i -> request.addCompares(unchanged("d" + 2 * i + "/", keys)));

        long before = partition.reads;
        var outcome = partition.apply(NOW_MILLIS, encode(request.build())).getFirst();
        assertThat(outcome.getTransaction().getSucceeded()).isTrue();
        assertThat(partition.reads - before).isBetween(256L, 260L);
    }

    /** Twelve of these ranges do not overlap. They share 12 keys of each bucket, so their pass ends in the middle of the 6,000 keys. */
    @ParameterizedTest
    @ValueSource(ints = {1, 8})
    void conditionsThatShareTheirSeeksNoticeEveryChangeOfTheirRangesAndNoOther(int partitions) {
        Function<byte[], Outcome> run = request ->
                partitions == 1 ? partition.apply(NOW_MILLIS, request).getFirst() : table.run(request);
        var fill = TransactionRequest.newBuilder();
        IntStream.range(0, 6_000)
                .forEach(i ->
                        fill.addThenOperationsBuilder().getSetBuilder().setKey(copyFromUtf8((10 + i % 20) + "/" + i)));
        assertThat(run.apply(encode(fill.build())).hasTransaction()).isTrue();
        var prefixes = List.of("29/", "10/", "12/", "12/", "12/1", "14/", "18/", "19/", "20/", "21/", "22/", "26/");
        for (int directory = 10; directory <= 30; directory++) {
            var keys = entriesOf(run.apply(parse("then_operations {scan {}}")));
            var request = TransactionRequest.newBuilder();
            prefixes.forEach(prefix -> request.addCompares(unchanged(prefix, keys)));
            for (String prefix : List.of("11/x", "27/x")) {
                request.addComparesBuilder()
                        .getRangeConditionBuilder()
                        .setRange(KeyRange.newBuilder().setPrefix(copyFromUtf8(prefix)))
                        .setEmpty(
                                keys.stream().noneMatch(entry -> entry.getKey().startsWith(copyFromUtf8(prefix))));
            }
            byte[] conditions = encode(request.build());
            assertThat(run.apply(conditions).getTransaction().getSucceeded()).isTrue();

            byte[] change = parse("then_operations {set {key: '" + directory + "/x'}}");
            assertThat(run.apply(change).hasTransaction()).isTrue();
            assertThat(run.apply(conditions).getTransaction().getSucceeded())
                    .as("after a change in %d", directory)
                    .isEqualTo(!prefixes.contains(directory + "/") && directory != 11 && directory != 27);
        }
    }

    private static List<ScanEntry> entriesOf(Outcome outcome) {
        return resultOf(outcome).getEntriesList();
    }

    private static Compare.Builder unchanged(String prefix, List<ScanEntry> keys) {
        var range = KeyRange.newBuilder().setPrefix(copyFromUtf8(prefix)).build();
        var digest = new RangeDigest();
        keys.stream()
                .filter(entry -> entry.getKey().startsWith(range.getPrefix()))
                .forEach(entry -> digest.add(entry.getKey(), entry.getVersion()));
        var compare = Compare.newBuilder();
        compare.getRangeConditionBuilder().setRange(range).setDigest(digest.bytes());
        return compare;
    }

    @Test
    void aScanDescribesCollectionsAndTimesToLiveAndSkipsExpiredKeys() {
        partition.apply(
                NOW_MILLIS,
                Commands.write("sadd", "a", 1, 2, 3),
                Commands.write("set", "b", 1, "px", 10),
                Commands.write("set", "c", 1, "px", 100));

        var outcomes = partition.apply(
                NOW_MILLIS + 30,
                parse("then_operations {scan {}}"),
                parse("compares {range_condition {range {prefix: 'b'} empty: true}} then_operations {count {}}"));

        assertThat(resultOf(outcomes.get(0)).getEntriesList())
                .satisfiesExactly(
                        set -> assertThat(List.of(set.getType(), set.getFields(), set.getValue()))
                                .containsExactly(ValueType.VALUE_TYPE_SET, 3L, ByteString.EMPTY),
                        string -> assertThat(string.getRemainingMillis()).isEqualTo(70));
        assertThat(resultOf(outcomes.get(1)).getCount()).isEqualTo(2);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "compares {range_condition {range {prefix: '{t}d/'} empty: true}}",
                "then_operations {count {range {tag: 't'}}}",
                "then_operations {scan {range {prefix: '{t}'} limit: 1}}",
                "then_operations {delete_range {range {prefix: '{t}d/'}}}"
            })
    void aRangeWaitsForALockedKeyThatDoesNotExistYet(String request) {
        var lock = LockRequest.newBuilder()
                .setTurn(TurnNumber.newBuilder().setTerm(1))
                .addKeys(copyFromUtf8("{t}d/new"));
        partition.apply(NOW_MILLIS, Operations.encode(Operation.newBuilder().setLock(lock), null));

        var outcomes = partition.apply(NOW_MILLIS, parse("then_operations {count {range {prefix: '{t}e/'}}}"));
        assertThat(outcomes.get(0).hasTransaction()).isTrue();
        assertThat(partition.apply(NOW_MILLIS, parse(request)).get(0).getKindCase())
                .isEqualTo(Outcome.KindCase.LOCKED);
    }

    @Test
    void aPartitionThatHasSplitDoesNotDeleteItsPartOfAWideRange() {
        byte[] deletion = parse("then_operations {delete_range {range {prefix: 'd/'}}}");

        assertThat(table.partitions)
                .allSatisfy(part -> assertThat(
                                reasonOf(part.apply(NOW_MILLIS, deletion).get(0)))
                        .isEqualTo(ErrorReason.WRONG_PARTITION));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRetryOfATransactionWithoutKeysDeletesNothingAgain(boolean hasSession) {
        var identity = hasSession
                ? Operation.newBuilder()
                        .setSession(SessionStamp.newBuilder()
                                .setClientId(copyFromUtf8("client"))
                                .setSequence(1))
                : Operation.newBuilder()
                        .setRequestId(RequestId.newBuilder().setHash(ByteString.copyFrom(new byte[16])));
        byte[] deletion = Operations.with(parse("then_operations {delete_range {range {prefix: '{t}'}}}"), identity);
        var owner = table.partitions.stream()
                .filter(part -> part.apply(NOW_MILLIS, deletion).get(0).hasTransaction())
                .findFirst()
                .orElseThrow();
        table.run("set", "{t}later", 1);

        assertThat(table.run(deletion).hasTransaction()).isTrue();
        assertThat(owner.read("{t}later")).contains("1");
    }

    @Test
    void eachPartitionLogsItsPartOfADeletionBeforeTheKeysThatReplaceIt() {
        String key = table.keyIn(3, "d/");
        table.run("mset", key, "old", table.keyIn(5, "d/"), "old");

        long version = table.run(parse("then_operations {delete_range {range {prefix: 'd/'}}}"
                        + " then_operations {set {key: '" + key + "' value: 'new'}}"))
                .getTransaction()
                .getVersion();

        assertThat(table.partitions.get(3).changes)
                .allMatch(change -> change.getVersion() == version)
                .extracting(Change::getKind)
                .containsExactly(Change.Kind.RANGE_DELETED, Change.Kind.SET);
        assertThat(table.partitions.get(3).read(key)).contains("new");
        assertThat(table.partitions.get(5).values()).isEmpty();
    }

    @Test
    void theOrderedIndexFollowsADeletionBetweenTwoWrites() {
        partition.applied.setOrderedIndex(true);
        partition.apply(
                NOW_MILLIS,
                IntStream.range(0, 100)
                        .mapToObj(i -> Commands.write("set", "{t}" + i, 1))
                        .toList());

        partition.apply(
                NOW_MILLIS,
                parse("then_operations {set {key: '{t}gone'}} then_operations {delete_range {range {prefix: '{t}'}}}"
                        + " then_operations {set {key: '{t}7'}}"));

        assertThat(partition.rows.keySet().stream()
                        .filter(row -> RowLayout.typeOf(row) == RowLayout.ORDERED)
                        .map(RowLayout::keyIn))
                .containsExactly(copyFromUtf8("{t}7"));
    }

    @Test
    void aFullDiskTakesADeletionOfARange() {
        table.run("mset", "d/1", 1, "d/2", 2);
        table.partitions.forEach(part -> part.diskFull = Optional.of("full"));
        String deletion = "then_operations {delete_range {range {prefix: 'd/'}}}";

        assertThat(reasonOf(table.run(parse(deletion + " then_operations {set {key: 'd/3'}}"))))
                .isEqualTo(ErrorReason.DISK_FULL);
        assertThat(resultOf(table.run(parse("then_operations {count {}} " + deletion)))
                        .getCount())
                .isEqualTo(2);
        assertThat(table.partitions).allMatch(part -> part.values().isEmpty());
    }

    @Test
    void aWideRangeTakesOneReadOfEachPartitionWithoutItsValues() {
        fill(2_000, i -> "d/" + i, 10_000);

        assertThat(resultOf(table.run(parse("then_operations {count {range {prefix: 'd/'}}}")))
                        .getCount())
                .isEqualTo(2_000);
        assertThat(table.messages)
                .filteredOn(TurnMessage.ReadRows.class::isInstance)
                .hasSize(8);
        assertThat(table.lockRequests()).filteredOn(LockRequest::hasAll).hasSize(8);
        assertThat(table.turns.getLast().reruns()).isZero();
    }

    @Test
    void threeHundredDirectoriesTakeOneReadOfEachPartition() {
        fill(2_000, i -> "d" + i % 300 + "/" + i, 1);
        var request = TransactionRequest.newBuilder();
        IntStream.range(0, 300).forEach(i -> request.addCompares(unchanged("d" + i + "/x", List.of())));

        assertThat(table.run(encode(request.build())).getTransaction().getSucceeded())
                .isTrue();
        assertThat(table.messages)
                .filteredOn(TurnMessage.ReadRows.class::isInstance)
                .hasSize(8);
    }

    @Test
    void aRangeWithinAHashTagLocksOnlyItsPartition() {
        table.run(parse("compares {range_condition {range {tag: 't'} empty: true}}"));

        assertThat(table.messages.stream().map(TurnMessage::partition).distinct())
                .hasSize(1);
    }

    /** The hash tags make three buckets much fuller than the coordinator expects. */
    @ParameterizedTest
    @ValueSource(ints = {3, 1_000_000})
    void theRangesOfATransactionMayHaveAHundredThousandKeysTogether(int tags) {
        fill(TransactionRanges.MAX_KEYS, i -> "d/{" + i % tags + "}" + i, 1);
        String count = "then_operations {count {range {prefix: 'd/'}}}";

        assertThat(resultOf(table.run(parse(count))).getCount()).isEqualTo(100_000);
        assertThat(table.messages).hasSizeLessThan(100);
        assertThat(reasonOf(table.run(parse(
                        "then_operations {delete {key: 'd/{0}0'}} " + count + " then_operations {scan {limit: 2}}"))))
                .isEqualTo(ErrorReason.RANGE_TOO_LARGE);
        assertThat(table.partitions.stream().flatMap(part -> part.read("d/{0}0").stream()))
                .hasSize(1);
    }

    /** Writes the rows directly, which is much faster than evaluating each write. */
    private void fill(int keys, IntFunction<String> name, int valueBytes) {
        byte[] row = StoredValue.newBuilder()
                .setVersion(1)
                .setValue(ByteString.copyFrom(new byte[valueBytes]))
                .build()
                .toByteArray();
        for (int i = 0; i < keys; i++) {
            byte[] key = RowLayout.value(copyFromUtf8(name.apply(i)));
            table.partitions.get(RowLayout.bucketOf(key) / 32).rows.put(key, row);
        }
    }

    private static TransactionResult resultOf(Outcome outcome) {
        assertThat(reasonOf(outcome)).isEqualTo(ErrorReason.ERROR_REASON_UNSPECIFIED);
        return outcome.getTransaction().getResults(0);
    }

    private static ErrorReason reasonOf(Outcome outcome) {
        return outcome.getRejected().getReason();
    }

    private static byte[] parse(String request) {
        try {
            return encode(TextFormat.parse(request, TransactionRequest.class));
        } catch (TextFormat.ParseException e) {
            throw new AssertionError(e);
        }
    }

    private static byte[] encode(TransactionRequest request) {
        return TestOperations.transaction(1 << 20, request);
    }
}

package io.aitta.kv;

import static io.aitta.kv.Commands.command;
import static io.aitta.kv.Commands.texts;
import static io.aitta.kv.Commands.write;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.SlotRange;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.coordinator.TurnMessage;
import io.aitta.kv.coordinator.TurnSummary;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.Turns;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.PartitionIndex;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.Seal;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionRequest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What a turn costs, where it stops, and that it computes what a single partition does. */
class CoordinatorTest {
    private final MemoryTable table = new MemoryTable(4);
    private final String a = table.keyIn(0, "a");
    private final String b = table.keyIn(1, "b");
    private final String c = table.keyIn(2, "c");

    private static byte[] script(String source) {
        return write(Commands.request(Commands.script(source)));
    }

    private TurnSummary lastTurn() {
        return table.turns.get(table.turns.size() - 1);
    }

    @Test
    void aTurnNeedsAnEntryIfItWritesOrItsTimeIsFarAheadOfAPartition() {
        assertThat(mayBeConfirmed(true, Turns.UNLOGGED_MILLIS - 1)).isTrue();
        assertThat(mayBeConfirmed(true, Turns.UNLOGGED_MILLIS)).isFalse();
        assertThat(mayBeConfirmed(false, 0)).isFalse();
    }

    @Test
    void aRetriedBatchHasUsedItsSessionAndSoNeedsAnEntry() {
        var table = new MemoryTable(2);
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("lane"))
                .setSequence(1)
                .build();
        var batch = new Request(stamp, List.of(Commands.write("del", table.keyIn(0, "a"), table.keyIn(1, "b"))));
        table.turn(batch);

        table.evaluate(MemoryTable.NOW_MILLIS + 1, batch);

        assertThat(table.coordinator.mayBeConfirmed()).isFalse();
    }

    @Test
    void aVoidedBatchBehindAReadNeverTakesEffect() {
        var table = new MemoryTable(3);
        String a = table.keyIn(0, "a");
        String b = table.keyIn(1, "b");
        var exists = Commands.request(Commands.command("exists", a, table.keyIn(2, "c")));
        byte[] read = Operation.newBuilder()
                .setRedis(exists)
                .setIsRepeatable(true)
                .build()
                .toByteArray();
        byte[] increment =
                Commands.write(Commands.multi(List.of(Commands.command("incr", a), Commands.command("incr", b))));
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("lane"))
                .setAcknowledgedBelow(1);
        var reads = new Request(stamp.setSequence(1).build(), List.of(read), List.of(Deferral.tag(1, true)));
        var voided = new Request(stamp.setSequence(2).build(), List.of(increment), List.of(Deferral.tag(2, true)));

        // A second attempt of the read is set aside, so the lane voids the batch behind it.
        table.down.add(2);
        assertThat(Operations.kindOf(table.turn(reads).outcomes().getFirst())).isEqualTo(Outcome.KindCase.LOCKED);
        table.down.clear();
        table.idleFor(1_000);
        // The delayed first attempts arrive, and then the write in a new batch.
        table.turn(reads, voided);
        table.turn(new Request(stamp.setSequence(3).setAcknowledgedBelow(3).build(), List.of(increment)));

        assertThat(Commands.texts(table.run("mget", a, b).getRedis())).containsExactly("1", "1");
    }

    private static boolean mayBeConfirmed(boolean onlyReads, long aheadMillis) {
        var table = new MemoryTable(2);
        var command = Commands.command(onlyReads ? "exists" : "del", table.keyIn(0, "a"), table.keyIn(1, "b"));
        var operation =
                Operation.newBuilder().setRedis(Commands.request(command)).setIsRepeatable(onlyReads);
        table.evaluate(
                MemoryTable.NOW_MILLIS + aheadMillis,
                new Request(null, List.of(operation.build().toByteArray())));
        return table.coordinator.mayBeConfirmed();
    }

    @Test
    void aBatchWithDeclaredKeysTakesOneLockRequestToLockAndOneToWrite() {
        var outcomes = table.runAll(List.of(write("mset", a, 1, b, 2), write("rename", a, b), write("mget", a, b)));

        assertThat(texts(outcomes.get(2).getRedis())).containsExactly(null, "1");
        assertThat(table.messages).extracting(TurnMessage::partition).containsExactly(0, 1, 0, 1);
        assertThat(outcomes.get(0).getLockedAtList())
                .extracting(PartitionIndex::getPartition)
                .containsExactly(0, 1);
        assertThat(table.partitions.get(1).read(b)).contains("1");
        assertThat(table.partitions).noneMatch(partition -> LockedKeys.holdsAny(partition.applied.getLocks()));
    }

    /** Nobody would close these pins, and a client's retries would use up the table's limit. */
    @Test
    void aSnapshotPinsNothingWhileAPartitionIsKnownToBeDown() {
        table.down.add(1);
        table.run("mset", a, 1, b, 2);
        table.messages.clear();

        var outcome = table.run(Pins.take(
                Pin.newBuilder().setName(ByteString.copyFromUtf8("name")).setLifetimeMillis(60_000), SlotRange.ALL));

        assertThat(outcome.hasPinned()).isFalse();
        assertThat(table.lockRequests()).allMatch(lock -> lock.getPinsCount() == 0);
    }

    @Test
    void aSealedTableDoesNotEvenShowTheTypeOfAKey() {
        table.run("rpush", a, 1);
        var request = TransactionRequest.newBuilder();
        request.addThenOperationsBuilder()
                .getIncrementBuilder()
                .setKey(ByteString.copyFromUtf8(a))
                .setAmount(1);
        var increment = List.of(TestOperations.transaction(100, request.build()));
        assertThat(table.runAll(increment).get(0).getRejected().getReason()).isEqualTo(ErrorReason.WRONG_TYPE);

        var seal = Operation.newBuilder().setSeal(Seal.newBuilder().setAllEpoch(1));
        table.partitions.get(0).apply(MemoryTable.NOW_MILLIS, Operations.encode(seal, null));

        assertThat(table.runAll(increment).get(0).getRejected().getReason()).isEqualTo(ErrorReason.TABLE_PAUSED);
    }

    @Test
    void theUndeclaredKeysOfAWholeBatchAreLockedInOneRoundTrip() {
        var scripts = IntStream.range(0, 20)
                .mapToObj(i -> script("for n = 1, 10 do redis.call('incr', 'k" + i + "-' .. n) end"))
                .toList();

        assertThat(table.runAll(scripts)).hasSize(20).noneMatch(Outcome::hasRejected);
        assertThat(table.messages).hasSize(2 * table.partitions.size());
    }

    @Test
    void aBatchEndsBeforeItsKeysWouldLockAWholePartition() {
        var batch = IntStream.range(0, 3_000).mapToObj(i -> write("mset", "x" + i, 1, "y" + i, 1));

        assertThat(table.runAll(batch.toList())).hasSizeBetween(500, 1_500);
        assertThat(table.lockRequests()).noneMatch(LockRequest::hasAll);
    }

    @Test
    void oneRequestWithVeryManyKeysLocksWholePartitions() {
        var pairs = IntStream.range(0, 6_000).boxed().flatMap(i -> Stream.of("k" + i, "v"));

        assertThat(table.run(Stream.concat(Stream.of("mset"), pairs).toArray()).hasRejected())
                .isFalse();
        assertThat(table.lockRequests()).noneMatch(lock -> lock.getKeysCount() > 0);
        assertThat(lastTurn().roundTrips()).isLessThanOrEqualTo(2);
        assertThat(table.partitions.stream()
                        .mapToInt(each -> each.values().size())
                        .sum())
                .isEqualTo(6_000);
    }

    @Test
    void aPopFetchesLittleOfALargeCollectionAndAUnionFewRoundTrips() {
        var members = IntStream.range(0, 5_000).boxed().flatMap(i -> Stream.of(i, "member" + i));
        table.partitions
                .get(0)
                .apply(
                        MemoryTable.NOW_MILLIS,
                        write(Stream.concat(Stream.of("zadd", a), members).toArray()));
        long before = table.partitions.get(0).readBytes;

        table.run("zmpop", 2, b, a, "max");
        assertThat(table.partitions.get(0).readBytes - before).isLessThan(20_000);

        assertThat(table.run("zunionstore", b, 1, a).getRedis().getInteger()).isEqualTo(4_999);
        assertThat(lastTurn().roundTrips()).isLessThan(12);
    }

    @Test
    void aRetriedBatchGetsItsFirstOutcomesAlsoWithinOneTurn() {
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("lane"))
                .setSequence(1);
        var batch = new Request(
                stamp.build(), List.of(write(Commands.multi(List.of(command("incr", a), command("incr", b))))));

        var responses = new ArrayList<>(table.turn(batch, batch).responses());
        responses.addAll(table.turn(batch).responses());

        assertThat(responses)
                .hasSize(3)
                .allSatisfy(outcomes ->
                        assertThat(outcomes).containsExactly(responses.get(0).get(0)));
        assertThat(table.partitions.get(0).read(a)).contains("1");
    }

    // ---- partitions that are down -------------------------------------------------------------------------------

    @Test
    void onlyTheFirstTurnWaitsForAPartitionThatIsDown() {
        table.down.add(2);
        var batch = List.of(write("mset", a, 1, c, 1), write("mset", a, 2, b, 2));

        assertThat(table.runAll(batch)).extracting(Outcome::getLocked).containsExactly(true, false);
        assertThat(lastTurn().nanos()).isBetween(300_000_000L, 400_000_000L);
        assertThat(table.runAll(batch)).extracting(Outcome::getLocked).containsExactly(true, false);
        assertThat(lastTurn().nanos()).isZero();

        assertThat(table.idleFor(1_000)).isFalse();
        table.down.clear();
        assertThat(table.idleFor(1_000)).as("the lanes are told").isTrue();
        assertThat(table.runAll(batch)).noneMatch(Outcome::getLocked);
    }

    @Test
    void aRequestForAPartitionThatStaysDownFailsWithoutEffect() {
        table.down.add(2);
        table.run("mset", a, 1, c, 1);
        table.idleFor(6_000);

        var rejected = table.run(script("redis.call('set', '" + a + "', 1) redis.pcall('set', '" + c + "', 1)"))
                .getRejected();

        assertThat(rejected.getReason()).isEqualTo(ErrorReason.NO_QUORUM);
        assertThat(rejected.getMessage()).contains("partition 2", "6 s", "its nodes cannot be reached", "no effect");
        assertThat(table.partitions.get(0).read(a)).isEmpty();
    }

    // ---- limits -------------------------------------------------------------------------------------------------

    @Test
    void aChainOfDependentKeysEndsAtTheTimeLimitAndDoesNotHoldBackEarlierOutcomes() {
        table.run(script("for n = 1, 500 do redis.call('set', 'k' .. n, 'k' .. (n + 1)) end"));
        byte[] chase =
                script("redis.call('set', '" + a + "', 1) local k = 'k1' while k do k = redis.call('get', k) end");
        table.messageNanos = 100_000_000;

        assertThat(table.runAll(List.of(write("mget", a, b), chase))).hasSize(1);
        assertThat(table.run(chase).getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_SLOW);
        assertThat(lastTurn().nanos()).isLessThan(6_000_000_000L);
        assertThat(table.partitions.get(0).read(a)).isEmpty();
    }

    @Test
    void aRequestThatChangesTooMuchHasNoEffectInAnyPartition() {
        String large = "x".repeat(Commands.MAX_BYTES * 2 / 5);

        assertThat(table.run("mset", a, large, b, large, c, large).getRejected().getReason())
                .isEqualTo(ErrorReason.REQUEST_TOO_LARGE);
        assertThat(table.partitions).allMatch(partition -> partition.values().isEmpty());
    }

    @Test
    void aRequestThatAddsDataToAFullPartitionHasNoEffectInAnyPartition() {
        table.run("mset", a, 1, b, 1);
        table.partitions.get(1).diskFull = Optional.of("the disk of n2 is full");

        var outcomes = table.runAll(List.of(
                write("mset", a, 2, b, 2),
                write(Commands.multi(List.of(command("del", a), command("incr", b)))),
                script("redis.call('set', '" + a + "', 2) redis.pcall('set', '" + b + "', 2)"),
                write("mget", a, b)));

        assertThat(outcomes.subList(0, 3)).allSatisfy(outcome -> {
            assertThat(outcome.getRejected().getReason()).isEqualTo(ErrorReason.DISK_FULL);
            assertThat(outcome.getRejected().getMessage()).contains("n2");
        });
        assertThat(texts(outcomes.get(3).getRedis())).containsExactly("1", "1");

        // This request takes data out of the full partition.
        table.run("rename", b, c);
        assertThat(texts(table.run("mget", a, b, c).getRedis())).containsExactly("1", null, "1");
        assertThat(table.memory.usedBytes()).isZero();
    }

    @Test
    @Tag("slow")
    void aReadAndAWriteMayPassOverMoreRowsThanATurnKeeps() {
        // The rows share one array, so they take no memory until the coordinator copies them.
        byte[] row = StoredValue.newBuilder()
                .setValue(ByteString.copyFrom(new byte[16 << 10]))
                .build()
                .toByteArray();
        IntStream.range(0, 10_000)
                .mapToObj(i -> RowLayout.value(ByteString.copyFromUtf8("k" + i)))
                .forEach(key ->
                        table.partitions.get(RowLayout.bucketOf(key) / 64).rows.put(key, row));

        assertThat(table.run("dbsize").getRedis().getInteger()).isEqualTo(10_000);
        assertThat(table.run(write(Commands.multi(List.of(command("dbsize"), command("incr", a)))))
                        .getRedis()
                        .getElementsList())
                .map(reply -> reply.getInteger())
                .containsExactly(10_000L, 1L);
        assertThat(table.memory.usedBytes()).isZero();
    }

    /** As objects, these elements would take twice the size limit. */
    @Test
    void theReplyOfAReadMayBeAsLargeAsInOnePartition() {
        table.run("set", a, 1);
        byte[] read = write(Stream.concat(Stream.of("mget", b), Collections.nCopies(19_999, a).stream())
                .toArray());

        var outcome = table.run(Operations.with(read, Operation.newBuilder().setPacksReply(true)));

        assertThat(outcome.getPacked().getCount() + outcome.getRedis().getElementsCount())
                .isEqualTo(20_000);
    }

    @Test
    void fetchedRowsNeedWorkMemory() {
        table.run("set", a, "x".repeat(500_000));
        byte[] copy = write("copy", a, b);

        try (var others = table.memory.claim()) {
            others.add(1 << 20);
            assertThat(table.turn(new Request(null, List.of(copy))).isStarved()).isTrue();
        }

        assertThat(table.run(copy).getRedis().getInteger()).isEqualTo(1);
        assertThat(table.memory.usedBytes()).isZero();
    }

    // ---- the same results as in one partition -------------------------------------------------------------------

    @Test
    void publishedMessagesAreInTheCoordinatorsEntry() {
        var multi = Commands.multi(List.of(command("mset", a, 1, b, 1), command("publish", "news", "hello")));

        var result = table.turn(new Request(null, List.of(write(multi))));

        var published = EffectsCodec.decode(result.entry()).getPublished();
        assertThat(published.getMessagesList()).hasSize(1);
        assertThat(table.store.parse(Outcome.parser(), result.outcomes().get(0)).getPublishedIn())
                .isEqualTo(published.getSequence());
    }

    @Test
    @Simulator(minSeeds = 4)
    void commandsOnLargeCollectionsGiveTheRepliesAndChangesOfASinglePartition() {
        Seeds.each(1, seed -> {
            var random = new Random(seed);
            var split = new MemoryTable(1 + random.nextInt(8));
            var single = new MemoryState();
            for (int round = 0; round < 100; round++) {
                var batch = Stream.generate(() -> write(randomCommand(random)))
                        .limit(1 + random.nextInt(5))
                        .toList();
                var expected = single.apply(MemoryTable.NOW_MILLIS, batch);
                var actual = new ArrayList<Outcome>();
                while (actual.size() < batch.size()) {
                    actual.addAll(split.runAll(batch.subList(actual.size(), batch.size())));
                }
                assertThat(actual.stream()
                                .map(outcome ->
                                        outcome.toBuilder().clearLockedAt().build()))
                        .isEqualTo(expected);
            }
            var rows = new TreeMap<ByteString, Object>(ByteString.unsignedLexicographicalComparator());
            split.partitions.forEach(
                    partition -> partition.fields().forEach((key, fields) -> rows.put(key, fields.size())));
            assertThat(rows).isEqualTo(Maps.transformValues(single.fields(), Map::size));
        });
    }

    private static Object[] randomCommand(Random random) {
        int one = random.nextInt(3);
        int other = random.nextInt(3);
        int from = random.nextInt(300);
        List<Stream<?>> commands = List.of(
                Stream.concat(Stream.of("zadd", "z" + one), many(random).flatMap(n -> Stream.of(n % 50, "m" + n))),
                Stream.concat(Stream.of("sadd", "s" + one), many(random)),
                Stream.concat(Stream.of("rpush", "l" + one), many(random)),
                Stream.concat(Stream.of("hset", "h" + one), many(random).flatMap(n -> Stream.of("f" + n, n))),
                Stream.of("setrange", "t" + one, from * 200, "x".repeat(from * 30)),
                Stream.of("zrangestore", "z" + one, "z" + other, from / 3, from, "rev"),
                Stream.of("zrange", "z" + one, 40, from % 40, "byscore", "rev", "limit", from / 10, from),
                Stream.of("zinterstore", "z" + one, 2, "z" + other, "s" + one),
                Stream.of("zunionstore", "z" + one, 2, "z" + other, "z" + one, "aggregate", "max"),
                Stream.of("zmpop", 2, "z" + one, "z" + other, "max", "count", 1 + from),
                Stream.of("zrank", "z" + one, "m" + from),
                Stream.of("sdiffstore", "s" + one, "s" + other, "s" + (other + 1) % 3),
                Stream.of("smove", "s" + one, "s" + other, from),
                Stream.of("sort", "s" + one, "get", "h" + other + "->f" + from, "get", "#", "store", "l" + one),
                Stream.of("lmove", "l" + one, "l" + other, "right", "left"),
                Stream.of("lrem", "l" + one, -2, from),
                Stream.of("ltrim", "l" + one, from / 10, -from / 10 - 1),
                Stream.of("lrange", "l" + one, -from, -1),
                Stream.of("hgetall", "h" + one),
                Stream.of("copy", "h" + one, "h" + other, "replace"),
                Stream.of("rename", "l" + one, "l" + other),
                Stream.of("bitop", "xor", "t" + one, "t" + other, "t" + one),
                Stream.of("xadd", "x" + one, "maxlen", 20, "*", "field", "v".repeat(from)),
                Stream.of("xrevrange", "x" + one, "+", "-", "count", 1 + from / 10),
                Stream.of("del", "z" + one, "t" + other),
                from < 30 ? Stream.of("flushdb") : Stream.of("dbsize"));
        return commands.get(random.nextInt(commands.size())).toArray();
    }

    private static Stream<Integer> many(Random random) {
        return random.ints(1 + random.nextInt(300), 0, 1_000).boxed();
    }
}

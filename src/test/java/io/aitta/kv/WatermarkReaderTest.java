package io.aitta.kv;

import static io.aitta.kv.Commands.command;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.Watermark;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionRequest;
import io.aitta.redis.DividedCommands;
import io.aitta.redis.commands.Replies;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The replies, the costs and the limits of reads by watermark. {@link TurnSimulationTest} checks their consistency. */
class WatermarkReaderTest {
    private static final SlotMap SLOTS = new SlotMap(Map.of(0, SlotRange.evenPart(0, 2), 1, SlotRange.evenPart(1, 2)));

    /** Serves both partitions, and gives the replies of an unsplit table. The keys a and b are in different partitions. */
    private final MemoryState state = new MemoryState();

    private final AppliedRemovals removals = new AppliedRemovals(new RemovalHistory(1 << 20), 0);
    private final Map<Integer, Watermark> watermarks = new HashMap<>();
    private final WorkMemory memory = new WorkMemory(1 << 20);

    private long nowMillis = MemoryTable.NOW_MILLIS;
    private Runnable beforeRequest = () -> {};
    private int requests;

    @Test
    void theRepliesAreThoseOfOnePartition() {
        write("set", "a", "v".repeat(40_000), "px", 500);
        write("hset", "b", "f", 1);
        write("set", "c", "");
        write("set", "gone", 1, "px", 1);
        nowMillis += 10;
        var commands = List.of(
                command("mget", "a", "b", "c", "c", "gone", "d"),
                command("exists", "a", "a", "b", "gone"),
                command("touch", "a", "d"),
                command("get", "b"),
                command("pttl", "a"),
                command("hgetall", "b"),
                command("getrange", "a", 1, 2));
        var gets = Stream.concat(commands.stream().map(Commands::request), Stream.of(Commands.multi(commands)))
                .map(request -> GetOperation.newBuilder().setRedis(request).build())
                .toList();

        assertThat(read(gets.stream().map(get -> DividedCommands.of(get, SLOTS)).toArray(DividedRead[]::new)))
                .isEqualTo(gets.stream()
                        .map(get -> DividedRead.outcomeOf(state.get(get, nowMillis)))
                        .toList());
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b", "missing", "hash"})
    void aGrpcTransactionHasTheResponseOfOnePartition(String compared) {
        write("set", "a", 1, "px", 500);
        write("set", "b", 2);
        write("hset", "hash", "f", 1);
        var request = TransactionRequest.newBuilder();
        request.addComparesBuilder()
                .setKey(ByteString.copyFromUtf8(compared))
                .getConditionBuilder()
                .setValue(ByteString.copyFromUtf8("2"));
        request.addThenOperationsBuilder().getGetBuilder().setKey(ByteString.copyFromUtf8("a"));
        request.addElseOperationsBuilder().getGetBuilder().setKey(ByteString.copyFromUtf8("d"));
        var operation = Operation.newBuilder()
                .setTransaction(request)
                .setTable(Commands.TABLE)
                .build();

        assertThat(read(DividedRead.ofTransaction(operation, SLOTS)))
                .isEqualTo(state.apply(nowMillis, operation.toByteArray()));
    }

    @Test
    void removalsAndExpiryOfOtherKeysCostNoPass() {
        write("set", "a", 1, "px", 60_000);
        var mget = divide(
                Stream.concat(Stream.of("mget", "a"), IntStream.range(0, 500).boxed())
                        .toArray());
        read(mget);
        beforeRequest = () -> {
            write("set", "deleted", 1);
            write("del", "deleted");
            write("set", "expired", 1, "px", 1);
            nowMillis += 5;
            apply(Operations.removeExpired(10));
        };

        assertThat(read(mget)).hasSize(1);
        assertThat(requests).isEqualTo(2);
    }

    @Test
    void aFieldThatHasExpiredSinceTheWatermarkCountsAsChanged() {
        write("hset", "a", "f", 1, "g", 2);
        write("hpexpire", "a", 5, "fields", 1, "f");
        read(divide("hgetall", "a"));
        nowMillis += 10;

        assertThat(read(divide("hgetall", "a"))).isEmpty();
        assertThat(read(divide("hgetall", "a"))).hasSize(1);
    }

    /** The turn may see the key alive, and commit after the reader has got another of the turn's keys. */
    @Test
    void aKeyThatHasExpiredWhileItWasLockedCountsAsChanged() {
        write("set", "a", 1, "px", 5);
        lock(1, "a");
        nowMillis += 10;
        lock(1, "d");
        read(divide("get", "{a}other"));
        lock(2);

        assertThat(read(divide("get", "a"))).isEmpty();
        assertThat(read(divide("get", "a"))).hasSize(1);
    }

    @Test
    void aKeyThatIsWrittenConstantlyEndsThePassesAndThePipeline() {
        beforeRequest = () -> write("incr", "a");

        assertThat(read(divide("mget", "a", "b"))).isEmpty();
        assertThat(requests).isEqualTo(2 * WatermarkReader.MAX_PASSES);
        assertThat(read(divide("get", "b"), divide("get", "d"), divide("get", "a"), divide("get", "b")))
                .hasSize(2);
    }

    @Test
    void aLargeReadArrivesInPagesWithinItsMemoryAndItsLimit() {
        write("mset", "a", "a".repeat(1_000), "b", "b".repeat(1_000));
        var mget = command(Stream.concat(
                        Stream.of("mget"), IntStream.range(0, 5_000).mapToObj(i -> i % 2 == 0 ? "a" : "b"))
                .toArray());
        var get = Commands.read(mget).toBuilder().setMaxReplyBytes(8 << 20);
        get.getRedisBuilder().getTableBuilder().setMaxRequestBytes(8 << 20);

        var outcome = read(DividedCommands.of(get.build(), SLOTS)).get(0);
        assertThat(outcome.equals(DividedRead.outcomeOf(state.get(get.build(), nowMillis))))
                .isTrue();
        assertThat(requests).isBetween(16, 24);

        assertThat(read(DividedCommands.of(Commands.read(mget), SLOTS)))
                .as("above the limit")
                .isEmpty();
        memory.claim().add(1);
        assertThat(read(DividedCommands.of(get.build(), SLOTS)))
                .as("beside another large read")
                .isEmpty();
    }

    @Test
    void thePrecheckOfABlockingCommandHasAnOutcomeOnlyIfItFindsNothing() {
        var pop = DividedCommands.ofPrecheck(Commands.request(command("brpop", "a", "b", 0)), SLOTS);
        var xread = divide("xread", "streams", "a", "b", 5, 5);
        assertThat(read(pop)).hasSize(1);

        write("xadd", "b", 5, "f", "v");
        assertThat(read(pop)).isEmpty();
        assertThat(read(xread)).extracting(Outcome::getRedis).containsExactly(Replies.NIL_ARRAY);
        write("xadd", "b", 6, "f", "v");
        assertThat(read(xread)).isEmpty();
    }

    @Test
    void computationsAndUndeclaredKeysKeepTheCoordinator() {
        assertThat(divide("sinter", "a", "b")).isNull();
        assertThat(divide("sort_ro", "a", "by", "{a}*")).isNull();
        assertThat(divide("dbsize")).isNull();
    }

    @Test
    void theCoordinatorDoesNotLogTheReplyOfARepeatableRead() {
        var table = new MemoryTable(2);
        table.run("mset", "a", "v".repeat(10_000), "b", 1);
        byte[] read = Operations.with(
                Commands.write("mget", "a", "b"), Operation.newBuilder().setIsRepeatable(true));
        var stamp = SessionStamp.newBuilder()
                .setClientId(ByteString.copyFromUtf8("lane"))
                .setSequence(1)
                .build();
        var batch = new Evaluator.Request(stamp, List.of(read, Commands.write("incr", "b")));

        var first = table.turn(batch);
        var retry = table.turn(batch);

        assertThat(first.outcomes().get(0).length).isGreaterThan(10_000);
        assertThat(first.entry().length).isLessThan(1_000);
        assertThat(state.parse(Outcome.parser(), retry.outcomes().get(0))
                        .getRejected()
                        .getReason())
                .isEqualTo(ErrorReason.NO_PRIMARY);
        assertThat(WriteDelay.mustBeSentAgain(retry.outcomes().get(0))).isFalse();
        assertThat(retry.outcomes().get(1)).isEqualTo(first.outcomes().get(1));
    }

    private static DividedRead divide(Object... arguments) {
        return DividedCommands.of(Commands.read(command(arguments)), SLOTS);
    }

    private void lock(int turn, String... lockedKeys) {
        var operation = Operation.newBuilder();
        operation.getLockBuilder().getTurnBuilder().setTerm(1).setCounter(turn);
        Stream.of(lockedKeys).map(ByteString::copyFromUtf8).forEach(operation.getLockBuilder()::addKeys);
        apply(operation.build().toByteArray());
    }

    private void write(Object... arguments) {
        apply(Commands.write(arguments));
    }

    private void apply(byte[] operation) {
        state.apply(nowMillis, operation);
        state.entries.forEach(entry -> removals.beforeApply(0, EffectsCodec.decode(entry)));
    }

    private List<Outcome> read(DividedRead... reads) {
        try (var claim = memory.claim()) {
            var reader = new WatermarkReader(List.of(reads), watermarks::get, claim);
            var due = new ArrayDeque<>(reader.begin());
            for (requests = 0; !reader.isDone(); requests++) {
                beforeRequest.run();
                var request = due.remove();
                var source = new MemorySource(state, state.applied.build(), LockedKeys.NONE, nowMillis, false);
                var response = WatermarkCheck.serve(request.message(), source, removals);
                watermarks.put(request.partition(), response.getWatermark());
                due.addAll(reader.onResponse(request.partition(), response));
            }
            return reader.finish(nowMillis);
        }
    }
}

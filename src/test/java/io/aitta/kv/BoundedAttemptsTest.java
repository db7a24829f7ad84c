package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.kv.Evaluator.Request;
import io.aitta.kv.coordinator.TurnMessage;
import io.aitta.kv.coordinator.TurnSummary;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** What the coordinator does with an operation whose keys or rows it cannot guess. */
class BoundedAttemptsTest {
    private static final long MILLI = 1_000_000;
    private static final String CHASE =
            "local k, n = 'k1', 0 while k do k, n = redis.call('get', k), n + 1 end return n";

    /** Scripts measure their time limit in real time, which a slow machine must not reach. */
    private final MemoryTable table = new MemoryTable(4, 3_600_000 * MILLI);

    private final String a = table.keyIn(0, "a");

    private static byte[] script(String source) {
        return Commands.write(Commands.request(Commands.script(source)));
    }

    private TurnSummary lastTurn() {
        return Iterables.getLast(table.turns);
    }

    /** Creates a chain of keys, and returns a script that writes {@link #a} and then follows the chain. */
    private byte[] chase() {
        table.run(script("for n = 1, 500 do redis.call('set', 'k' .. n, 'k' .. (n + 1)) end"));
        return script("redis.call('incr', '" + a + "') " + CHASE);
    }

    /** Creates a hash in which each field names the next one, and returns a script that follows the fields. */
    private byte[] chaseFields() {
        table.run(script("for n = 1, 3000 do redis.call('hset', 'h', n, n + 1) end"));
        table.messages.clear();
        return script("local f = 1 for i = 1, 3000 do f = redis.call('hget', 'h', f) + 0 end return f");
    }

    @Test
    void aChainOfKeysLocksTheTableAfterThreeGuesses() {
        assertThat(table.run(chase()).getRedis().getInteger()).isEqualTo(501);

        assertThat(lastTurn().reruns()).isEqualTo(4);
        assertThat(lastTurn().hasLockedTable()).isTrue();
        assertThat(table.partitions.get(0).read(a)).contains("1");
    }

    @Test
    void replicasOnTheCoordinatorsNodeMakeTheFirstGuessRight() {
        table.local = partition -> true;

        assertThat(table.run(chase()).getRedis().getInteger()).isEqualTo(501);

        assertThat(lastTurn().reruns()).isEqualTo(1);
        assertThat(table.lockRequests()).noneMatch(LockRequest::hasAll);
    }

    @Test
    void aPipelineWhoseKeysComeFromOneCounterIsGuessedAsAWhole() {
        table.run("set", "id", 1_000);
        var jobs = Collections.nCopies(20, script("redis.call('set', 'job:' .. redis.call('incr', 'id'), 1)"));

        assertThat(table.runAll(jobs)).hasSize(20);

        assertThat(lastTurn().reruns()).isEqualTo(2);
    }

    @Test
    void aPipelineWhoseKeysCannotBeGuessedLocksTheTableOnce() {
        chase();
        table.run("set", "at", "k1");
        var hops =
                Collections.nCopies(20, script("redis.call('set', 'at', redis.call('get', redis.call('get', 'at')))"));

        assertThat(table.runAll(hops)).hasSize(20);

        assertThat(lastTurn().reruns()).isEqualTo(8);
        assertThat(table.run("get", "at").getRedis().getText().toStringUtf8()).isEqualTo("k21");
    }

    @Test
    void aChainOfElementsLocksOnlyItsKeyAndReadsAheadOnlyWithinThatKey() {
        assertThat(table.run(chaseFields()).getRedis().getInteger()).isEqualTo(3_001);

        assertThat(table.lockRequests()).noneMatch(LockRequest::hasAll);
        assertThat(lastTurn().roundTrips()).isLessThan(100);
        byte[] prefix = RowLayout.field(ByteString.copyFromUtf8("h"), ByteString.EMPTY);
        var ofKey = ByteString.copyFrom(prefix, 0, prefix.length - 1);
        assertThat(Iterables.filter(table.messages, TurnMessage.ReadRows.class))
                .flatMap(read -> read.rows().getRangesList())
                .isNotEmpty()
                .allMatch(range ->
                        range.getFrom().startsWith(ofKey) && range.getTo().startsWith(ofKey));
    }

    @Test
    void aPartitionThatIsDownDoesNotFailALastAttemptThatDoesNotNeedIt() {
        table.run(script("for n = 1, 50 do redis.call('set', '{" + a + "}' .. n, n + 1) end"));
        table.down.add(2);

        var outcome = table.run(
                script("local n = 1 for i = 1, 50 do n = redis.call('get', '{" + a + "}' .. n) end return n + 0"));

        assertThat(outcome.getRedis().getInteger()).isEqualTo(51);
        assertThat(lastTurn().hasLockedTable()).isTrue();
    }

    @Test
    void aPartitionThatFailsDuringTheLastAttemptSetsTheRequestAside() {
        byte[] chase = chase();
        table.onWaitingRead = () -> table.down.add(2);
        assertThat(table.run(chase).getLocked()).isTrue();

        table.onWaitingRead = () -> {};
        table.down.clear();
        assertThat(table.idleFor(1_000)).as("the lanes are told").isTrue();
        assertThat(table.run(chase).getRedis().getInteger()).isEqualTo(501);
        assertThat(table.partitions.get(0).read(a)).contains("1");
    }

    /** Each check of the time takes 200 ms, so one run takes two thirds of the time limit. */
    @Test
    void aSlowScriptWithDeclaredKeysDoesNotRunTwiceForARowAtItsEnd() {
        chaseFields();
        var slow = Commands.script("for i = 1, 3000 do redis.call('get', KEYS[1]) redis.call('hlen', KEYS[2]) end"
                        + " return redis.call('hincrby', KEYS[2], 7, 1)")
                .toBuilder()
                .setArguments(2, ByteString.copyFromUtf8("2"))
                .addAllArguments(Commands.command(a, "h").getArgumentsList());
        table.tickNanos = 200 * MILLI;

        assertThat(table.run(Commands.write(Commands.request(slow.build())))
                        .getRedis()
                        .getInteger())
                .isEqualTo(9);

        assertThat(lastTurn().nanos()).isGreaterThan(2_400_000 * MILLI);
        assertThat(lastTurn().hasLockedTable()).isFalse();
    }

    /** Three round trips take more than the guessing time, and twelve take the whole time limit. */
    @Test
    void independentKeysAreFetchedTogetherEvenIfRoundTripsAreSlow() {
        table.run(script("for n = 1, 500 do redis.call('sadd', 'ids', n) redis.call('set', 'at:' .. n, n) end"));
        var distant = table.withLimit(1_200 * MILLI);
        distant.messageNanos = 100 * MILLI;

        assertThat(distant.run("sort", "ids", "by", "at:*", "store", a)
                        .getRedis()
                        .getInteger())
                .isEqualTo(500);
    }

    @Test
    void aRequestIsRejectedBeforeItsClientsDeadline() {
        byte[] chase = chase();
        table.messageNanos = 10 * MILLI;

        var result = table.turn(
                new Request(null, List.of(chase), List.of(), Set.of(), List.of(table.nanos + 1_000 * MILLI)));

        assertThat(table.store
                        .parse(Outcome.parser(), result.outcomes().get(0))
                        .getRejected()
                        .getReason())
                .isEqualTo(ErrorReason.DEADLINE_EXCEEDED);
        assertThat(lastTurn().nanos()).isBetween(850 * MILLI, 950 * MILLI);
        assertThat(table.partitions.get(0).read(a)).isEmpty();
    }

    @Test
    void aCoordinatorThatStopsDuringAnAttemptReleasesTheMemoryAtTheAttemptsEnd() {
        byte[] chase = chaseFields();
        var attempt = table.untilWaitingAttempt(chase);
        var usedAfterStop = new ArrayList<Long>();
        table.onWaitingRead = () -> {
            if (table.memory.usedBytes() > 0) {
                table.coordinator.close();
                usedAfterStop.add(table.memory.usedBytes());
            }
        };

        attempt.run(table);

        assertThat(usedAfterStop).as("no further read").singleElement().isNotEqualTo(0L);
        assertThat(table.memory.usedBytes()).isZero();
    }

    @Test
    void aScriptTakesTheSameRandomBranchInItsPartitionAndAtTheCoordinator() {
        var sample = Commands.script(
                "if math.random() < 0.2 then return redis.call('incr', '" + table.keyIn(1, "b") + "') end return 0");
        long taken = 0;
        for (int seed = 1; seed <= 400; seed++) {
            byte[] call = Commands.write(DataCommands.withSeed(Commands.request(sample).toBuilder(), seed)
                    .build());
            if (table.partitions
                    .get(0)
                    .apply(MemoryTable.NOW_MILLIS, call)
                    .get(0)
                    .hasRejected()) {
                assertThat(table.run(call).getRedis().getInteger()).isEqualTo(++taken);
            }
        }
        assertThat(taken).isBetween(55L, 105L);
    }

    @Test
    void aRerunWithoutNewLocksKeepsItsTimeAndItsRandomNumbers() {
        chaseFields();

        var request = Commands.request(
                Commands.script("return redis.call('hget', 'h', redis.call('time')[2] .. math.random(1000000))"));
        table.run(Commands.write(DataCommands.withSeed(request.toBuilder(), 1).build()));

        assertThat(lastTurn().reruns())
                .as("one for the key, and one for the field")
                .isEqualTo(2);
    }
}

package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.RedisReply;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** What differs from one command to the next in Redis also differs here, although commands are evaluated in batches. */
class LogClockTest {
    private static final long NOW_MILLIS = 1_700_000_000_000L;
    private static final RedisCommand TIME = Commands.command("time");

    private final MemoryState state = new MemoryState();

    private List<RedisReply> repeat(int times, long nowMillis, RedisCommand command) {
        return state.apply(nowMillis, Collections.nCopies(times, Commands.write(Commands.request(command)))).stream()
                .map(Outcome::getRedis)
                .toList();
    }

    private static long micros(RedisReply time) {
        var parts = Commands.texts(time);
        assertThat(Long.parseLong(parts.get(1))).isBetween(0L, 999_999L);
        return Long.parseLong(parts.get(0)) * 1_000_000 + Long.parseLong(parts.get(1));
    }

    @Test
    void timeIncreasesWithinABatchAndAcrossFailoversToSlowerClocks() {
        var replies = new ArrayList<RedisReply>();
        for (long behindMillis : List.of(0, 0, 3_000)) {
            replies.addAll(repeat(1_100, NOW_MILLIS - behindMillis, Commands.script("return redis.call('time')")));
            replies.addAll(repeat(3, NOW_MILLIS - behindMillis, TIME));
            state.reload();
        }

        var times = replies.stream().map(LogClockTest::micros).toList();
        assertThat(times).isSorted().doesNotHaveDuplicates().startsWith(NOW_MILLIS * 1_000);
        assertThat(state.timestampMillis)
                .isEqualTo(times.get(times.size() - 1) / 1_000)
                .isEqualTo(NOW_MILLIS + 5);
    }

    @Test
    void whileTheTimeIsInDoubtATimeToLiveCountsFromTheLatestTime() {
        var evaluator = new EvaluatorBuilder(state, state.applied.build()).build();
        evaluator.doubtTime(5_000);
        var writes = List.of(
                Commands.write("psetex", "redis", 100, ""),
                Operations.set(ByteString.copyFromUtf8("grpc"), ByteString.EMPTY, 100, null),
                Commands.write("set", "absolute", "", "PXAT", NOW_MILLIS + 100));

        var effects = EffectsCodec.decode(
                evaluator.evaluate(writes, NOW_MILLIS, SizeLimits.BATCH).entry());

        assertThat(effects.getTimestampMillis()).isEqualTo(NOW_MILLIS);
        assertThat(effects.getChangesList().stream().map(change -> change.getExpiresAtMillis() - NOW_MILLIS))
                .containsExactly(5_100L, 5_100L, 100L);
    }

    @Test
    void timeHasTheMicrosecondsOfTheWallClock() {
        var evaluator = new EvaluatorBuilder(state, state.applied.build()).build();
        var request = List.of(new Evaluator.Request(null, List.of(Commands.write("time"))));

        var times = Stream.of(123, 456, 300, 1_789)
                .map(wall -> evaluator.evaluateAtMicros(request, NOW_MILLIS * 1_000 + wall, 0, SizeLimits.BATCH, 1))
                .map(result -> state.parse(Outcome.parser(), result.outcomes().get(0)))
                .map(outcome -> micros(outcome.getRedis()) - NOW_MILLIS * 1_000);

        assertThat(times).containsExactly(123L, 456L, 457L, 1_789L);
    }

    @Test
    void theTimeOfAWrongClockIsAbandoned() {
        repeat(1, NOW_MILLIS + 3_600_000, TIME);
        state.reload();

        assertThat(micros(repeat(1, NOW_MILLIS, TIME).get(0))).isEqualTo(NOW_MILLIS * 1_000);
    }

    @Test
    void aTransactionHasOneTimeForExpiryStreamIdsAndTime() {
        repeat(1_000, NOW_MILLIS, TIME);

        var replies = state.apply(
                        NOW_MILLIS,
                        Commands.write(Commands.multi(List.of(
                                Commands.command("xadd", "stream", "*", "f", "v"),
                                Commands.command("set", "k", "v", "px", 100),
                                Commands.command("pexpiretime", "k"),
                                TIME,
                                Commands.script("return redis.call('time')")))))
                .get(0)
                .getRedis();

        long millis = NOW_MILLIS + 1;
        assertThat(replies.getElements(0).getText().toStringUtf8()).isEqualTo(millis + "-0");
        assertThat(replies.getElements(2).getInteger()).isEqualTo(millis + 100);
        assertThat(micros(replies.getElements(3))).isEqualTo(millis * 1_000);
        assertThat(replies.getElements(4)).isEqualTo(replies.getElements(3));
    }

    @Test
    void randomMembersDifferBetweenEntriesOfOneMillisecondThatWriteNothing() {
        state.apply(
                NOW_MILLIS,
                Commands.write(Stream.concat(
                                Stream.of("sadd", "set"),
                                IntStream.range(0, 100).boxed())
                        .toArray()));

        var members = Stream.generate(
                        () -> repeat(1, NOW_MILLIS, Commands.script("return redis.call('srandmember', 'set')")))
                .limit(30);

        assertThat(members.distinct()).hasSizeGreaterThan(15);
    }

    @Test
    void randomNumbersDifferBetweenTheScriptsOfABatch() {
        assertThat(repeat(20, NOW_MILLIS, Commands.script("return tostring(math.random())")))
                .doesNotHaveDuplicates();
    }

    /** Scripts seed with a counter or the time, and take the first number. The numbers are those of Redis 7.0. */
    @Test
    void aSeedGivesTheRandomNumbersOfRedis() {
        var numbers = repeat(
                1,
                NOW_MILLIS,
                Commands.script(
                        "local all = {} for _, seed in ipairs({1, 2, 3, -5, 1700000000123456}) do math.randomseed(seed)"
                                + " all[#all + 1] = math.random(1000) .. ' ' .. math.random(-9, 9) end return all"));

        assertThat(Commands.texts(numbers.get(0))).containsExactly("42 -1", "913 -6", "784 7", "817 -5", "388 5");
    }
}

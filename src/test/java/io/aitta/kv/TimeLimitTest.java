package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.TimeLimit;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.RedisCommand;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Operations that read few rows, but would compute for long. */
@Tag("slow")
class TimeLimitTest {
    private static final String TOO_SLOW = "the request exceeded the time limit of 5000 ms";

    private static final long TICK_NANOS = 125_000_000;

    private final MemoryRedis redis = new MemoryRedis();

    @Test
    void aTransactionOfSlowCommandsHasNoEffect() {
        var commands = new ArrayList<RedisCommand>(List.of(Commands.command("set", "k", "a")));
        commands.addAll(Collections.nCopies(100, Commands.command("lcs", "k", "k", "len")));
        redis.state.tickNanos = TICK_NANOS;
        var outcome =
                redis.state.apply(1, Commands.write(Commands.multi(commands))).get(0);
        assertThat(outcome.getRejected().getMessage()).contains(TOO_SLOW);
        assertThat(redis.call("exists k")).isEqualTo(0L);
    }

    /** Each command takes a few ticks, and 20,000 of them take more than 5 s. */
    @Test
    void aScriptEarnsTimeOnlyByChangingDifferentRows() {
        redis.state.tickNanos = 100_000;
        String reads = " redis.call('exists', 'a', 'b', 'c', 'd') end return 1";
        assertThat(eval("for i = 1, 20000 do redis.call('set', 'same', i)" + reads))
                .contains(TOO_SLOW);
        assertThat(eval("for i = 1, 20000 do redis.call('set', i, i)" + reads)).isEmpty();
        assertThat(redis.call("exists same 1 20000")).isEqualTo(2L);
    }

    @Test
    void theTimeThatAScriptCanEarnIsLimited() {
        redis.state.tickNanos = 100_000;
        assertThat(eval("for i = 1, 200000 do redis.call('set', i, i) redis.call('exists', 'a', 'b', 'c', 'd') end"))
                .contains(TOO_SLOW + " and the 55000 ms that its changes had earned");
    }

    /** If the script were left for the next entry, its deadline could have passed by then. */
    @Test
    void aSlowScriptIsNotDiscardedForBeingTooLargeToShareAnEntry() {
        var operations = List.of(
                Commands.write("set", "k", "v"),
                script("for i = 1, 5000 do redis.call('set', i, ('x'):rep(200), 'get') end"));
        redis.state.tickNanos = 100_000;
        assertThat(redis.state.evaluate(1, operations)).hasSize(2).noneMatch(Outcome::hasRejected);
    }

    /** The last attempt of a script whose rows were not loaded. The partition would wait for all the earned time. */
    @Test
    void earnedTimeCannotBeSpentOnWaitingForTheDiskAndTheAdviceWorks() {
        assertThat(evalOnSlowDisk(8_000, TimeLimit.DEFAULT_NANOS))
                .contains(TOO_SLOW + " while it read rows from the disk", "split it, or raise");
        assertThat(evalOnSlowDisk(4_000, TimeLimit.DEFAULT_NANOS)).isEmpty();
        assertThat(evalOnSlowDisk(8_000, 2 * TimeLimit.DEFAULT_NANOS)).isEmpty();
    }

    /** Runs a script that reads and changes rows. Each read takes a millisecond, which is what each change earns. */
    private static String evalOnSlowDisk(int rows, long limitNanos) {
        var nanos = new AtomicLong();
        var store = new MemoryState();
        var slowStore = new RowReader() {
            @Override
            public byte[] get(byte[] key) {
                nanos.addAndGet(1_000_000);
                return store.get(key);
            }

            @Override
            public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
                return store.visit(from, to, reverse, visitor);
            }

            @Override
            public Failure corrupt(String evidence) {
                return store.corrupt(evidence);
            }
        };
        var slowDisk = new Deferral() {
            @Override
            public <T> T withoutWaiting(Supplier<T> evaluation) {
                throw new AssertionError("an operation without a tag is never deferred");
            }

            @Override
            public BooleanSupplier prefetch(byte[] operation) {
                return () -> true;
            }

            @Override
            public boolean isDiskSlow() {
                return true;
            }
        };
        var result = new EvaluatorBuilder(slowStore, store.applied.build())
                .timedBy(new TimeLimit(limitNanos, nanos::get))
                .deferring(slowDisk)
                .build()
                .evaluate(List.of(script("for i = 1, " + rows + " do redis.call('incr', i) end")), 1, Long.MAX_VALUE);
        return store.parse(Outcome.parser(), result.outcomes().get(0))
                .getRejected()
                .getMessage();
    }

    /** Returns the message of the rejection; empty if there is none. */
    private String eval(String source) {
        return redis.state.apply(1, script(source)).get(0).getRejected().getMessage();
    }

    private static byte[] script(String source) {
        var request = Commands.request(Commands.script(source)).toBuilder();
        request.getTableBuilder().setMaxRequestBytes(SizeLimits.DEFAULT_REQUEST);
        return Commands.write(request.build());
    }

    @Test
    void lookupsInMissingSetsAreSubjectToTheTimeLimit() {
        redis.call("sadd k" + IntStream.range(0, 10).mapToObj(i -> " " + i).collect(Collectors.joining()));
        redis.state.tickNanos = TICK_NANOS;
        assertThat(redis.call("zdiff 11 k" + " missing".repeat(10))).asString().contains(TOO_SLOW);
    }

    @Test
    void matchingALongMemberIsSubjectToTheTimeLimit() {
        redis.call("sadd k " + "a".repeat(450_000));
        redis.state.tickNanos = TICK_NANOS;
        assertThat(redis.call("sscan k 0 match *ab")).asString().contains(TOO_SLOW);
    }

    @Test
    void pausesOfTheProcessDoNotAbortASmallOperation() {
        redis.state.tickNanos = 1000 * TICK_NANOS;
        assertThat(redis.call("incr k")).isEqualTo(1L);
    }

    /** The Redis port would repeat a request that is too large key by key, which is not atomic. */
    @Test
    void aSlowRequestDoesNotCountAsTooLarge() {
        redis.state.tickNanos = TICK_NANOS;
        String keys = IntStream.range(0, 200).mapToObj(i -> " " + i).collect(Collectors.joining());
        var outcome = redis.state
                .apply(1, Commands.write((Object[]) ("del" + keys).split(" ")))
                .get(0);
        assertThat(outcome.getRejected().getReason()).isEqualTo(ErrorReason.REQUEST_TOO_SLOW);
    }
}

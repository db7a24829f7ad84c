package io.aitta.redis;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.MemoryRedis;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** What {@link Redis8DifferentialTest} cannot compare: time and replicated forms. */
class Redis8Test {
    private final MemoryRedis redis = new MemoryRedis();

    @Test
    void anIdempotentIdExpiresAndLeavesNoRows() {
        redis.nowMillis = 1_000;
        assertThat(redis.call("xadd s maxlen 0 idmp first i * f v")).isEqualTo("1000-0");
        int rows = redis.state.fields().values().iterator().next().size();
        redis.nowMillis = 100_999;
        assertThat(redis.call("xadd s maxlen 0 idmp first i * f v")).isEqualTo("1000-0");
        redis.nowMillis = 101_000;
        assertThat(redis.call("xadd s maxlen 0 idmp first i * f v")).isEqualTo("101000-0");
        redis.nowMillis = 300_000;
        redis.call("xadd s maxlen 0 idmp second j * f v");
        assertThat(redis.state.fields().values().iterator().next()).hasSize(rows);
    }

    @Test
    void redisDecidesWhetherAReplicatedEntryIsADuplicate() {
        redis.call("follow start run 0");
        redis.call("replay run 0 1 8 xadd s idmp p i 1-0 f v 2 8 xadd s idmp p i 2-0 f v");
        redis.nowMillis = 1_000_000;
        redis.call("replay run 2 3 8 xadd s idmp p i * f v");
        assertThat(redis.call("xrange s - +")).hasToString("[[1-0, [f, v]], [2-0, [f, v]]]");
    }

    @Test
    void claimTakesReleasedEntriesThenTheLongestIdleThenNewOnes() {
        redis.nowMillis = 1_000;
        Stream.of(1, 2, 3, 4, 5, 6).forEach(id -> redis.call("xadd s " + id + " f v"));
        Stream.of(
                        "xgroup create s g 0",
                        "xreadgroup group g a count 5 streams s >",
                        "xclaim s g a 0 1 idle 100",
                        "xclaim s g a 0 2 idle 200",
                        "xnack s g fail ids 2 5 4")
                .forEach(redis::call);
        assertThat(redis.call("xreadgroup group g b claim 100 streams s >"))
                .hasToString(
                        "[[s, [[5-0, [f, v], 1000, 1], [4-0, [f, v], 1000, 1], [2-0, [f, v], 200, 2], [1-0, [f, v], 100, 2], [6-0, [f, v], 0, 0]]]]");
        assertThat(redis.call("xreadgroup group g b block 0 claim 100 streams s >"))
                .asString()
                .contains("CLAIM needs a BLOCK timeout");
    }

    @Test
    void indexesOfArraysHave64Bits() {
        redis.call("armset a 1 low 18446744073709551614 high");
        assertThat(redis.call("arlen a")).isEqualTo("18446744073709551615");
        assertThat(redis.call("argetrange a 18446744073709551614 18446744073709551613"))
                .hasToString("[high, null]");
        redis.call("arseek a 18446744073709551615");
        redis.call("restore", "b", "0", (String) redis.call("dump a"));
        assertThat(redis.call("arnext b")).isNull();
        assertThat(redis.call("arinsert b v")).isEqualTo("-ERR insert index overflow");
        assertThat(redis.call("ardelrange b 18446744073709551614 0")).isEqualTo(2L);
    }
}

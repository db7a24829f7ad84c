package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What {@link Redis8DifferentialTest} cannot compare: time, replicated forms, and the cluster version. */
class Redis8Test {
    private final MemoryRedis redis = new MemoryRedis();

    @ParameterizedTest
    @ValueSource(
            strings = {
                "hsetex k fields 1 f v",
                "hgetex k fields 1 f",
                "hgetdel k fields 1 f",
                "hexpire k 1 fields 1 f nx",
                "msetex 1 k v",
                "delex k",
                "digest k",
                "increx k",
                "set k v ifne w",
                "bitop one k a",
                "zunion 1 a aggregate count",
                "arset k 0 v",
                "geosearch k bypolygon 3 0 0 1 1 2 0",
                "xadd k acked * f v",
                "xadd k idmpauto p * f v",
                "xtrim k maxlen 1 delref",
                "xdelex k ids 1 1",
                "xackdel k g ids 1 1",
                "xnack k g fail ids 1 1",
                "xcfgset k idmp-maxsize 1",
                "xidmprecord k p i 1",
                "xreadgroup group g c claim 1 streams k >",
                "restorepart k 0 array 0 replace 2 0 v",
                "restorepart k 0 stream 0 replace 5 idempotency 1 1 0 0",
                "follow start run 0"
            })
    void newCommandsNeedClusterVersion2(String command) {
        redis.clusterVersion = 1;
        assertThat(redis.call(command)).asString().contains("needs cluster version 2");
        assertThat(redis.state.values()).isEmpty();
    }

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

    /** The evaluator of {@link MemoryState} knows no cluster version, so it counts as 1. */
    @Test
    void theImporterOfTheFirstReleaseContinuesUntilTheUpgradeIsFinalized() {
        redis.clusterVersion = 1;
        redis.call("set", "aitta:following", "run 0");
        assertThat(redis.call("replay run 0 1 5 set k v pxat 1000")).isEqualTo(1L);
        redis.nowMillis = 2_000;
        redis.state.apply(redis.nowMillis, Operations.removeExpired(10));
        redis.call("replay run 1 2 2 persist k");
        assertThat(redis.list("mget k aitta:following")).isEqualTo(List.of("v", "run 2"));

        redis.clusterVersion = 2;
        assertThat(redis.call("replay run 2 3 2 del k")).isEqualTo(0L);
    }
}

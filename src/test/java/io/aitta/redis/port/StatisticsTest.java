package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.parallel.Isolated;

/** The counters of INFO, and SLOWLOG. They belong to the whole node, which other tests share. */
@Isolated
class StatisticsTest extends RedisNodeFixture {
    private List<?> settings;

    @BeforeEach
    void reset() {
        settings = (List<?>) client.call("CONFIG", "GET", "slowlog-*");
        run("SLOWLOG RESET", "CONFIG RESETSTAT");
    }

    @AfterEach
    void restoreSettings() {
        run("CONFIG SET " + settings.stream().map(String::valueOf).collect(Collectors.joining(" ")));
    }

    private void run(String... commands) {
        for (String command : commands) {
            client.call(command.split(" "));
        }
    }

    private Map<String, String> info(String section) {
        return ((String) client.call("INFO", section))
                .lines()
                // As in Redis, each module has a line with the same name.
                .filter(line -> line.contains(":") && !line.startsWith("module:"))
                .map(line -> line.split(":", 2))
                .collect(Collectors.toMap(parts -> parts[0], parts -> parts[1]));
    }

    @Test
    void onlyReadsHitAndMissWhereverTheyRun() {
        run("SET k v", "INCR n", "SADD s a", "GET k", "GET no", "MGET k k no", "SISMEMBER s b", "HGETALL no");
        assertThat(info("stats")).containsEntry("keyspace_hits", "4").containsEntry("keyspace_misses", "3");
        run("CONFIG RESETSTAT", "MULTI", "GET k", "INCR {k}n", "GET {k}no", "EXEC");
        client.call("EVAL", "redis.call('incr', '{k}n') return redis.call('get', 'k')", "1", "k");
        assertThat(info("stats")).containsEntry("keyspace_hits", "2").containsEntry("keyspace_misses", "1");
    }

    @Test
    void callsAndErrorsAreCounted() {
        run(
                "SET k v",
                "INCR k",
                "INCR",
                "NOSUCH",
                "MULTI",
                "INCR {k}n",
                "LPOP k",
                "EXEC",
                "MULTI",
                "INCR n",
                "DISCARD");
        client.call("EVAL", "return {err = 'secret of this table'}", "0");
        var info = info("all");
        assertThat(info.get("cmdstat_incr")).matches("calls=2,usec=[1-9].*,rejected_calls=1,failed_calls=1");
        assertThat(info.get("cmdstat_lpop")).matches("calls=1,.*,rejected_calls=0,failed_calls=1");
        assertThat(info).containsEntry("total_error_replies", "5").doesNotContainKey("cmdstat_unknown");
        assertThat(info("errorstats")).isEqualTo(Map.of("errorstat_ERR", "count=4", "errorstat_WRONGTYPE", "count=1"));
        assertThat(info("default")).containsKey("errorstat_ERR").doesNotContainKey("cmdstat_incr");
    }

    @Test
    void latenciesAreReportedForCommandsThatHaveADurationOfTheirOwn() {
        run("GET k", "MULTI", "INCR n", "EXEC");

        var latencies = info("latencystats");

        assertThat(latencies)
                .containsKey("latency_percentiles_usec_exec")
                .doesNotContainKey("latency_percentiles_usec_incr");
        assertThat(latencies.get("latency_percentiles_usec_get")).matches("p50=([1-9]\\d*\\.000),p99=\\1,p99.9=\\1");
        assertThat(info("default")).doesNotContainKey("latency_percentiles_usec_get");
    }

    @Test
    void eachClientHasItsOwnCounters() {
        try (var other = new RespClient(aitta.redisAddress())) {
            other.call("PING");
            int bytesIn = "*1\r\n$4\r\nPING\r\n*2\r\n$6\r\nCLIENT\r\n$4\r\nINFO\r\n".length();

            assertThat(other.call("CLIENT", "INFO"))
                    .asString()
                    .contains("tot-net-in=" + bytesIn + " tot-net-out=7 tot-cmds=2");
        }
    }

    @Test
    void trafficIsCountedInBytes() {
        assertThat(info("stats"))
                .containsEntry("total_net_input_bytes", "" + "*2\r\n$4\r\nINFO\r\n$5\r\nstats\r\n".length())
                .containsEntry("total_net_output_bytes", "" + "+OK\r\n".length());
    }

    @Test
    void keysWithATimeToLiveAreCounted() {
        run("SET a v", "SET b v EX 1000", "SET c v EX 3000", "SET d v PX 1");
        Await.until(
                "a key has expired",
                () -> Long.parseLong(info("stats").get("expired_keys")) > 0 && client.call("GET", "d") == null);
        assertThat(info("keyspace").get("db0")).matches("keys=3,expires=2,avg_ttl=(19\\d{5}|2000000)");
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void theProcessReportsItsMemoryAndCpuTime() {
        var info = info("default");
        assertThat(Long.parseLong(info.get("used_memory")))
                .isBetween(50L << 20, Long.parseLong(info.get("used_memory_peak")));
        assertThat(Long.parseLong(info.get("total_system_memory")))
                .isGreaterThan(Long.parseLong(info.get("used_memory")));
        assertThat(info.get("used_memory_peak_human")).matches("\\d+\\.\\d\\d[MG]");
        assertThat(Double.parseDouble(info.get("used_cpu_user"))).isPositive();
    }

    @Test
    void theSlowLogHasTheNewestCommandsWithShortenedArguments() {
        run("CLIENT SETNAME me", "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2");
        run("GET dropped");
        run("MULTI", "INCR n", "EXEC", "CONFIG SET slowlog-max-len 10", "SET k " + "v".repeat(130));
        run("CONFIG SET slowlog-log-slower-than -1");
        var entries = (List<?>) client.call("SLOWLOG", "GET");
        assertThat(entries.stream().map(entry -> ((List<?>) entry).get(3).toString()))
                .containsExactly(
                        "[SET, k, " + "v".repeat(128) + "... (2 more bytes)]",
                        "[CONFIG, SET, slowlog-max-len, 10]",
                        "[EXEC]",
                        "[MULTI]");
        assertThat(entries.get(0)).asString().matches("\\[\\d+, \\d{10}, \\d+, .*, 127.0.0.1:\\d+, me]");
        expect(send(client, "SLOWLOG LEN", "SLOWLOG RESET", "SLOWLOG LEN"), "4", "OK", "0");

        run("CONFIG SET slowlog-log-slower-than 0", "DEL " + String.join(" ", Collections.nCopies(40, "k")));
        assertThat(client.call("SLOWLOG", "GET", "1"))
                .asString()
                .contains("k, ... (10 more arguments)]")
                .doesNotContain("CONFIG");
        assertThat(client.call("CONFIG", "SET", "slowlog-max-len", "1000000"))
                .asString()
                .contains("between 0 and");
    }

    @Test
    void aWaitThatEndsWithAnErrorIsNotSlow() {
        run("XGROUP CREATE s g 0 MKSTREAM", "CONFIG SET slowlog-log-slower-than 0");
        var reader = send(connect(), "XREADGROUP GROUP g c BLOCK 0 STREAMS s >");
        Await.until(
                "the reader blocks",
                () -> info("clients").get("blocked_clients").equals("1"));
        run("XGROUP DESTROY s g");
        assertThat(reader.reply()).asString().startsWith("-NOGROUP");
        assertThat(client.call("SLOWLOG", "GET")).asString().contains("DESTROY").doesNotContain("XREADGROUP");
    }
}

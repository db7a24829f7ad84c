package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.proto.v1.GetDiskUsageRequest;
import io.aitta.proto.v1.LargeKey;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.command.ShellWords;
import io.aitta.tools.cli.keys.EveryType;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Known data on a real node. Each request is repeated until it is exact, because a slow machine takes a smaller sample. */
@Timeout(120)
class DiskUsageCommandTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @Test
    void keysOfEveryTypeAreCountedOnceWithTheirSizesAndExpiryTimes() {
        createTable("du-types", 2);
        try (var redis = new EveryType(aitta.redisAddress())) {
            redis.run("SELECT du-types");
            redis.fill();
            long keys = (Long) redis.run("DBSIZE");
            var request = GetDiskUsageRequest.newBuilder()
                    .setTable("du-types")
                    .setLimit(100)
                    .build();

            Eventually.holds(() -> {
                var usage = aitta.client().admin().getDiskUsage(request);
                assertThat(usage.getExact()).isTrue();
                assertThat(usage.getTotal().getKeys()).isEqualTo(keys);
                assertThat(usage.getTables(0).getBinlogBytes()).isGreaterThan(1_000_000);
                var largest = usage.getLargestKeysList().stream()
                        .collect(Collectors.toMap(LargeKey::getKey, Function.identity()));
                assertThat(largest.values().stream()
                                .mapToLong(LargeKey::getBytes)
                                .sum())
                        .isCloseTo(usage.getTotal().getBytes(), withinPercentage(1));
                assertThat(largest.get("large-string").getBytes()).isCloseTo(27_000, withinPercentage(1));
                assertThat(largest.get("large-hash").getType()).isEqualTo(ValueType.VALUE_TYPE_HASH);
                assertThat(largest.get("large-hash").getExpiresAtMillis()).isZero();
                assertThat(largest.get("large-list").getExpiresAtMillis()).isPositive();
            });
        }
    }

    @Test
    void theAdviceRemovesThePrefixThatNeverExpires() {
        createTable("du-advice", 1);
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "du-advice");
            for (int i = 0; i < 10; i++) {
                redis.call("SET", "-it's a leak:" + i, "x".repeat(2_500));
                redis.call("SET", "session:" + i, "x".repeat(7_500), "EX", "3600");
            }
        }
        Eventually.holds(() -> {
            String out = shell.run("-t", "du-advice", "du").out();
            assertThat(out)
                    .containsPattern("NODE +STORE +BINLOGS +INDEXES +FREE\n")
                    .containsPattern("20 keys with 98.. KiB before compression, all read\n")
                    .containsPattern("session: +du-advice +73.. KiB +75 % +10 +0 %\n")
                    .containsPattern("leak:' +du-advice +24.. KiB +25 % +10 +100 %\n");
            var advice = ShellWords.split(
                    out.substring(out.lastIndexOf("aitta ") + 6).strip() + " --yes");
            shell.run(advice.toArray(String[]::new)).prints("OK\n");
        });

        Eventually.holds(() -> assertThat(shell.run("-t", "du-advice", "du").out())
                .contains("\n10 keys with ", "session:")
                .doesNotContain("leak", "delrange"));
        Eventually.holds(() -> assertThat(
                        shell.run("-t", "du-advice", "du", "--prefix", "none").out())
                .endsWith("\nno keys\n"));
    }

    @Test
    void dataThatIsUnderNoListedPrefixIsMentioned() {
        createTable("du-binary", 1);
        try (var redis = new RespClient(aitta.redisAddress())) {
            redis.call("SELECT", "du-binary");
            for (int i = 0; i < 10; i++) {
                redis.call("SET", "\0\1:" + i, "x".repeat(7_500));
                redis.call("SET", "user:name:" + i, "x".repeat(2_500));
            }
        }
        Eventually.holds(() -> assertThat(shell.run("-t", "du-binary", "du").out())
                .contains("\n75 % of the data is under none of these prefixes"));
    }

    @Test
    void theKeysOfTheTopologyAreLeftOutUnlessTheirTableIsNamed() {
        Eventually.holds(() -> assertThat(
                        shell.run("-t", "_meta", "-o", "json", "du").json().path("largest_keys"))
                .isNotEmpty());
        var all = shell.run("-o", "json", "du", "--limit", "100").json();

        assertThat(all.path("tables").findValuesAsText("table")).contains("_meta");
        assertThat(all.path("largest_keys").findValuesAsText("table")).doesNotContain("_meta");
        shell.run("du", "--limit", "101").fails(2, "--limit must be 1 to 100, not 101\n");
    }
}

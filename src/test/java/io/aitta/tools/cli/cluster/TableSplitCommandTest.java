package io.aitta.tools.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.api.Eventually;
import io.aitta.proto.v1.CrossPartitionCause;
import io.aitta.proto.v1.CrossPartitionTraffic;
import io.aitta.proto.v1.GetSlowLogRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.redis.port.RespClient;
import io.aitta.redis.port.SplitRedis;
import io.aitta.tools.cli.Shell;
import java.time.Duration;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class TableSplitCommandTest extends SingleNodeFixture {
    private static final Duration LIMIT = Duration.ofSeconds(30);

    private final Shell shell = new Shell(endpoints());

    @Test
    void changingHowATableSplitsDoesNotSurpriseItsRedisClients() {
        shell.runLine("table create t --manual-splits");
        assertThat(shell.runLine("table alter t --auto-splits").err())
                .contains("would become a Redis Cluster", "--yes");
        assertThat(shell.runLine("table describe t").out()).contains("manual");

        assertThat(shell.runLine("table alter t --auto-splits --yes").status()).isZero();
        assertThat(shell.runLine("table describe t").out()).contains("auto");

        assertThat(shell.runLine("table alter t --manual-splits").status()).isZero();
        assertThat(shell.runLine("table describe t").out()).contains("manual", "has the Redis mode cluster");
    }

    @Test
    void aTableIsSplitAsTheDryRunSays() {
        shell.runLine("table create t --manual-splits");
        String[] ranges = {"0-4095", "4096-8191", "8192-16383"};
        String[] differences = {"Clocks", "notifications", "READONLY", "blocking pop"};
        var dryRun = shell.runLine("table split t --partitions 3 --dry-run");
        assertThat(dryRun.out()).contains(ranges);
        assertThat(dryRun.err()).contains(differences);
        assertThat(shell.runLine("table describe t").out()).contains("0-16383").doesNotContain("being split");

        var split = shell.runLine("table split t --partitions 3 --wait --within 30s");
        assertThat(split.err()).contains(differences).contains("3 of 3 partitions");
        assertThat(split.out()).startsWith("table t has 3 partitions");
        assertThat(shell.runLine("partition list t --live").out())
                .contains(ranges)
                .contains("coordinator");
    }

    /** The keys a and b are in different halves of the slots. */
    @Test
    void theDryRunPredictsWhatOperatorsSeeAfterTheSplit() {

        shell.runLine("table create predicted --manual-splits");
        assertThat(shell.runLine("table split predicted --partitions 2 --dry-run")
                        .out())
                .contains("too few requests");
        var table = aitta.client().table("predicted");
        for (int i = 0; i < 35; i++) {
            table.execute("SET", "a", "1").await();
            table.execute("MGET", "{a}1", "{a}2").await();
            table.execute("MSET", "a", "1", "b", "2").await();
        }
        // A request is counted after its response is sent.
        Await.until(() -> "all requests are counted", LIMIT, () -> dryRun().contains("of the last 105 requests"));
        assertThat(dryRun()).contains("33.3 % of the last 105 requests would cross", "lower the throughput");

        var unconfirmed = shell.runLine("table split predicted --partitions 2");
        assertThat(unconfirmed.status()).isEqualTo(2);
        assertThat(unconfirmed.err()).contains("lower the throughput", "no search index", "--yes");
        assertThat(shell.runLine("table describe predicted").out())
                .contains("0-16383")
                .doesNotContain("being split");
        shell.runLine("table split predicted --partitions 2 --yes");
        assertThat(shell.runLine("table split predicted --partitions 2 --wait --within 60s")
                        .status())
                .isZero();
        String script = "return redis.call('incr', 'b')";
        assertThat(table.execute("EVAL", script, "1", "a").await().getInteger()).isEqualTo(3);
        assertThat(crossSlotTransaction().status()).isZero();
        Await.until(
                () -> "both are listed",
                LIMIT,
                () -> shell.runLine("slow-log").out().contains("1.9 % of the recent"));
        assertThat(shell.runLine("slow-log").out())
                .containsPattern("execute [0-9a-f]{40} +1 ")
                .contains("transaction");
        assertThat(shell.runLine("-t predicted info").out()).containsPattern("predicted +1.9 % +[1-9]");
    }

    @Test
    void theDryRunCountsPipelinesAndItsAdviceTakesThemOffTheCoordinator() {
        shell.runLine("table create predicted --manual-splits");
        try (var redis = SplitRedis.connect(aitta, "predicted")) {
            pipeline(redis, "SET a 1\r\nSET b 2\r\n", 50);
            String advice = "table alter predicted --pipeline-order partition";
            assertThat(dryRun()).contains("redis_set (pipelined)", "lower the throughput", advice, "Then 0.0 %");

            assertThat(shell.runLine(advice).status()).isZero();
            assertThat(shell.runLine("table describe predicted").out()).contains("only within a partition");
            assertThat(shell.runLine("table split predicted --partitions 2 --wait --within 60s")
                            .status())
                    .isZero();
            pipeline(redis, "INCR a\r\nINCR b\r\n", 50);
            assertThat(redis.call("GET", "b")).isEqualTo("52");
            assertThat(redis.call("INFO", "cluster")).asString().contains("cluster_enabled:0");
            assertThat(crossed()).isEmpty();

            shell.runLine("table alter predicted --pipeline-order table");
            pipeline(redis, "INCR a\r\nINCR b\r\n", 50);
            assertThat(crossed()).containsOnlyKeys("redis_incr");
        }
    }

    @Test
    void theDryRunSeesUndeclaredKeysAndSuggestsTheirHashTag() {
        shell.runLine("table create predicted --manual-splits");
        String script = "for i = 1, 9 do redis.call('incr', ARGV[1] .. i) end";
        try (var redis = SplitRedis.connect(aitta, "predicted")) {
            for (int i = 0; i < 50; i++) {
                redis.call("EVAL", script, "1", "bull:mail:id", "bull:mail:");
                redis.call("EVAL", script, "1", "{bull:mail}:id", "{bull:mail}:");
            }
        }

        assertThat(dryRun()).contains("50.0 % of the last 100 requests", "such as {bull:mail} in place");
    }

    @Test
    void theDryRunAgreesWithTheRouterAboutReadsAndBlockedClients() {
        shell.runLine("table create predicted --manual-splits");
        var request = SplitTableRequest.newBuilder()
                .setName("predicted")
                .setPartitions(2)
                .setDryRun(true)
                .build();
        readAndBlock();
        var predicted =
                byName(aitta.client().admin().splitTable(request).getEstimate().getTraffic());
        assertThat(predicted).isEqualTo(Map.of("redis_sinter", 1L, "redis_blpop", 1L));

        shell.runLine("table split predicted --partitions 2 --wait --within 60s");
        readAndBlock();
        assertThat(crossed()).isEqualTo(predicted);
    }

    private void readAndBlock() {
        assertThat(shell.run("-t", "predicted", "txn", "--then", "get a", "--then", "get b")
                        .status())
                .isZero();
        try (var redis = SplitRedis.connect(aitta, "predicted");
                var worker = SplitRedis.connect(aitta, "predicted")) {
            pipeline(redis, "GET a\r\nGET b\r\n", 5);
            Stream.of(
                            "MGET a b",
                            "EXISTS a b",
                            "MULTI",
                            "GET a",
                            "GET b",
                            "EXEC",
                            "XREAD STREAMS a b 0 0",
                            "BRPOP a b 0.01",
                            "SINTER a b")
                    .forEach(command -> redis.call(command.split(" ")));
            worker.write("BLPOP a b 0\r\n");
            Eventually.holds(
                    () -> assertThat(redis.call("INFO", "clients")).asString().contains("blocked_clients:1"));
            redis.call("RPUSH", "b", "job");
            assertThat(worker.reply()).hasToString("[b, job]");
        }
    }

    private static void pipeline(RespClient redis, String commands, int times) {
        redis.write(commands.repeat(times));
        commands.repeat(times).lines().forEach(command -> redis.reply());
    }

    /** The numbers of requests that the coordinator has run, by name. */
    private Map<String, Long> crossed() {
        var response = aitta.client().admin().getSlowLog(GetSlowLogRequest.getDefaultInstance());
        return byName(response.getCrossPartitionOrDefault("predicted", CrossPartitionTraffic.getDefaultInstance()));
    }

    private static Map<String, Long> byName(CrossPartitionTraffic traffic) {
        return traffic.getCausesList().stream()
                .collect(Collectors.toMap(CrossPartitionCause::getName, CrossPartitionCause::getRequests));
    }

    private String dryRun() {
        return shell.runLine("table split predicted --partitions 2 --dry-run").out();
    }

    private Shell.Result crossSlotTransaction() {
        return shell.run("-t", "predicted", "txn", "--then", "set a 1", "--then", "set b 2");
    }
}

package io.aitta.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.cli.Shell;
import java.time.Duration;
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
        assertThat(shell.runLine("table split t --partitions 3 --dry-run").out())
                .contains(ranges);
        assertThat(shell.runLine("table describe t").out()).contains("0-16383").doesNotContain("being split");

        var split = shell.runLine("table split t --partitions 3 --wait --within 30s");
        assertThat(split.err()).contains("3 of 3 partitions");
        assertThat(split.out()).startsWith("table t has 3 partitions");
        assertThat(shell.runLine("partition list t --live").out())
                .contains(ranges)
                .contains("coordinator");
    }

    /** The keys a and b are in different halves of the slots. */
    @Test
    void theDryRunPredictsWhatOperatorsSeeAfterTheSplit() {
        // A node counts requests by table name, and keeps those of a dropped table for up to a second.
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

        shell.runLine("table split predicted --partitions 2 --wait --within 60s");
        String script = "return redis.call('incr', 'b')";
        assertThat(table.execute("EVAL", script, "1", "a").await().getInteger()).isEqualTo(3);
        assertThat(crossSlotTransaction().status()).isZero();
        Await.until(() -> "both are listed", LIMIT, () -> shell.runLine("slow-log")
                .out()
                .contains("1.9 % of the recent"));
        assertThat(shell.runLine("slow-log").out())
                .containsPattern("execute [0-9a-f]{40} +1 ")
                .contains("transaction");
        assertThat(shell.runLine("-t predicted info").out()).containsPattern("predicted +1.9 % +[1-9]");
    }

    private String dryRun() {
        return shell.runLine("table split predicted --partitions 2 --dry-run").out();
    }

    private Shell.Result crossSlotTransaction() {
        return shell.run("-t", "predicted", "txn", "--then", "set a 1", "--then", "set b 2");
    }
}

package io.aitta.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.cli.Shell;
import org.junit.jupiter.api.Test;

class TableSplitCommandTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @Test
    void aTableThatServedCrossSlotRequestsIsConvertedOnlyAfterAConfirmation() {
        shell.runLine("table create t --single-partition");
        assertThat(shell.runLine("table split t --partitions 2").err()).contains("alter t --sharded");
        assertThat(crossSlotTransaction().status()).isZero();

        var asked = shell.runLine("table alter t --sharded");
        assertThat(asked.err()).contains("served 1 cross-slot", "--yes");
        assertThat(crossSlotTransaction().status()).isZero();

        assertThat(shell.runLine("table alter t --sharded --yes").status()).isZero();
        assertThat(crossSlotTransaction().err()).contains("is sharded");
    }

    @Test
    void aTableIsSplitAsTheDryRunSays() {
        shell.runLine("table create t");
        String[] ranges = {"0-4095", "4096-8191", "8192-16383"};
        assertThat(shell.runLine("table split t --partitions 3 --dry-run").out())
                .contains(ranges);
        assertThat(shell.runLine("table describe t").out()).contains("0-16383").doesNotContain("being split");

        var split = shell.runLine("table split t --partitions 3 --wait --within 30s");
        assertThat(split.err()).contains("3 of 3 partitions");
        assertThat(split.out()).startsWith("table t has 3 partitions");
        assertThat(shell.runLine("partition list t --live").out()).contains(ranges);
    }

    private Shell.Result crossSlotTransaction() {
        return shell.run("-t", "t", "txn", "--then", "set a 1", "--then", "set b 2");
    }
}

package io.aitta.partition.replica.resources;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.RoleChange;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class RoleLogTest {
    private final List<String> lines = new ArrayList<>();
    private final RoleLog log = new RoleLog(lines::add);

    @Test
    void thousandsOfChangesAreSummarizedAndALaterOneGetsItsOwnLine() {
        for (int i = 0; i < 5_000; i++) {
            campaign("t" + i);
        }
        log.tick();
        assertThat(lines)
                .hasSize(RoleLog.LINES_PER_BURST + 1)
                .endsWith(
                        "4900 more role changes in the last 1 s: 4900 x campaigns because the primary n1 is unreachable"
                                + " (such as t100@1/0)");
        for (int second = 0; second < 60; second++) {
            log.tick();
        }
        campaign("later");
        assertThat(lines).endsWith("Replica later@1/0 campaigns in term 3 because the primary n1 is unreachable");
    }

    @Test
    void aReplicaThatCampaignsForHoursTakesALineAMinuteAndHidesNoOther() {
        int minutes = 180;
        for (int second = 0; second < minutes * 60; second++) {
            campaign("unstable");
            log.tick();
        }
        assertThat(lines).hasSizeBetween(minutes, minutes + 2 * RoleLog.LINES_PER_PARTITION);
        campaign("other");
        assertThat(lines).last().asString().startsWith("Replica other@1/0 campaigns");
    }

    private void campaign(String table) {
        var cause = RoleChange.Reason.PRIMARY_UNREACHABLE.cause(new NodeId("n1"));
        log.add(new PartitionId(table, 1, 0), new RoleChange(RoleChange.Kind.CAMPAIGNS, new Term(3), cause));
    }
}

package io.aitta.partition.replica.retention;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.ConfigFactory;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.flow.CatchUpBudget;
import io.aitta.platform.config.ConfigSection;
import io.aitta.proto.record.v1.HistoryChunk;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** How much disk space the binlogs of a node get, and which entries go when it is used up. */
class RetentionPlanTest {
    private static final long MIB = 1 << 20;
    private static final long GIB = 1 << 30;
    private static final long HOUR = 3_600_000;
    private static final long NOW = 100 * HOUR;
    private static final long NOBODY = Long.MAX_VALUE;

    /** A binlog with one entry of almost 1 MiB for each of these hours. The store has them all. */
    private static RetentionPlan.Log log(long neededAfter, int... hours) {
        return new RetentionPlan.Log(chunks(hours), hours.length, neededAfter, 0);
    }

    private static List<HistoryChunk> chunks(int... hours) {
        var chunks = new ArrayList<HistoryChunk>();
        for (int hour : hours) {
            chunks.add(HistoryChunk.newBuilder()
                    .setFirstIndex(chunks.size() + 1)
                    .setLastIndex(chunks.size() + 1)
                    .setBytes(MIB - 1_000)
                    .setSeenMillis(hour * HOUR)
                    .build());
        }
        return chunks;
    }

    private static List<Long> keptAfter(long budgetBytes, RetentionPlan.Log... logs) {
        RetentionPlan.trim(List.of(logs), budgetBytes, Duration.ofDays(30), NOW);
        return List.of(logs).stream().map(RetentionPlan.Log::keptAfter).toList();
    }

    @Test
    void theOldestEntriesOfTheNodeAreTrimmedFirstWhateverTheirPartition() {
        assertThat(keptAfter(5 * MIB, log(NOBODY, 1, 8), log(NOBODY, 2, 3, 4, 5, 6, 7)))
                .containsExactly(1L, 2L);
    }

    @Test
    void theRunsOfALoadStayOnlyForALaggingReplicaAndNeverDisplaceOtherEntries() {
        assertThat(keptAfter(GIB, new RetentionPlan.Log(chunks(100, 100, 100), 3, NOBODY, 2)))
                .containsExactly(2L);
        assertThat(keptAfter(GIB, new RetentionPlan.Log(chunks(100, 100, 100), 3, 1, 3)))
                .containsExactly(1L);
        assertThat(keptAfter(3 * MIB, log(NOBODY, 1, 2), new RetentionPlan.Log(chunks(100, 100, 100), 3, 0, 3)))
                .containsExactly(0L, 2L);
    }

    @Test
    void entriesThatAReaderNeedsAreTrimmedLast() {
        assertThat(keptAfter(3 * MIB, log(1, 1, 2, 3), log(NOBODY, 4, 5, 6))).containsExactly(1L, 2L);
        assertThat(keptAfter(MIB, log(1, 1, 2, 3), log(NOBODY, 4, 5, 6))).containsExactly(2L, 3L);
    }

    @Test
    void aBusyPartitionLosesItsReaderBeforeQuietOnesDo() {
        assertThat(keptAfter(6 * MIB, log(0, 1), log(0, 2), log(0, 3, 4, 5, 6, 7, 8)))
                .containsExactly(0L, 0L, 2L);
    }

    @Test
    void aBurstOfWritesDoesNotTakeTheNewestEntriesOfAQuietPartition() {
        assertThat(keptAfter(3 * MIB, log(NOBODY, 100), log(NOBODY, 100, 100, 100, 100)))
                .containsExactly(0L, 2L);
    }

    @Test
    void theNewestEntriesOutlastThoseOfAReaderThatIsFarBehind() {
        assertThat(keptAfter(2 * MIB, log(0, 1, 2), log(NOBODY, 3, 100))).containsExactly(1L, 1L);
    }

    @Test
    void entriesThatTheStoreLacksAreNeverRemoved() {
        assertThat(keptAfter(0, new RetentionPlan.Log(chunks(1, 2, 3), 1, NOBODY, 0)))
                .containsExactly(1L);
    }

    @Test
    void theBinlogsLeaveAsMuchSpaceFreeAsTheyUse() {
        long reserve = 512 * MIB;
        assertThat(RetentionSettings.affordableBytes(1_000 * GIB, 150 * GIB, 100 * GIB, reserve))
                .isEqualTo(100 * GIB);
        assertThat(RetentionSettings.affordableBytes(1_000 * GIB, 50 * GIB, 100 * GIB, reserve))
                .as("other data has arrived")
                .isEqualTo(50 * GIB);
        assertThat(RetentionSettings.affordableBytes(GIB, 600 * MIB, 20 * MIB, reserve))
                .as("a small disk near its reserve")
                .isEqualTo(RetentionSettings.MIN_BYTES);
    }

    @Test
    void theSettingIsAPercentageOrASize() {
        assertThat(settings("10%").configuredBytes(100 * GIB, false)).isEqualTo(10 * GIB);
        assertThat(settings("0.5 %").configuredBytes(200 * GIB, false)).isEqualTo(GIB);
        assertThat(settings("10%").configuredBytes(100 * GIB, true)).isEqualTo(256 * MIB);
        assertThat(settings("20 GiB").configuredBytes(100 * GIB, true)).isEqualTo(20 * GIB);
        assertThatThrownBy(() -> settings("80%")).hasMessageContainingAll("retention-size", "from 0% to 50%");
        assertThatThrownBy(() -> settings("20")).hasMessageContainingAll("retention-size = 20", "a percentage");
        assertThat(settings("0").configuredBytes(100 * GIB, false)).isZero();
        assertThatThrownBy(() -> settings("plenty")).hasMessageContainingAll("retention-size", "a size");
    }

    private static RetentionSettings settings(String size) {
        var config = ConfigFactory.parseString("replication { keep-age = 1 day\n retention-size = " + size + "\n}");
        return RetentionSettings.read(ConfigSection.of(config, "replication"));
    }

    @Test
    void partitionsThatCatchUpTogetherReadSmallerMessages() {
        var budget = new CatchUpBudget();
        int bytes = 0;
        for (int partition = 0; partition < 32; partition++) {
            bytes = budget.bytesOfRead(new PartitionId("t", 1, partition), 0);
        }
        assertThat(bytes).isEqualTo(64 << 10);
        assertThat(budget.bytesOfRead(new PartitionId("t", 1, 0), 3_000_000_000L))
                .isEqualTo(2 << 20);
    }
}

package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.CrossPartitionTraffic;
import io.aitta.proto.v1.SplitVerdict;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SplitAdviceTest {
    private static CrossPartitionTraffic traffic(long requests, long crossing) {
        return CrossPartitionTraffic.newBuilder()
                .setRequests(requests)
                .setCrossing(crossing)
                .build();
    }

    @ParameterizedTest
    @CsvSource({"99, 0, UNKNOWN", "1000, 100, HELPS", "1000, 101, HELPS_LITTLE", "1000, 251, HURTS"})
    void theVerdictFollowsTheShareOfRequestsThatCross(long requests, long crossing, String verdict) {
        assertThat(SplitAdvice.of("t", traffic(requests, crossing), List.of(), List.of())
                        .getVerdict())
                .hasToString("SPLIT_VERDICT_" + verdict);
    }

    @Test
    void aSplitHelpsLittleAgainstAHotSlot() {
        var hot = Optional.of(new PartitionUsage.HotSlot(7, 80));
        var usage = new PartitionUsage(new PartitionId("t", 1, 0), SlotRange.ALL, 0, 0, 0.9, hot);
        assertThat(SplitAdvice.of("t", traffic(1_000, 0), List.of(usage), List.of())
                        .getVerdict())
                .isEqualTo(SplitVerdict.SPLIT_VERDICT_HELPS_LITTLE);
    }

    @Test
    void thereIsNoVerdictWithoutTheRequestsOfEveryNode() {
        var estimate = SplitAdvice.of("t", traffic(1_000, 0), List.of(), List.of("n2"));
        assertThat(estimate.getVerdict()).isEqualTo(SplitVerdict.SPLIT_VERDICT_UNKNOWN);
        assertThat(estimate.getExplanation(0)).contains("n2");
    }

    @Test
    void aMissingNodeDoesNotSilenceAWarning() {
        assertThat(SplitAdvice.of("t", traffic(1_000, 900), List.of(), List.of("n2"))
                        .getVerdict())
                .isEqualTo(SplitVerdict.SPLIT_VERDICT_HURTS);
    }
}

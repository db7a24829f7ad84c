package io.aitta.topology.reconciler;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.CrossPartitionTraffic;
import io.aitta.proto.v1.SplitVerdict;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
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
    void aSplitHelpsLittleAgainstAHotBucketThatLimitsTheWrites() {
        var hot = new PartitionLoad(1, 0, OptionalInt.empty(), Optional.of(new PartitionLoad.HotBucket(1, 80)));
        assertThat(verdict(usage(SlotRange.ALL, 0.9).withLoad(hot))).isEqualTo(SplitVerdict.SPLIT_VERDICT_HELPS_LITTLE);
        assertThat(verdict(usage(SlotRange.ALL, 0.01).withLoad(hot))).isEqualTo(SplitVerdict.SPLIT_VERDICT_HELPS);
        assertThat(verdict(usage(SlotRange.ofBuckets(0, 1), 0.9).withLoad(hot)))
                .isEqualTo(SplitVerdict.SPLIT_VERDICT_HELPS);
    }

    @Test
    void aBusyPartitionGetsNoVerdictUntilItsLoadIsKnown() {
        assertThat(verdict(usage(SlotRange.ALL, 0.9))).isEqualTo(SplitVerdict.SPLIT_VERDICT_UNKNOWN);
        assertThat(verdict(usage(SlotRange.ALL, 0.01))).isEqualTo(SplitVerdict.SPLIT_VERDICT_HELPS);
    }

    private static PartitionUsage usage(SlotRange slots, double busy) {
        return new PartitionUsage(new PartitionId("t", 1, 0), slots, 0, 0, busy);
    }

    private static SplitVerdict verdict(PartitionUsage usage) {
        return SplitAdvice.of("t", traffic(1_000, 0), List.of(usage), List.of()).getVerdict();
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

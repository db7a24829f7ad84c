package io.aitta.metrics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.aitta.common.SlotRange;
import io.aitta.proto.v1.CrossPartitionCause;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class CrossPartitionMeterTest {
    private static final long MINUTE = Duration.ofMinutes(1).toNanos();

    private final CrossPartitionMeter meter = new CrossPartitionMeter();

    private void requests(int count, String operation, SlotRange slots) {
        IntStream.range(0, count).forEach(i -> meter.request("t", operation, null, slots, false));
    }

    @Test
    void anEstimateCountsTheRequestsThatSpanABoundary() {
        requests(70, "get", null);
        requests(10, "tagged", new SlotRange(5, 5));
        requests(15, "wide", new SlotRange(100, 8_192));
        requests(5, "narrow", new SlotRange(8_192, 13_000));

        assertThat(meter.measured("t").getCrossing()).isZero();
        assertThat(meter.estimated("t", List.of(0, 8_192)).getCrossing()).isEqualTo(15);
        var quarters = meter.estimated("t", List.of(0, 4_096, 8_192, 12_288));
        assertThat(quarters.getRequests()).isEqualTo(100);
        assertThat(quarters.getCausesList())
                .extracting(CrossPartitionCause::getName, CrossPartitionCause::getRequests)
                .containsExactly(tuple("wide", 15L), tuple("narrow", 5L));
    }

    @Test
    void theSampleDoesNotFavorEarlyOrLateRequests() {
        requests(50_000, "early", SlotRange.ALL);
        requests(50_000, "late", new SlotRange(0, 1_000));
        // The standard error is 4,400, so the bounds are seven of them away.
        assertThat(meter.estimated("t", List.of(8_192)).getCrossing()).isBetween(19_000L, 81_000L);
    }

    @Test
    void countsStayExactWhenClientsMakeUpManyScripts() {
        IntStream.range(0, 1_000).forEach(i -> meter.request("t", "evalsha", "sha" + i, null, true));
        var traffic = CrossPartitionMeter.sum(List.of(meter.measured("t"), meter.measured("t")));
        assertThat(traffic.getCrossing()).isEqualTo(2_000);
        assertThat(traffic.getScripts()).isEqualTo(2_000);
        assertThat(traffic.getCausesList()).hasSize(10);
        assertThat(traffic.getCauses(0).getName()).isEqualTo("(other)");
    }

    @Test
    void requestsAreForgottenAfterTwoPeriodsOrWithTheirTable() {
        meter.tick(0, table -> true);
        requests(3, "get", null);
        meter.tick(5 * MINUTE, table -> true);
        requests(1, "get", null);
        assertThat(meter.measured("t").getRequests()).isEqualTo(4);
        meter.tick(10 * MINUTE, table -> true);
        assertThat(meter.measured("t").getRequests()).isOne();
        meter.tick(11 * MINUTE, table -> false);
        assertThat(meter.measured("t").getRequests()).isZero();
    }
}

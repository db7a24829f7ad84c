package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.common.WriteRun;
import io.aitta.proto.v1.CrossPartitionCause;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class CrossPartitionMeterTest {
    private static final long MINUTE = Duration.ofMinutes(1).toNanos();

    private static final PartitionId TABLE = new PartitionId("t", 1, 0);

    private final CrossPartitionMeter meter = new CrossPartitionMeter();

    private void requests(int count, String operation, SlotRange slots) {
        IntStream.range(0, count).forEach(i -> {
            meter.request(TABLE, false);
            if (slots != null) {
                meter.mayCross(TABLE).add(new RoutingSample(operation, slots, null, ""), 1, Sampler.draw());
            }
        });
    }

    @Test
    void aPipelineCrossesIfItChangesThePartitionMoreThanTwice() {
        var run = WriteRun.of(
                        Stream.of(0, 1, 5_000, 9_000, 100).map(SlotRange::of).iterator())
                .orElseThrow();
        meter.mayCross(TABLE).add(new RoutingSample("set", SlotRange.of(0), run, ""), 1, Sampler.draw());

        assertThat(meter.estimated(TABLE, List.of(0, 8_192), true).getCrossing())
                .isZero();
        assertThat(meter.estimated(TABLE, List.of(0, 4_096, 8_192), true).getPipelined())
                .isOne();
        assertThat(meter.estimated(TABLE, List.of(0, 4_096, 8_192), false).getCrossing())
                .isZero();
    }

    @Test
    void aRecreatedTableStartsWithoutCounts() {
        requests(3, "mset", SlotRange.ALL);

        assertThat(meter.measured(TABLE.coordinator()).getRequests()).isEqualTo(3);
        assertThat(meter.measured(new PartitionId("t", 2, 0)).getRequests()).isZero();
        meter.request(new PartitionId("t", 2, 0), false);
        assertThat(meter.measured(new PartitionId("t", 2, 0)).getRequests()).isOne();
    }

    @Test
    void anEstimateCountsTheRequestsThatSpanABoundary() {
        requests(70, "get", null);
        requests(10, "tagged", new SlotRange(5, 5));
        requests(15, "wide", new SlotRange(100, 8_192));
        requests(5, "narrow", new SlotRange(8_192, 13_000));

        assertThat(meter.measured(TABLE).getCrossing()).isZero();
        assertThat(meter.estimated(TABLE, List.of(0, 8_192), true).getCrossing())
                .isEqualTo(15);
        var quarters = meter.estimated(TABLE, List.of(0, 4_096, 8_192, 12_288), true);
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
        assertThat(meter.estimated(TABLE, List.of(8_192), true).getCrossing()).isBetween(19_000L, 81_000L);
    }

    @Test
    void countsStayExactWhenClientsMakeUpManyScripts() {
        IntStream.range(0, 1_000).forEach(i -> {
            meter.request(TABLE, true);
            meter.crossed(TABLE, "evalsha sha" + i);
        });
        var traffic = CrossPartitionMeter.sum(List.of(meter.measured(TABLE), meter.measured(TABLE)));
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
        assertThat(meter.measured(TABLE).getRequests()).isEqualTo(4);
        meter.tick(10 * MINUTE, table -> true);
        assertThat(meter.measured(TABLE).getRequests()).isOne();
        meter.tick(11 * MINUTE, table -> false);
        assertThat(meter.measured(TABLE).getRequests()).isZero();
    }
}

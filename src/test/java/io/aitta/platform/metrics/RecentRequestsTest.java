package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static org.assertj.core.api.Assertions.withinPercentage;

import io.aitta.proto.v1.GetTopRequest;
import io.aitta.proto.v1.GetTopResponse;
import io.aitta.proto.v1.TopEntry;
import io.aitta.proto.v1.TopOrder;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Known loads, in simulated time. The sample is random, so each tolerance is at least six standard deviations. */
class RecentRequestsTest {
    private static final long SECOND = 1_000_000_000;

    private final RecentRequests recent = new RecentRequests(0);
    private long nowNanos;
    private int described;

    private void request(String table, String key, long bytes, long executionNanos) {
        var sample = new RecentRequests.Sample(nowNanos, table, key, "get", "", "host", "user", bytes, executionNanos);
        double cost = RecentRequests.costOf(bytes, executionNanos);
        double draw = Sampler.draw();
        if (recent.samplerAt(nowNanos).wants(cost, draw)) {
            described++;
            recent.samplerAt(nowNanos).add(sample, cost, draw);
        }
    }

    /** Small requests to different keys, of which each tenth goes to the key "hot". */
    private void load(int perSecond, int seconds) {
        for (int i = 0; i < perSecond * seconds; i++) {
            nowNanos += SECOND / perSecond;
            request("t", i % 10 == 0 ? "hot" : "k" + i, 100, 0);
        }
    }

    private GetTopResponse top(TopOrder order) {
        return TopLists.of(
                recent.window(nowNanos),
                GetTopRequest.newBuilder().setOrder(order).build());
    }

    @Test
    void aKeyWithATenthOfAHighLoadIsMeasuredWithFewSamples() {
        load(100_000, 12);

        var top = top(TopOrder.TOP_ORDER_REQUESTS);

        assertThat(recent.window(nowNanos).samples()).hasSizeBetween(8_000, 12_000);
        assertThat(described)
                .as("5,600 in the first second, and then 1,200 a second")
                .isLessThan(21_000);
        assertThat(top.getTotal().getRequestsPerSecond()).isCloseTo(100_000, withinPercentage(8));
        assertThat(top.getTotal().getBytesPerSecond()).isCloseTo(10_000_000, withinPercentage(8));
        assertThat(top.getKeysList()).extracting(TopEntry::getName).containsExactly("hot");
        assertThat(top.getKeys(0).getRequestsPerSecond()).isCloseTo(10_000, withinPercentage(22));
    }

    @Test
    void theListsCanBeLimitedToOneKey() {
        load(100, 10);

        var top = TopLists.of(
                recent.window(nowNanos),
                GetTopRequest.newBuilder().setKey("hot").build());

        assertThat(top.getKeysList()).extracting(TopEntry::getName).containsExactly("hot");
        assertThat(top.getUsers(0).getRequestsPerSecond()).isEqualTo(10);
    }

    @Test
    void theGaugesOfTheAlertsMeasureTheHottestKeyAndOnlySlowExecutions() {
        assertThat(recent.window(nowNanos).hottestKeyPerSecond()).isZero();
        load(100, 10);
        request("t", "slow", 100, 2 * SECOND);
        request("t", "quick", 100, SECOND / 100);

        assertThat(recent.window(nowNanos).hottestKeyPerSecond()).isEqualTo(10);
        assertThat(recent.window(nowNanos).slowExecutionThreads()).isEqualTo(0.2);
    }

    @Test
    void aSingleSlowOrLargeRequestIsFoundInAHighLoad() {
        load(100_000, 2);
        request("t", "slow", 100, SECOND / 2);
        request("t", "large", 50_000_000, 0);

        assertThat(top(TopOrder.TOP_ORDER_TIME).getKeysList())
                .extracting(TopEntry::getName, TopEntry::getExecutionMillisPerSecond)
                .containsExactly(tuple("slow", 50.0));
        assertThat(top(TopOrder.TOP_ORDER_BYTES).getKeys(0).getName()).isEqualTo("large");
    }

    @Test
    void aLowLoadIsCountedExactlyEvenAfterAHighLoad() {
        load(100_000, 1);
        load(100, 12);

        assertThat(top(TopOrder.TOP_ORDER_REQUESTS).getTotal().getRequestsPerSecond())
                .isCloseTo(100, withinPercentage(0.2));

        nowNanos += 11 * SECOND;
        assertThat(top(TopOrder.TOP_ORDER_REQUESTS).getTotal().getRequestsPerSecond())
                .isZero();
    }

    @Test
    void burstsOfPipelinesAreNotUnderestimated() {
        for (int burst = 0; burst < 600; burst++) {
            nowNanos += SECOND / 50;
            for (int i = 0; i < 1_000; i++) {
                request("t", "k", 100, 0);
            }
        }

        assertThat(top(TopOrder.TOP_ORDER_REQUESTS).getTotal().getRequestsPerSecond())
                .isCloseTo(50_000, withinPercentage(25));
    }

    @Test
    void theListsOfNodesAreAddedUpAndTablesAreKeptApart() {
        request("a", "k", 0, 0);
        request("a", "k", 0, 0);
        request("b", "k", 0, 0);
        request("b", "other", 0, 0);
        var onlyB = TopLists.of(
                recent.window(nowNanos),
                GetTopRequest.newBuilder().setTable("b").build());

        var sum = TopLists.sum(
                List.of(top(TopOrder.TOP_ORDER_REQUESTS), onlyB, onlyB, onlyB), TopOrder.TOP_ORDER_REQUESTS, 2);

        assertThat(sum.getKeysList())
                .extracting(
                        TopEntry::getTable, TopEntry::getName, entry -> Math.round(10 * entry.getRequestsPerSecond()))
                .containsExactly(tuple("b", "k", 4L), tuple("b", "other", 4L));
        assertThat(sum.getTotal().getRequestsPerSecond()).isCloseTo(1, withinPercentage(0.1));
    }
}

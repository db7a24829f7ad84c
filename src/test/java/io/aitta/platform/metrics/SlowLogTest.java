package io.aitta.platform.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.platform.metrics.SlowRequest.Sender;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class SlowLogTest {
    private final SlowLog log = new SlowLog(
            new MetricsSettings(1, 1, Duration.ofSeconds(1), Duration.ofSeconds(1), Duration.ofMillis(100), 3, 1),
            new SimpleMeterRegistry());

    private static SlowRequest request(String table, int millis) {
        long nanos = TimeUnit.MILLISECONDS.toNanos(millis);
        return new SlowRequest(0, "set", table, 0, "k", nanos, "ok", null, 0, "r", "", Sender.UNKNOWN, "", "");
    }

    private static SlowRequest waiter(long endMillis, int partition, String waitedFor) {
        return new SlowRequest(
                endMillis,
                "set",
                "t",
                partition,
                "k",
                200_000_000,
                "ok",
                null,
                0,
                "r",
                "",
                Sender.UNKNOWN,
                "",
                waitedFor);
    }

    @Test
    void theWaitersOfOneSlowWriteShareAnEntry() {
        log.add(waiter(1_000, 0, "script a"), null);
        log.add(request("cause", 300), null);
        for (int i = 0; i < 100; i++) {
            log.add(waiter(1_001, 0, "script a"), null);
        }

        assertThat(log.newest(any -> true, 10))
                .extracting(SlowLog.Entry::furtherWaiters)
                .containsExactly(0, 100);
    }

    @Test
    void aWaiterThatHasRunForLongItselfKeepsItsEntry() {
        log.add(waiter(1_000, 0, "script a"), null);
        log.add(
                new SlowRequest(
                        1_000,
                        "eval",
                        "t",
                        0,
                        "k",
                        550_000_000,
                        "ok",
                        null,
                        150_000_000,
                        "r",
                        "",
                        Sender.UNKNOWN,
                        "b",
                        "script a"),
                null);

        assertThat(log.newest(any -> true, 10))
                .extracting(entry -> entry.request().script())
                .containsExactly("b", "");
    }

    @Test
    void waitersOfAnotherWriteOrPartitionOrTimeGetAnotherEntry() {
        log.add(waiter(1_000, 0, "script a"), null);
        log.add(waiter(1_000, 0, "script b"), null);
        log.add(waiter(1_000, 1, "script a"), null);
        log.add(waiter(2_000, 0, "script a"), null);

        assertThat(log.newest(any -> true, 10))
                .extracting(SlowLog.Entry::furtherWaiters)
                .containsExactly(0, 0, 0);
    }

    @Test
    void aRequestAtTheThresholdCountsAsSlow() {
        assertThat(log.isSlow(TimeUnit.MILLISECONDS.toNanos(100))).isTrue();
        assertThat(log.isSlow(TimeUnit.MILLISECONDS.toNanos(100) - 1)).isFalse();
    }

    @Test
    void theOldestRequestsAreEvicted() {
        for (int millis = 101; millis <= 105; millis++) {
            log.add(request("t", millis), null);
        }
        assertThat(log.newest(any -> true, 10))
                .extracting(entry -> entry.request().nanos())
                .containsExactly(105_000_000L, 104_000_000L, 103_000_000L);
    }

    @Test
    void onlyMatchingRequestsAreReturned() {
        log.add(request("a", 101), null);
        log.add(request("b", 102), null);
        log.add(request("a", 103), null);
        assertThat(log.newest(one -> one.table().equals("a"), 1))
                .extracting(SlowLog.Entry::request)
                .containsExactly(request("a", 103));
        assertThat(log.newest(one -> one.table().equals("a"), 5)).hasSize(2);
    }
}

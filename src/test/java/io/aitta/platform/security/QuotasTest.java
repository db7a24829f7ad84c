package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class QuotasTest {
    private final AtomicLong nanos = new AtomicLong(Long.MAX_VALUE - 5);

    private final Quotas quotas = new Quotas(nanos::get);

    @Test
    void aQuotaAllowsItsRateAndABurstOfOneSecond() {
        set(Map.of("table.orders", "keys=10"));
        assertThat(takenNow("ann", "orders")).isBetween(10, 12);
        assertThat(waitMillis("orders", 0)).isBetween(1L, 101L);
        pass(1_000);
        assertThat(takenNow("ann", "orders")).isBetween(9, 11);
        pass(100_000);
        assertThat(takenNow("ann", "orders")).isBetween(10, 12);
    }

    @Test
    void aRejectedRequestUsesNoQuotaAndGetsARetryDelay() {
        set(Map.of("table.orders", "keys=1000, bytes=1KiB"));
        assertThat(waitMillis("orders", 10 << 10)).isZero();
        long wait = waitMillis("orders", 1);
        assertThat(wait).isBetween(8_900L, 9_100L);
        assertThat(waitMillis("orders", 1)).isEqualTo(wait);
        pass(wait);
        assertThat(waitMillis("orders", 1)).isZero();
    }

    @Test
    void theMostSpecificEntryAppliesAndItsTablesShareTheQuota() {
        set(Map.of("table.logs.audit", "none", "table.logs.*", "keys=1", "table.l*", "keys=100"));
        assertThat(takenNow("ann", "logs.audit")).isEqualTo(1_000);
        assertThat(takenNow("ann", "free")).isEqualTo(1_000);
        assertThat(takenNow("ann", "logs.a")).isPositive().isLessThan(4);
        assertThat(waitMillis("logs.b", 0)).isPositive();
        assertThat(takenNow("ann", "lists")).isBetween(100, 102);
    }

    @Test
    void aUserOverItsQuotaTakesNothingFromTheOtherUsersOfATable() {
        set(Map.of("table.orders", "keys=100", "user.batch", "keys=10"));
        assertThat(takenNow("batch", "orders")).isBetween(10, 12);
        for (int i = 0; i < 1_000; i++) {
            assertThat(quotas.take("batch", "orders", 1, 0).orElseThrow().subject())
                    .contains("the user 'batch'");
        }
        assertThat(takenNow("ann", "orders")).isBetween(88, 92);
    }

    @Test
    void reservationsWaitInLineButNeverForLong() {
        set(Map.of("user.batch", "keys=4"));
        takenNow("batch", "orders");
        assertThat(Stream.generate(() -> quotas.reserveForUser("batch", 1, 0)).limit(5))
                .containsExactly(251L, 501L, 751L, Quotas.NOT_RESERVED, Quotas.NOT_RESERVED);
        assertThat(quotas.reserveForUser("ann", 1, 0)).isZero();
    }

    @Test
    void aChangeAppliesAtOnceAndLeavesTheUsageOfOtherQuotas() {
        set(Map.of("table.orders", "keys=1", "table.logs", "keys=1"));
        takenNow("ann", "orders");
        takenNow("ann", "logs");
        set(Map.of("table.logs", "keys=1"));
        assertThat(takenNow("ann", "orders")).isEqualTo(1_000);
        assertThat(takenNow("ann", "logs")).isZero();
    }

    @ParameterizedTest
    @ValueSource(strings = {"5", "keys=0", "keys=x", "keys=-1", "bytes=1x", "keys=1,keys=2", "keys=1,", "time=1s"})
    void anInvalidValueIsRejectedWithAnExample(String value) {
        assertThatThrownBy(() -> set(Map.of("user.ann", value)))
                .hasMessageContainingAll("ann", "keys=5000,bytes=10MiB");
    }

    private void set(Map<String, String> values) {
        quotas.replace(TestQuotas.settings(values));
    }

    private long waitMillis(String table, int bytes) {
        return quotas.take("ann", table, 1, bytes)
                .map(Quotas.Exceeded::waitMillis)
                .orElse(0L);
    }

    private int takenNow(String user, String table) {
        int taken = 0;
        while (taken < 1_000 && quotas.take(user, table, 1, 0).isEmpty()) {
            taken++;
        }
        return taken;
    }

    private void pass(long millis) {
        nanos.addAndGet(TimeUnit.MILLISECONDS.toNanos(millis));
    }
}

package io.aitta.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.net.InetAddresses;
import io.aitta.api.MemoryBudget.Account;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class MemoryBudgetTest {
    private static final int MIB = 1 << 20;

    private final MemoryBudget budget = new MemoryBudget(64 * MIB);

    @Test
    void theDefaultIsAQuarterOfTheHeap() {
        assertThat(new MemoryBudget(0).limit()).isEqualTo(Runtime.getRuntime().maxMemory() / 4);
    }

    @Test
    void theLargestConsumerIsEvictedWhicheverConsumerExceedsTheBudget() {
        var medium = client(24 * MIB);
        var large = client(40 * MIB);
        assertThat(budget.evictions()).isZero();

        var small = client(1);

        assertThat(large.evicted().toCompletableFuture().getNow(null).message()).contains("aitta.limits.memory");
        assertThat(medium.isClosed() || small.isClosed()).isFalse();
        assertThat(budget.used()).isEqualTo(24 * MIB + 1);
        assertThat(budget.evictions()).isOne();
    }

    @Test
    void amongLargeConsumersOfSimilarSizeTheGrowingOneIsEvicted() {
        var largest = client(40 * MIB);

        assertThat(client(30 * MIB).isClosed()).isTrue();
        assertThat(largest.isClosed()).isFalse();
    }

    @Test
    void largeConsumersCannotFillTheBudgetAgainBeforeTheEvictedOnesHaveClosed() {
        var evicted = client(65 * MIB);
        var next = client(30 * MIB);
        assertThat(next.isClosed()).isFalse();

        next.reserve().add(2 * MIB);
        assertThat(next.isClosed()).isTrue();
        assertThat(client(MIB).isClosed()).as("a small consumer").isFalse();

        evicted.close();
        next.close();
        assertThat(client(60 * MIB).isClosed()).isFalse();
    }

    @Test
    void aWaitingRequestDropsItsDataWhenItsConnectionIsClosed() {
        var account = client(0);
        var drops = new AtomicInteger();
        var reservation = account.reserve();
        reservation.onRelease(drops::incrementAndGet);

        account.close();
        assertThat(drops).hasValue(1);
        reservation.close();
        assertThat(drops).hasValue(1);
    }

    @Test
    void aDisconnectedClientIsNotReportedAsALackOfMemory() {
        var account = client(0);
        var reservation = account.reserve();
        account.close();
        assertThatThrownBy(reservation::requireOpen).hasMessage("CONNECTION_LOST: the client has disconnected");
    }

    @Test
    void aChargeThatEvictsItsOwnAccountFails() {
        assertThatThrownBy(() -> client(0).reserve().require(65 * MIB))
                .isInstanceOf(ApiException.class)
                .hasMessageStartingWith("OVERLOADED");
        assertThat(budget.used()).isZero();
    }

    @Test
    void aLargeConsumerIsRejectedBeforeTheBudgetIsFullAndASmallOneIsNot() {
        var large = client(50 * MIB);

        assertThatThrownBy(() -> large.reserve().admit(1)).hasMessageContaining("aitta.limits.memory");
        client(0).reserve().admit(8 * MIB);

        assertThat(budget.evictions()).isZero();
    }

    @Test
    void aFloodOfUnauthenticatedConnectionsEvictsOnlyItsOwnOldestConnections() {
        var client = client(30 * MIB);

        var crowd = IntStream.range(0, 2000)
                .mapToObj(i -> budget.open("anonymous", 64 << 10))
                .toList();

        assertThat(client.isClosed()).isFalse();
        assertThat(crowd.subList(0, 1488)).allMatch(Account::isClosed);
        assertThat(crowd.subList(1488, 2000)).noneMatch(Account::isClosed);
    }

    @Test
    void aConnectionIsRejectedWhenIdleClientsTakeHalfOfTheBudget() {
        budget.open("idle", 32 * MIB).authenticated();

        assertThat(budget.open("one more", 1).isClosed()).isTrue();
        assertThat(budget.used()).isEqualTo(32 * MIB);
    }

    @Test
    void aFloodFromOneAddressDoesNotEvictAHealthCheckFromAnother() {
        var probe = probe();
        IntStream.range(0, 2000).forEach(i -> budget.open("anonymous", 64 << 10));

        assertThat(probe.isClosed()).isFalse();
    }

    @Test
    void aUserWithManySmallConnectionsDoesNotEvictAHealthCheck() {
        var probe = probe();
        for (int i = 0; i < 600; i++) {
            var account = budget.open("one of many", 64 << 10);
            account.authenticated();
            account.reserve().add(96 << 10);
        }
        IntStream.range(0, 600).forEach(i -> budget.open("idle", 64 << 10).authenticated());

        assertThat(probe.isClosed()).isFalse();
    }

    private Account probe() {
        var account = budget.open("a health check", InetAddresses.forString("10.0.0.1"), 0);
        account.reserve().add(224 << 10);
        return account;
    }

    @Test
    void closingReleasesEverythingOnceWhileOtherThreadsCharge() {
        var account = client(0);
        IntStream.range(0, 1000).parallel().forEach(i -> {
            var reservation = account.reserve();
            reservation.add(1000);
            if (i == 500) {
                account.close();
            }
            if (i % 2 == 0) {
                reservation.close();
                reservation.add(1);
            }
        });
        assertThat(budget.used()).isZero();
    }

    @Test
    void aPipelineStartsFewReadsUntilItHasSeenThatValuesAreSmall() {
        var window = new PipelineWindow(budget, OpenServer.LIMITS);
        window.readsStarted(4);
        assertThat(window.isOpen(4, 0)).isFalse();

        window.readsStarted(16);
        window.readsCompleted(16, 1600);
        assertThat(window.isOpen(4, 0)).isTrue();

        window.readsStarted(1);
        window.readsCompleted(1, 512 << 10);
        assertThat(window.isOpen(4, 0)).isFalse();
    }

    @Test
    void aFullBudgetLimitsAPipelineToOneRequestAtATime() {
        var window = new PipelineWindow(budget, OpenServer.LIMITS);
        assertThat(window.isOpen(1, MIB)).isTrue();

        client(64 * MIB);

        assertThat(window.isOpen(1, 100)).isFalse();
        assertThat(window.isOpen(0, 0)).isTrue();
    }

    private Account client(long bytes) {
        var account = budget.open("a client", 0);
        account.authenticated();
        account.reserve().add(bytes);
        return account;
    }
}

package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.SetResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class MutexTest extends SingleNodeFixture {
    private final AittaTable table = aitta.client().table("default");
    private final Mutex mutex = table.mutex("{a}lock").withLease(Duration.ofHours(1));

    @Test
    void aWaiterIsWokenByTheReleaseAndFencesTheFormerHolder() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var other = proxy.connect()) {
            var first = mutex.acquire();
            assertThat(mutex.tryAcquire(Duration.ZERO)).isEmpty();
            var waiter =
                    new FutureTask<>(other.table("default").mutex("{a}lock").withLease(Duration.ofHours(1))::acquire);
            new Thread(waiter).start();
            Await.until("it waits", () -> proxy.responses(SetResponse.class).size() == 2);
            assertThat(mutex.tryAcquire(Duration.ofMillis(50))).isEmpty();

            first.close();

            try (var second = waiter.get()) {
                assertThat(proxy.requests(SetRequest.class)).as("no polling").hasSize(3);
                assertThat(second.token()).isGreaterThan(first.token());
                first.close();
                assertThat(mayWrite(first)).isFalse();
                assertThat(mayWrite(second)).isTrue();
            }
        }
    }

    private boolean mayWrite(Lease lease) {
        return table.transaction(lease.ifHeld().then(Operation.set("{a}x", "1")).build())
                .await()
                .succeeded();
    }

    @Test
    @Tag("slow")
    void aLeaseIsKeptAliveAndItsLossIsReportedBeforeAnotherAcquires() throws Exception {
        var holder = AittaClient.builder().endpoints(endpoints()).build();
        var first = holder.table("default")
                .mutex("{a}lock")
                .withLease(Duration.ofSeconds(2))
                .acquire();
        assertThat(mutex.tryAcquire(Duration.ofMillis(2500))).isEmpty();
        assertThat(first.isHeld()).isTrue();

        holder.close();

        try (var second = mutex.tryAcquire(Duration.ofSeconds(8)).orElseThrow()) {
            assertThat(first.lost()).isCompleted();
            assertThat(first.isHeld()).isFalse();
            assertThat(second.token()).isGreaterThan(first.token());
        }
    }

    @Test
    @Tag("slow")
    void aSlowResponseDoesNotMakeAFreeLockLookTaken() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var other = proxy.connect()) {
            proxy.edit(SetResponse.class, response -> {
                Await.pass(Duration.ofMillis(response.hasPrevious() ? 0 : 500));
                return response;
            });
            other.table("default")
                    .mutex("slow")
                    .withLease(Duration.ofSeconds(1))
                    .tryAcquire(Duration.ZERO)
                    .orElseThrow()
                    .close();
        }
    }

    @Test
    void otherDataIsNotOverwritten() {
        table.set("{a}lock", "data").await();
        assertThatThrownBy(mutex::acquire).hasMessageContaining("not a lock");
    }

    @Test
    void anObserverSeesEachLeader() throws Exception {
        var election = table.election("leader");
        var seen = new LinkedBlockingQueue<Optional<String>>();
        var ann = election.campaign("ann");
        var observing = election.observe(seen::add);
        assertThat(seen.take()).contains("ann");
        ann.close();
        var bob = election.campaign("bob");

        assertThat(seen.take()).isEmpty();
        assertThat(seen.take()).contains("bob");
        assertThat(election.leader().await()).contains("bob");
        observing.cancel(false);
        bob.close();
    }
}

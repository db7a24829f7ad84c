package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchException;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.AcquireRequest;
import io.aitta.proto.v1.AcquireResponse;
import io.aitta.proto.v1.Claim;
import io.aitta.proto.v1.ReleaseResponse;
import io.aitta.proto.v1.RenewResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Stream;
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
            Await.until(
                    "it waits", () -> !proxy.responses(AcquireResponse.class).isEmpty());
            assertThat(mutex.tryAcquire(Duration.ofMillis(50))).isEmpty();

            first.close();

            try (var second = waiter.get()) {
                assertThat(proxy.received()).as("no polling").isEmpty();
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

    /** Starts a waiter, and returns once the proxy has seen that it has its place in the queue. */
    private static FutureTask<Lease> enqueue(GrpcProxy proxy, Mutex mutex) {
        int before = proxy.responses(AcquireResponse.class).size();
        var waiter = new FutureTask<>(mutex::acquire);
        new Thread(waiter).start();
        Await.until("it waits", () -> proxy.responses(AcquireResponse.class).size() > before);
        return waiter;
    }

    private static Mutex mutexOf(AittaClient client) {
        return client.table("default")
                .withDeadline(Duration.ofSeconds(40))
                .mutex("{a}lock")
                .withLease(Duration.ofHours(1));
    }

    @Test
    void waitersGetTheLockInTheOrderOfArrivalAndACancelledOneLeaves() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var other = proxy.connect()) {
            var first = mutex.acquire();
            var waiters = Stream.generate(() -> enqueue(proxy, mutexOf(other)))
                    .limit(4)
                    .toList();
            assertThat(table.countExactly(KeyRange.all()).await().keys())
                    .as("the queue is no key")
                    .isOne();
            waiters.get(1).cancel(true);
            Await.until(
                    "it has left", () -> !proxy.responses(ReleaseResponse.class).isEmpty());

            first.close();

            for (int turn : new int[] {0, 2, 3}) {
                waiters.get(turn).get().close();
            }
        }
    }

    @Test
    void aWaiterMovesToAnotherNodeIfItsOwnDies() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint(), 2);
                var other = proxy.connect()) {
            // The client must know the topology, to send the waiter to the primary.
            Await.until("it routes", () -> {
                other.table("default").get("k").await();
                return proxy.last().header().getEpoch() > 0;
            });
            var first = mutex.acquire();
            var waiter = enqueue(proxy, mutexOf(other));

            proxy.kill(proxy.primaryOf(0));
            first.close();

            try (var second = waiter.get()) {
                assertThat(mayWrite(second)).isTrue();
            }
        }
    }

    @Test
    @Tag("slow")
    void aWaiterRepeatsItsCallIfTheHeartbeatsStop() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var other = proxy.connect()) {
            var claims = new CopyOnWriteArrayList<Claim>();
            proxy.edit(AcquireRequest.class, request -> {
                claims.add(request.getClaim());
                return request;
            });
            var first = mutex.acquire();
            var waiter = enqueue(proxy, mutexOf(other));

            // The connection stays healthy, as that to a proxy in front of a frozen node does.
            proxy.muteStreams();
            Await.until("the call is repeated", () -> claims.size() > 1);
            first.close();

            waiter.get().close();
            assertThat(claims.get(1)).isEqualTo(claims.get(0));
        }
    }

    @Test
    @Tag("slow")
    void aSingleAttemptOutlastsItsDeadlineWhileAnOldNodeRemovesFailedWaiters() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var other = proxy.connect()) {
            var deadline = Duration.ofSeconds(1);
            proxy.edit(AcquireRequest.class, request -> {
                Await.pass(deadline);
                return request;
            });
            var attempt =
                    other.table("default").withDeadline(deadline).mutex("slow").withLease(Duration.ofMinutes(1));

            assertThat(attempt.tryAcquire(Duration.ZERO)).isPresent();
        }
    }

    @Test
    void anInterruptedAcquireReleasesAGrantThatWasOnItsWay() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var other = proxy.connect()) {
            var thrown = new CompletableFuture<Exception>();
            var waiter = new Thread(() -> thrown.complete(catchException(mutexOf(other)::acquire)));
            proxy.edit(AcquireResponse.class, grant -> {
                waiter.interrupt();
                Await.until("the interrupt is noticed", () -> !waiter.isInterrupted());
                return grant;
            });
            waiter.start();

            assertThat(thrown.get()).isInstanceOf(InterruptedException.class);
            Await.until("the lock is free", () -> !table.exists("{a}lock").await());
        }
    }

    @Test
    void anInterruptedThreadReleasesItsLockAndStaysInterrupted() throws Exception {
        var lease = mutex.acquire();
        Thread.currentThread().interrupt();
        lease.close();
        assertThat(Thread.interrupted()).isTrue();
        mutex.tryAcquire(Duration.ZERO).orElseThrow().close();
    }

    @Test
    void closingTheClientReportsTheLossAndReleasesItsLocks() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint())) {
            var other = proxy.connect();
            var lease = mutexOf(other).acquire();
            var waiter = enqueue(proxy, mutexOf(other));

            other.close();

            assertThat(lease.isHeld()).isFalse();
            lease.lost().toCompletableFuture().get();
            assertThatThrownBy(waiter::get).hasMessageContaining("the client is closed");
            mutex.tryAcquire(Duration.ofSeconds(30)).orElseThrow().close();
            lease.close();
        }
    }

    @Test
    @Tag("slow")
    void aLeaseIsKeptAliveAndItsLossIsReportedBeforeAnotherAcquires() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var holder = proxy.connect()) {
            var first = mutexOf(holder).withLease(Duration.ofSeconds(2)).acquire();
            assertThat(mutex.tryAcquire(Duration.ofMillis(2500))).isEmpty();
            assertThat(first.isHeld()).isTrue();

            proxy.kill(0);

            try (var second = mutex.tryAcquire(Duration.ofSeconds(30)).orElseThrow()) {
                assertThat(first.lost()).isCompleted();
                assertThat(first.isHeld()).isFalse();
                assertThat(second.token()).isGreaterThan(first.token());
                first.close();
            }
        }
    }

    @Test
    @Tag("slow")
    void aLateGrantIsRenewedBeforeItIsUsed() throws Exception {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var other = proxy.connect()) {
            proxy.edit(AcquireResponse.class, grant -> {
                Await.pass(Duration.ofMillis(1100));
                return grant;
            });
            try (var lease = mutexOf(other)
                    .withLease(Duration.ofSeconds(5))
                    .tryAcquire(Duration.ZERO)
                    .orElseThrow()) {
                assertThat(proxy.responses(RenewResponse.class))
                        .extracting(RenewResponse::getToken)
                        .contains(lease.token());
            }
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
        assertThat(seen.take()).isEmpty();
        assertThat(election.leader().await()).isEmpty();
        var bob = election.campaign("bob");

        assertThat(seen.take()).contains("bob");
        assertThat(election.leader().await()).contains("bob");
        observing.cancel(false);
        bob.close();
    }
}

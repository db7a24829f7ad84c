package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.KeepAliveRequest;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** {@code MutexTest} has the other cases of the renewals, which locks and keys share. */
@Timeout(60)
class KeyLeaseTest extends SingleNodeFixture {
    private static final Duration HOUR = Duration.ofHours(1);

    private final AittaTable table = aitta.client().table("default").withDeadline(Duration.ofSeconds(30));

    private static long keys(AittaTable table) {
        return table.countExactly(KeyRange.all()).await().keys();
    }

    @Test
    void closingALeaseRemovesTheKeysOfEachKindOfWrite() {
        var sharded = createTable("t", 4);
        var lease = sharded.lease(HOUR);
        var attached = SetOptions.DEFAULT.attachedTo(lease);
        try (lease) {
            sharded.set("set", "1", attached).await();
            sharded.typed(Codec.string())
                    .multiSet(Map.of("a", "1", "b", "2"), attached)
                    .await();
            sharded.transaction(Transaction.of(Operation.set("c", "3", attached)))
                    .await();
            sharded.transact(tx -> {
                tx.set("d", "4", attached);
                tx.set("stays", "5");
                return null;
            });
            assertThat(keys(sharded)).isEqualTo(6);
            assertThat(lease.isHeld()).isTrue();
        }
        assertThat(keys(sharded)).isOne();
        assertThat(lease.isHeld()).isFalse();
        assertThat(lease.lost().toCompletableFuture()).isNotDone();
        assertThatThrownBy(() -> sharded.set("late", "1", attached).await())
                .isInstanceOfSatisfying(
                        AittaException.Rejected.class,
                        e -> assertThat(e.reason()).isEqualTo(ErrorReason.LEASE_NOT_FOUND));
    }

    @Test
    void renewalsKeepAKeyBeyondTheDurationOfItsLease() {
        // On a slow machine, a short lease can be lost. The next round then has a longer one.
        boolean isKept = false;
        for (var duration = Duration.ofSeconds(1); !isKept; duration = duration.multipliedBy(3)) {
            try (var lease = table.lease(duration)) {
                var written = table.set("a", "1", SetOptions.DEFAULT.attachedTo(lease));
                Await.pass(duration.multipliedBy(3).dividedBy(2));
                written.handle((result, leaseHasEnded) -> true).join();
                boolean exists = table.exists("a").await();
                isKept = lease.isHeld();
                assertThat(exists || !isKept)
                        .as("the key of a held lease exists")
                        .isTrue();
            }
        }
    }

    @Test
    void closingTheClientReportsTheLossAndRevokesTheLease() {
        KeyLease lease;
        try (var client = AittaClient.builder().endpoints(endpoints()).build()) {
            lease = client.table("default").lease(HOUR);
            table.set("a", "1", SetOptions.DEFAULT.attachedTo(lease.id())).await();
        }
        lease.lost().toCompletableFuture().join();
        Await.until("the key is gone", () -> keys(table) == 0);
    }

    @Test
    void aHolderWhoseRenewalsFailLearnsOfTheLoss() {
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            proxy.hangOn(request -> request instanceof KeepAliveRequest);
            try (var lease = client.table("default").lease(Duration.ofSeconds(1))) {
                lease.lost().toCompletableFuture().join();
                assertThat(lease.remaining()).isZero();
            }
        }
    }

    @Test
    void aRenewalFindsThatAnotherClientHasRevokedTheLease() {
        try (var lease = table.lease(Duration.ofSeconds(2))) {
            table.revokeLease(lease.id()).await();
            lease.lost().toCompletableFuture().join();
            assertThat(table.keepAlive(lease.id()).await()).isFalse();
        }
    }
}

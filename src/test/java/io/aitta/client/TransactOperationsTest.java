package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.SingleNodeFixture;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.TransactionRequest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Leases, locks and increments in {@link AittaTable#transact}. */
@Timeout(120)
class TransactOperationsTest extends SingleNodeFixture {
    private static final Duration HOUR = Duration.ofHours(1);

    private final AittaTable table = aitta.client().table("default").withDeadline(Duration.ofMinutes(1));
    private final AtomicInteger attempts = new AtomicInteger();

    private void run(Consumer<TransactionContext> function) {
        attempts.set(0);
        table.transact(tx -> {
            attempts.incrementAndGet();
            function.accept(tx);
            return null;
        });
    }

    private void assertRejected(ErrorReason reason, Consumer<TransactionContext> function) {
        assertThatThrownBy(() -> run(function))
                .isInstanceOfSatisfying(
                        AittaException.Rejected.class,
                        e -> assertThat(e.reason()).isEqualTo(reason));
        assertThat(attempts).hasValue(1);
    }

    private String text(String key) {
        return table.get(key).await().orElseThrow().utf8();
    }

    /** Returns the lease that a leased key has after these steps and a last set, and checks that the function sees the same. */
    private Optional<String> leaseAfter(KeyLease lease, Consumer<TransactionContext> steps, SetOptions last) {
        table.set("k", "1", SetOptions.DEFAULT.attachedTo(lease)).await();
        var seen = table.transact(tx -> {
            steps.accept(tx);
            tx.set("k", "2", last);
            return tx.get("k").orElseThrow().lease();
        });
        assertThat(table.get("k").await().orElseThrow().lease()).isEqualTo(seen);
        return seen;
    }

    @Test
    void aKeyThatWasReadKeepsItsLease() {
        try (var lease = table.lease(HOUR);
                var other = table.lease(HOUR)) {
            var plain = SetOptions.DEFAULT;
            Consumer<TransactionContext> read = tx -> tx.get("k");
            assertThat(leaseAfter(lease, read, plain)).contains(lease.id());
            assertThat(leaseAfter(lease, tx -> tx.count(KeyRange.all()), plain)).contains(lease.id());
            assertThat(leaseAfter(lease, read.andThen(tx -> tx.set("k", "3")), plain))
                    .contains(lease.id());
            assertThat(leaseAfter(lease, read.andThen(tx -> tx.increment("k", 1)), plain))
                    .contains(lease.id());

            assertThat(leaseAfter(lease, read, plain.attachedTo(other))).contains(other.id());
            assertThat(leaseAfter(lease, read.andThen(tx -> tx.set("k", "3", plain.attachedTo(other))), plain))
                    .contains(other.id());

            assertThat(leaseAfter(lease, _ -> {}, plain)).isEmpty();
            assertThat(leaseAfter(lease, read, plain.detached().expiringAfter(HOUR)))
                    .isEmpty();
            assertThat(leaseAfter(lease, read.andThen(tx -> tx.delete("k")), plain.keepingLease()))
                    .isEmpty();
            assertThat(leaseAfter(lease, read.andThen(tx -> tx.deleteRange(KeyRange.ofPrefix("k"))), plain))
                    .isEmpty();
        }
    }

    @Test
    void aKeyWithoutALeaseNeedsNoFieldThatOldNodesReject() {
        table.set("k", "1").await();
        try (var proxy = new GrpcProxy(aitta.endpoint());
                var client = proxy.connect()) {
            client.table("default").transact(tx -> {
                tx.set("k", tx.get("k").orElseThrow().utf8());
                return null;
            });
            var commit = proxy.requests(TransactionRequest.class).getLast();
            assertThat(commit.getThenOperations(0).getSet().getKeepLease()).isFalse();
        }
    }

    @Test
    void aRequiredLockAllowsRetriesUntilItIsLost() throws InterruptedException {
        try (var lock = table.mutex("lock").withLease(HOUR).acquire()) {
            run(tx -> {
                tx.require(lock);
                tx.get("k");
                if (attempts.get() == 1) {
                    table.set("k", "conflict").await();
                }
                tx.set("k", "held");
            });
            assertThat(attempts).hasValue(2);
            assertThatIllegalArgumentException()
                    .isThrownBy(() -> aitta.client().table("other").transact(tx -> {
                        tx.require(lock);
                        return null;
                    }));

            table.delete("lock").await();

            Consumer<TransactionContext> require = tx -> tx.require(lock);
            assertRejected(ErrorReason.LEASE_NOT_FOUND, require);
            assertRejected(ErrorReason.LEASE_NOT_FOUND, require.andThen(tx -> tx.set("k", "lost")));
            assertRejected(ErrorReason.LEASE_NOT_FOUND, require.andThen(_ -> {
                throw new IllegalStateException("caused by the next holder's writes");
            }));
            assertThat(text("k")).isEqualTo("held");
        }
    }

    @Test
    void anIncrementCausesNoConflict() {
        run(tx -> {
            tx.increment("n", 1);
            table.increment("n", 100).await();
            tx.increment("n", 2);
        });
        assertThat(attempts).hasValue(1);
        assertThat(text("n")).isEqualTo("103");
    }

    @Test
    void readsSeeIncrementsAsTheCommitAppliesThem() {
        table.multiSet(Map.of("a", "010", "b", "10", "c", "10", "d", "10", "e", "10"))
                .await();
        var expected = List.of("a=11", "b=6", "c=7", "d=1", "f=-1");
        run(tx -> {
            List.of("a", "b", "c", "d", "e").forEach(key -> tx.increment(key, 1));
            tx.set("b", "5");
            tx.increment("b", 1);
            tx.set("c", "7");
            tx.deleteRange(KeyRange.ofPrefix("d"));
            tx.increment("d", 1);
            tx.delete("e");
            tx.increment("f", -1);
            assertThat(tx.get("a").orElseThrow().utf8()).isEqualTo("11");
            assertThat(tx.scan(KeyRange.all(), ScanOptions.DEFAULT))
                    .toIterable()
                    .map(TransactOperationsTest::describe)
                    .isEqualTo(expected);
        });
        assertThat(table.scan(KeyRange.all(), ScanOptions.DEFAULT.ordered()).stream())
                .map(TransactOperationsTest::describe)
                .isEqualTo(expected);
    }

    private static String describe(ScanEntry entry) {
        return entry.key().toStringUtf8() + "=" + entry.value().utf8();
    }

    @Test
    void anIncrementFailsAlikeWhetherItIsReadOrNot() {
        var failures = Map.of(
                "+1", ErrorReason.NOT_A_NUMBER,
                "9223372036854775808", ErrorReason.NOT_A_NUMBER,
                "9223372036854775807", ErrorReason.OVERFLOW);
        failures.forEach((value, reason) -> {
            table.set("n", value).await();
            Consumer<TransactionContext> increment = tx -> tx.increment("n", 1);
            assertRejected(reason, increment);
            assertRejected(reason, increment.andThen(tx -> {
                throw new AssertionError(tx.get("n"));
            }));
        });
    }
}

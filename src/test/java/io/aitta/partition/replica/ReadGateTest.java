package io.aitta.partition.replica;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.Statuses.N1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Invariant;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.platform.time.NodeClock;
import io.aitta.storage.rocksdb.StoreException;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ReadGateTest {
    /** The correct time in milliseconds. */
    private long now = 1_000_000;

    private long stoodStill;
    private final NodeClock clock = new NodeClock(() -> now, () -> (now - stoodStill) * 1_000_000);

    /** By the monotonic clock, the lease is valid. But that clock stood still while others may have elected a primary. */
    @Test
    void noStrongReadIsServedUnderALeaseFromBeforeASuspension() {
        var replica = FakeReplicas.create(N1, PARTITION, null, new FakeStore(), FakeReplicas.node(clock));
        replica.progress().publish(leasedSince(now * 1_000_000));
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG)).isPresent();
        now += 2_000;
        stoodStill = 2_000;
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG)).isEmpty();
        now += 10;
        replica.progress().publish(leasedSince((now - stoodStill) * 1_000_000));
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG)).isPresent();
    }

    @Test
    void aStrongReadMayOutlastTheLeaseIfItsSnapshotDoesNot() {
        var store = new FakeStore();
        var replica = FakeReplicas.create(N1, PARTITION, null, store, FakeReplicas.node(clock));
        FakeReplicas.publish(replica, Statuses.primary(N1, 1, (now + 1_000) * 1_000_000));
        store.afterSnapshot = () -> now += 3_000;
        assertThat(replica.reads().readFirst(FakeStore.gets(""), ReadLevel.STRONG))
                .isPresent();

        FakeReplicas.publish(replica, Statuses.primary(N1, 1, (now + 1_000) * 1_000_000));
        store.beforeSnapshot = store.afterSnapshot;
        assertThat(replica.reads().readFirst(FakeStore.gets(""), ReadLevel.STRONG))
                .isEmpty();
    }

    @Test
    void aStrongReadIsDiscardedIfItsLeaseEndsBetweenTheFirstCheckAndTheSnapshot() {
        var store = new FakeStore();
        var replica = FakeReplicas.create(N1, PARTITION, null, store, FakeReplicas.node(clock));
        var progress = replica.progress();
        var leased = leasedSince(Long.MAX_VALUE);
        List<Runnable> ends = List.of(
                () -> progress.publish(leased.withoutLease()),
                () -> progress.publish(leased.splitting()),
                progress::withdraw);
        for (var end : ends) {
            progress.publish(leased);
            store.beforeSnapshot = () -> {};
            assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG))
                    .isPresent();
            store.beforeSnapshot = end;
            assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG))
                    .isEmpty();
        }
    }

    private static ReplicaStatus.Open leasedSince(long nanos) {
        return new ReplicaStatus.Open(Statuses.primary(N1, 1, Long.MAX_VALUE), nanos, false, false, 0);
    }

    @Test
    void slowCommandsHoldOnlyFewThreadsOfThePorts() {
        var store = new FakeStore();
        store.reach(1);
        var replica = FakeReplicas.create(N1, PARTITION, null, store, FakeReplicas.node(clock));
        var level = new ReadLevel.Session(0);
        var running = new AtomicInteger();
        // Each command starts another one while it is running.
        store.afterSnapshot = () -> {
            assertThat(running.incrementAndGet()).isLessThanOrEqualTo(16);
            replica.reads().readUnlessBusy(FakeStore.gets(""), level, true);
        };
        assertThat(replica.reads().readUnlessBusy(FakeStore.gets(""), level, true))
                .isPresent();
        int most = running.getAndSet(0);
        assertThat(replica.reads().readUnlessBusy(FakeStore.gets(""), level, true))
                .isPresent();
        assertThat(running).hasValue(most).hasValueGreaterThan(1);
    }

    @Test
    void noStrongReadIsServedWhileASplitIsUncommitted() {
        var replica = FakeReplicas.create(N1, PARTITION, null, new FakeStore(), FakeReplicas.node(clock));
        replica.progress().publish(leasedSince(Long.MAX_VALUE).splitting());
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG)).isEmpty();
    }

    @Test
    void slowCommandsAreReadInTimeSlicesButPlainValuesTogether() {
        var slow = new NodeClock(() -> now, () -> (now += 100) * 1_000_000);
        var store = new FakeStore();
        store.reach(1);
        var replica = FakeReplicas.create(N1, PARTITION, null, store, FakeReplicas.node(slow));
        var level = new ReadLevel.Session(0);
        // A command on a collection has no key in its operation.
        assertThat(replica.reads()
                        .readFirst(FakeStore.gets("", ""), level)
                        .orElseThrow()
                        .outcomes())
                .hasSize(1);
        assertThat(replica.reads()
                        .readFirst(FakeStore.gets("a", "b"), level)
                        .orElseThrow()
                        .outcomes())
                .hasSize(2);
    }

    /** It may be a child that has missed its split, and would report all keys as missing. */
    @Test
    void aMemberWithoutDataServesNoEventualRead() {
        var replica = FakeReplicas.create(N1, PARTITION, null, new FakeStore(), FakeReplicas.node(clock));
        FakeReplicas.publish(replica, Statuses.secondaryOf(Statuses.N2, 1));
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.EVENTUAL))
                .isEmpty();
    }

    @Test
    void aCorruptNodeLeavesReadsToItsPeersUnlessNoneTakesOver() {
        var node = FakeReplicas.node(clock);
        var store = new FakeStore();
        store.reach(1);
        var replica = FakeReplicas.create(N1, PARTITION, null, store, node);
        FakeReplicas.publish(replica, Statuses.primary(N1, 1, Long.MAX_VALUE));
        node.corruption().report("the store", "as the test wants it");
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG))
                .as("while the primary is transferred")
                .isEmpty();
        now += ReadPermissions.CORRUPT_GRACE_NANOS / 1_000_000;
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.STRONG)).isPresent();

        FakeReplicas.publish(replica, Statuses.secondaryOf(Statuses.N2, 1));
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.EVENTUAL))
                .isEmpty();
        FakeReplicas.publish(replica, Statuses.cutOff(1));
        assertThat(replica.reads().read(FakeStore.gets("a"), ReadLevel.EVENTUAL))
                .isPresent();
    }

    @Test
    void anInvariantThatAReadBreaksFailsTheReadAndIsReportedForTheReplica() {
        var store = new FakeStore();
        store.reach(1);
        store.afterSnapshot = () -> Invariant.check(false, "a rank is negative");
        var replica = FakeReplicas.create(N1, PARTITION, null, store, FakeReplicas.node(clock));

        assertThatThrownBy(() -> replica.reads().read(FakeStore.gets("a"), new ReadLevel.Session(0)))
                .isInstanceOf(StoreException.class)
                .hasCauseInstanceOf(Invariant.Broken.class);
        assertThat(replica.progress().brokenInvariant()).hasValue("invariant broken: a rank is negative");
    }
}

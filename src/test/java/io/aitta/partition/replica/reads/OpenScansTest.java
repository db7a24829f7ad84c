package io.aitta.partition.replica.reads;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.FakePinnedState;
import io.aitta.partition.replica.reads.OpenScans.Snapshot;
import io.aitta.partition.replica.reads.OpenScans.Taken;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class OpenScansTest {
    private static final PartitionId OTHER = new PartitionId("t", 3, 1);

    private final AtomicLong now = new AtomicLong();
    private final OpenScans openScans = new OpenScans(3, Duration.ofSeconds(30), now::get);
    private final Set<FakePinnedState> open = new HashSet<>();

    @Test
    void aSnapshotHasOneUserAtATime() {
        var snapshot = open(PARTITION);
        assertThat(openScans.acquire(snapshot.number(), PARTITION)).isEqualTo(Taken.InUse.INSTANCE);
        openScans.giveBack(snapshot);
        assertThat(openScans.acquire(snapshot.number(), OTHER)).isEqualTo(Taken.Gone.INSTANCE);
        assertThat(openScans.acquire(snapshot.number(), PARTITION)).isEqualTo(new Taken.Acquired(snapshot));
    }

    @Test
    void atTheLimitTheOldestScanThatHasNotContinuedIsEvicted() {
        var first = kept(PARTITION);
        var second = kept(PARTITION);
        var third = kept(PARTITION);
        openScans.acquire(first.number(), PARTITION);
        openScans.giveBack(first);
        kept(PARTITION);
        assertThat(openScans.size()).isEqualTo(3);
        assertThat(openScans.acquire(second.number(), PARTITION)).isEqualTo(Taken.Gone.INSTANCE);
        assertThat(openScans.acquire(first.number(), PARTITION)).isInstanceOf(Taken.Acquired.class);
        assertThat(openScans.acquire(third.number(), PARTITION)).isInstanceOf(Taken.Acquired.class);
        assertThat(open).hasSize(3);
    }

    @Test
    void aScanThatHasContinuedIsNeverEvicted() {
        var job = kept(PARTITION);
        openScans.acquire(job.number(), PARTITION);
        openScans.giveBack(job);
        for (int listings = 0; listings < 10; listings++) {
            kept(PARTITION);
        }
        assertThat(openScans.acquire(job.number(), PARTITION)).isInstanceOf(Taken.Acquired.class);
    }

    @Test
    void ifAllSnapshotsAreInUseNoneCanBeOpened() {
        open(PARTITION);
        open(PARTITION);
        var third = open(PARTITION);
        assertThat(openScans.open(PARTITION)).isEqualTo(Taken.InUse.INSTANCE);
        openScans.end(third);
        assertThat(openScans.open(PARTITION)).isInstanceOf(Taken.Acquired.class);
    }

    @Test
    void idleSnapshotsAreClosed() {
        var used = kept(PARTITION);
        kept(PARTITION);
        var inUse = open(PARTITION);
        now.addAndGet(Duration.ofSeconds(20).toNanos());
        openScans.acquire(used.number(), PARTITION);
        openScans.giveBack(used);
        now.addAndGet(Duration.ofSeconds(11).toNanos());
        openScans.endUnused();
        assertThat(openScans.size()).isEqualTo(2);
        assertThat(open).hasSize(2);
        openScans.giveBack(inUse);
        now.addAndGet(Duration.ofSeconds(31).toNanos());
        openScans.endUnused();
        assertThat(open).isEmpty();
    }

    @Test
    void aSnapshotRemovedWhileInUseIsClosedOnRelease() {
        var inUse = open(PARTITION);
        var unused = kept(PARTITION);
        var other = kept(OTHER);
        openScans.endAllOf(PARTITION);
        assertThat(open).hasSize(2);
        assertThat(openScans.acquire(unused.number(), PARTITION)).isEqualTo(Taken.Gone.INSTANCE);
        openScans.giveBack(inUse);
        assertThat(open).hasSize(1);
        openScans.release(other.number(), OTHER);
        assertThat(open).isEmpty();
        assertThat(openScans.size()).isZero();
    }

    @Test
    void afterItsLastPageASnapshotIsKeptForSomeSecondsAndEvictedFirst() {
        var finished = open(PARTITION);
        openScans.finish(finished);
        var unused = kept(PARTITION);
        now.addAndGet(OpenScans.KEEP_FINISHED.toNanos() - 1);
        openScans.endUnused();
        assertThat(openScans.acquire(finished.number(), PARTITION)).isInstanceOf(Taken.Acquired.class);
        openScans.finish(finished);
        now.addAndGet(OpenScans.KEEP_FINISHED.toNanos());
        openScans.endUnused();
        assertThat(openScans.acquire(finished.number(), PARTITION)).isEqualTo(Taken.Gone.INSTANCE);

        var second = open(PARTITION);
        var third = open(PARTITION);
        openScans.giveBack(third);
        openScans.finish(second);
        kept(PARTITION);
        assertThat(openScans.acquire(second.number(), PARTITION)).isEqualTo(Taken.Gone.INSTANCE);
        assertThat(openScans.acquire(unused.number(), PARTITION)).isInstanceOf(Taken.Acquired.class);
        assertThat(open).hasSize(3);
    }

    private Snapshot kept(PartitionId partition) {
        var snapshot = open(partition);
        openScans.giveBack(snapshot);
        return snapshot;
    }

    private Snapshot open(PartitionId partition) {
        var snapshot = ((Taken.Acquired) openScans.open(partition)).snapshot();
        snapshot.opened(new FakePinnedState(open, 0));
        return snapshot;
    }
}

package io.aitta.api.scan;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.FakeTopology;
import io.aitta.api.RoutingTable;
import io.aitta.api.TableRoutes;
import io.aitta.api.TableSnapshot;
import io.aitta.api.WatchPosition;
import io.aitta.api.WatchToken;
import io.aitta.api.scan.ListingSnapshots.Hold;
import io.aitta.common.SlotRange;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** The life of the snapshots of listings, in virtual time. */
class ListingSnapshotsTest implements ListingSnapshots.Environment {
    private static final TableRoutes TABLE = new RoutingTable(FakeTopology.of(3, "t", 2)).table("t");
    private static final int NODES = 5;

    private record Take(SlotRange slots, long deadlineNanos, CompletableFuture<TableSnapshot> result) {}

    private final ListingSnapshots listings = new ListingSnapshots(this, Runnable::run);
    private final Queue<Take> takes = new ArrayDeque<>();
    private final Set<TableSnapshot> open = new HashSet<>();
    private final List<TableSnapshot> renewals = new ArrayList<>();
    private boolean isUpgraded = true;
    private int taken;
    private long nowNanos;

    @Test
    void listingsShareTheFirstSnapshotThatIsRequestedAfterTheyHaveBegun() {
        Hold first = begin();
        var herd = IntStream.range(0, 2_000).mapToObj(i -> begin()).toList();
        var earlier = respond();
        assertThat(first.snapshot()).isCompletedWithValue(earlier);
        assertThat(herd.getFirst().snapshot()).isNotDone();

        var later = respond();
        assertThat(herd).allSatisfy(hold -> assertThat(hold.snapshot()).isCompletedWithValue(later));
        assertThat(takes).isEmpty();

        herd.subList(1, herd.size()).forEach(Hold::release);
        herd.getLast().release();
        assertThat(open).containsOnly(earlier, later);
        herd.getFirst().release();
        assertThat(open).containsOnly(earlier);
    }

    @Test
    void listingsOfOnePartitionShareASnapshotWithAllSlotsAndTheLatestDeadline() {
        listings.begin(TABLE, SlotRange.of(1), 10);
        listings.begin(TABLE, SlotRange.of(7), 30);
        listings.begin(TABLE, SlotRange.of(3), 20);
        respond();

        assertThat(takes).singleElement().satisfies(take -> {
            assertThat(take.slots).isEqualTo(new SlotRange(3, 7));
            assertThat(take.deadlineNanos).isEqualTo(30);
        });
    }

    @Test
    void aListingThatEndsBeforeItHasItsSnapshotHoldsNothing() {
        begin().release();
        begin().release();
        respond();

        assertThat(open).isEmpty();
        assertThat(takes).isEmpty();
    }

    @Test
    void aFailedRequestFailsOnlyTheListingsThatHaveWaitedForIt() {
        Hold failed = begin();
        Hold next = begin();
        takes.remove().result.completeExceptionally(new IllegalStateException("no primary"));
        failed.release();

        assertThat(failed.snapshot()).isCompletedExceptionally();
        var snapshot = respond();
        assertThat(next.snapshot()).isCompletedWithValue(snapshot);
    }

    @Test
    void aSnapshotIsRenewedWhileItIsReadButOnlyWithinItsLifetime() {
        begin();
        respond();
        pass(ListingSnapshots.TIMEOUT);
        assertThat(renewals).hasSize(3);

        pass(ListingSnapshots.LIFETIME);
        renewals.clear();
        pass(ListingSnapshots.TIMEOUT);
        assertThat(renewals).isEmpty();
    }

    @Test
    void aSnapshotWithCursorsIsLeftToTimeOutBecauseAnotherNodeMayRenewIt() {
        var snapshot = abandon();
        pass(ListingSnapshots.LIFETIME);
        assertThat(renewals).hasSize(1);

        var otherNode = new ListingSnapshots(this, Runnable::run);
        otherNode.resume(snapshot).release();
        assertThat(renewals).hasSize(3);
        assertThat(open).containsOnly(snapshot);
    }

    @Test
    void beforeAnUpgradeIsFinalizedTheNodeClosesASnapshotWithCursorsItself() {
        isUpgraded = false;
        abandon();
        pass(ListingSnapshots.TIMEOUT.minusSeconds(1));
        assertThat(open).hasSize(1);
        pass(Duration.ofSeconds(1));
        assertThat(open).isEmpty();
    }

    @Test
    void abandonedListingsKeepOnlyTheNewestSnapshotsAndSpareOneThatIsContinued() {
        var continued = abandon();
        listings.resume(continued);
        var abandoned = IntStream.range(0, 1_000).mapToObj(i -> abandon()).toList();

        assertThat(open).hasSize(ListingSnapshots.MAX_UNUSED / NODES + 1).contains(continued, abandoned.getLast());
    }

    private Hold begin() {
        return listings.begin(TABLE, SlotRange.ALL, nowNanos + 1);
    }

    /** Ends a listing after its first page. */
    private TableSnapshot abandon() {
        Hold hold = begin();
        var snapshot = respond();
        hold.sendsCursor();
        hold.release();
        return snapshot;
    }

    private TableSnapshot respond() {
        Take take = takes.remove();
        var positions = new WatchToken(TABLE, List.of(new WatchPosition(0, take.slots, 1)));
        var snapshot = new TableSnapshot(ByteString.copyFromUtf8("s" + ++taken), 0, positions);
        open.add(snapshot);
        take.result.complete(snapshot);
        return snapshot;
    }

    private void pass(Duration time) {
        for (long i = time.dividedBy(ListingSnapshots.INTERVAL); i > 0; i--) {
            nowNanos += ListingSnapshots.INTERVAL.toNanos();
            listings.tick();
        }
    }

    @Override
    public CompletionStage<TableSnapshot> take(TableRoutes table, SlotRange slots, long deadlineNanos) {
        var take = new Take(slots, deadlineNanos, new CompletableFuture<>());
        takes.add(take);
        return take.result;
    }

    @Override
    public void renew(TableSnapshot snapshot) {
        renewals.add(snapshot);
    }

    @Override
    public void close(TableSnapshot snapshot) {
        open.remove(snapshot);
    }

    @Override
    public boolean timesOut(TableSnapshot snapshot) {
        return isUpgraded;
    }

    @Override
    public int nodes() {
        return NODES;
    }

    @Override
    public long nanos() {
        return nowNanos;
    }
}

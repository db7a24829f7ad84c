package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.chunks;
import static io.aitta.storage.rocksdb.Writes.delete;
import static io.aitta.storage.rocksdb.Writes.open;
import static io.aitta.storage.rocksdb.Writes.read;
import static io.aitta.storage.rocksdb.Writes.rows;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.stamp;
import static io.aitta.storage.rocksdb.Writes.transferSnapshot;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.PartitionId;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A snapshot is transferred in chunks from a consistent view. It becomes visible all at once or not at all. */
class SnapshotTest {
    private static final PartitionId FROM = new PartitionId("t", 1, 0);
    private static final PartitionId TO = new PartitionId("t", 1, 1);

    @TempDir
    Path directory;

    private RocksStore store;
    private ReplicaStore from;
    private ReplicaStore to;

    @BeforeEach
    void begin() {
        store = open(directory);
        from = store.replica(FROM);
        to = store.replica(TO);
        for (int i = 0; i < 50; i++) {
            apply(from, set("key-" + i, "value-" + i, stamp("client-" + i % 3, i + 1)));
        }
        apply(to, set("key-1", "stale"), set("only here", "x"));
    }

    @AfterEach
    void end() {
        store.close();
    }

    private void restart() {
        store.close();
        store = open(directory);
        from = store.replica(FROM);
        to = store.replica(TO);
    }

    @Test
    void aSnapshotHasTheSameRowsApplyStateAndSessions() {
        transferSnapshot(from, to, 200);
        assertThat(rows(to)).isEqualTo(rows(from));
        assertThat(to.applyState().toBuilder()
                        .setDataId(from.applyState().getDataId())
                        .build())
                .isEqualTo(from.applyState());
        assertThat(read(to, "only here")).isNull();
        long revision = to.applyState().getRevision();
        // A duplicate writes a session row.
        apply(from, set("key-7", "again", stamp("client-1", 8)));
        apply(to, set("key-7", "again", stamp("client-1", 8)));
        assertThat(read(to, "key-7")).isEqualTo("value-7");
        assertThat(to.applyState().getRevision()).isEqualTo(revision);
        restart();
        assertThat(read(to, "key-7")).isEqualTo("value-7");
        assertThat(rows(to).keySet()).isEqualTo(rows(from).keySet());
    }

    @Test
    void aViewDoesNotChangeWhileEntriesAreAppliedOrTheReplicaIsDropped() {
        var before = rows(from);
        try (var snapshot = from.view()) {
            apply(from, set("key-1", "new"), delete("key-2"), set("more", "x"));
            store.flush();
            store.drop(FROM);
            assertThat(snapshot.applyState().getAppliedIndex()).isEqualTo(50);
            var staging = to.stage();
            chunks(snapshot, 1).forEach(staging::write);
            staging.install(snapshot.applyState());
        }
        assertThat(rows(to)).isEqualTo(before);
    }

    @Test
    void theSameArgumentGivesTheSameChunkAgain() {
        try (var snapshot = from.view()) {
            var first = snapshot.next(null, 300);
            var second = snapshot.next(first.lastRow(), 300);
            assertThat(snapshot.next(null, 300).rows()).isEqualTo(first.rows());
            assertThat(snapshot.next(first.lastRow(), 300).rows()).isEqualTo(second.rows());
            assertThat(second.lastRow()).isNotEqualTo(first.lastRow());
        }
    }

    @Test
    void aChunkHoldsAboutTheRequestedBytesAndAtLeastOneRow() {
        apply(from, set("large", new byte[16_000]));
        try (var snapshot = from.view()) {
            var tiny = chunks(snapshot, 1);
            assertThat(tiny)
                    .as("session rows and values")
                    .hasSize(50 + 51)
                    .allSatisfy(chunk -> assertThat(Rows.rowsIn(chunk)).hasSize(1));
            assertThat(chunks(snapshot, 1 << 20)).hasSize(1);
        }
    }

    @Test
    void aRowThatIsLargerThanAChunkIsSentAlone() {
        apply(from, set("large", new byte[16_000]));
        try (var snapshot = from.view()) {
            assertThat(chunks(snapshot, 10_000))
                    .filteredOn(chunk -> chunk.rows().length > 10_500)
                    .hasSize(1)
                    .allSatisfy(chunk -> assertThat(Rows.rowsIn(chunk)).hasSize(1));
        }
    }

    @Test
    void theLastChunkIsMarkedEvenIfItIsEmpty() {
        try (var snapshot = store.replica(new PartitionId("t", 1, 2)).view()) {
            var only = snapshot.next(null, 1000);
            assertThat(only.isLast()).isTrue();
            assertThat(only.lastRow()).isNull();
            var staging = to.stage();
            staging.write(only);
            staging.install(snapshot.applyState());
        }
        assertThat(rows(to)).isEmpty();
        assertThat(to.applyState().getAppliedIndex()).isZero();
    }

    @Test
    void aCorruptChunkIsRejectedAndNothingIsWritten() {
        try (var snapshot = from.view()) {
            var good = snapshot.next(null, 1 << 20);
            var staging = to.stage();
            var flipped = good.rows().clone();
            flipped[flipped.length / 2] ^= 1;
            assertThatThrownBy(
                            () -> staging.write(new ReplicaStore.Chunk(flipped, good.lastRow(), true, good.checksum())))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("corrupted in transit");
            assertThatThrownBy(() -> staging.install(snapshot.applyState()))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("last chunk");
            staging.write(good);
            staging.install(snapshot.applyState());
        }
        assertThat(rows(to)).isEqualTo(rows(from));
    }

    @Test
    void nothingStagedIsSeenBeforeItIsInstalled() {
        try (var snapshot = from.view()) {
            var staging = to.stage();
            chunks(snapshot, 100).forEach(staging::write);
            assertThat(read(to, "key-1")).isEqualTo("stale");
            assertThat(rows(to)).hasSize(2);
            staging.discard();
            staging.discard();
            assertThat(rows(to)).hasSize(2);
            assertThatThrownBy(() -> staging.install(snapshot.applyState())).isInstanceOf(IllegalStateException.class);
        }
    }

    @Test
    void aNewStagingDiscardsAnOlderStaging() {
        try (var snapshot = from.view()) {
            var old = to.stage();
            old.write(snapshot.next(null, 1 << 20));
            var other = store.replica(new PartitionId("t", 1, 2));
            apply(other, set("k", "v"));
            var staging = to.stage();
            assertThatThrownBy(() -> old.install(snapshot.applyState()))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("t@1/1");
            try (var viewOfOther = other.view()) {
                staging.write(viewOfOther.next(null, 1000));
                staging.install(viewOfOther.applyState());
            }
            assertThat(rows(to)).isEqualTo(rows(other));
        }
    }

    /** The actor that fetched the old snapshot may still be writing a chunk when the next snapshot begins. */
    @Test
    void aConcurrentWriteToAnOldStagingDoesNotReachTheNextStaging() {
        apply(
                from,
                IntStream.range(0, 5_000).mapToObj(i -> set("key-" + i, "x")).toArray(byte[][]::new));
        var empty = store.replica(new PartitionId("t", 1, 2));
        try (var snapshot = from.view();
                var nothing = empty.view()) {
            var large = snapshot.next(null, 1 << 24);
            for (int i = 0; i < 40; i++) {
                var old = to.stage();
                var writing = CompletableFuture.runAsync(() -> old.write(large));
                LockSupport.parkNanos(i * 200_000L);
                var staging = to.stage();
                writing.handle((done, isOver) -> null).join();
                staging.write(nothing.next(null, 1));
                staging.install(nothing.applyState());
                assertThat(rows(to)).isEmpty();
            }
        }
    }

    /** Otherwise the node that has the snapshot would remove it at its next start. */
    @Test
    void aSnapshotOfALeavingReplicaIsNotLeavingItself() {
        from.leave();
        transferSnapshot(from, to, 1000);
        assertThat(to.applyState().getAppliedIndex()).isEqualTo(50);
        assertThat(to.applyState().getLeaving()).isFalse();
    }

    @Test
    void theLeftoversOfAnUnfinishedStagingAreGoneAfterARestart() {
        try (var snapshot = from.view()) {
            to.stage().write(snapshot.next(null, 1 << 20));
        }
        restart();
        assertThat(read(to, "key-1")).isEqualTo("stale");
        // The data id is used again, so leftover rows would appear in the next replica.
        var empty = store.replica(new PartitionId("t", 1, 2));
        transferSnapshot(empty, to, 1000);
        assertThat(rows(to)).isEmpty();
    }

    @Test
    void installingIsAtomicAcrossAPowerCut(@TempDir Path copies) {
        try (var snapshot = from.view()) {
            var staging = to.stage();
            chunks(snapshot, 100).forEach(staging::write);
            store.flush();
            try (var cut = open(Writes.afterPowerCut(directory, copies))) {
                assertThat(read(cut.replica(TO), "key-1")).isEqualTo("stale");
                assertThat(cut.replica(TO).applyState().getAppliedIndex()).isEqualTo(1);
            }
            staging.install(snapshot.applyState());
            store.flush();
            try (var cut = open(Writes.afterPowerCut(directory, copies))) {
                assertThat(rows(cut.replica(TO))).isEqualTo(rows(from));
                assertThat(cut.replica(TO).applyState().getAppliedIndex()).isEqualTo(50);
            }
        }
    }

    @Test
    void noReaderMissesAKeyWhileSnapshotsAreInstalled() throws InterruptedException {
        transferSnapshot(from, to, 1000);
        var done = new AtomicBoolean();
        var failed = new AtomicReference<Throwable>();
        var reader = new Thread(() -> {
            try {
                while (!done.get()) {
                    assertThat(read(to, "key-3")).isEqualTo("value-3");
                    assertThat(Writes.find(to, "key-4", 1)).isPresent();
                }
            } catch (RuntimeException | Error e) {
                failed.set(e);
            }
        });
        reader.start();
        var dataIds = new HashSet<Integer>();
        for (int i = 0; i < 30; i++) {
            transferSnapshot(from, to, 1000);
            dataIds.add(to.applyState().getDataId());
        }
        done.set(true);
        reader.join(10_000);
        assertThat(failed.get()).isNull();
        assertThat(dataIds).hasSize(30);
    }

    @Test
    void aSnapshotOutlivesItsStoreWithoutHarm() {
        var snapshot = from.view();
        store.close();
        assertThatThrownBy(() -> snapshot.next(null, 100)).isInstanceOf(StoreException.class);
        snapshot.close();
        snapshot.close();
    }
}

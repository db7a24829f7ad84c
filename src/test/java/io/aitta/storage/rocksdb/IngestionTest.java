package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.chunks;
import static io.aitta.storage.rocksdb.Writes.rows;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.transferSnapshot;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowRun;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.SnapshotRow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDBException;

/** The files of snapshots: those that a receiver ingests, and those that a sender keeps. */
class IngestionTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);
    private static final int CHUNK_BYTES = 400_000;

    @TempDir
    Path directory;

    private RocksStore sender;
    private RocksStore receiver;
    private ReplicaStore from;

    @BeforeEach
    void begin() {
        sender = open(directory.resolve("sender"));
        receiver = open(directory.resolve("receiver"));
        from = sender.replica(P);
        fill(from, 1);
    }

    @AfterEach
    void end() {
        sender.close();
        receiver.close();
    }

    /** The first chunk of a snapshot goes to the memtable, and two further ones fill a file. */
    private static RocksStore open(Path path) {
        var store = RocksStore.open(path, 8 << 20, 64 << 20);
        Planted.ingestSooner(store, 500_000, 500_000);
        return store;
    }

    /** Writes 2.2 MB that do not compress, which are six chunks. */
    private static void fill(ReplicaStore replica, int seed) {
        var random = new Random(seed);
        for (int i = 0; i < 50; i++) {
            byte[] value = new byte[44_000];
            random.nextBytes(value);
            apply(replica, set("key-" + i, value));
        }
    }

    @Test
    void aLargeSnapshotIsIngestedIntoTheLastLevel() {
        transferSnapshot(from, receiver.replica(P), CHUNK_BYTES);
        assertThat(contentOf(receiver.replica(P))).isEqualTo(contentOf(from));
        assertThat(receiver.engine().db().getLiveFilesMetaData())
                .filteredOn(file -> file.level() == receiver.engine().options().numLevels() - 1)
                .hasSize(3);
        assertThat(files("receiver", ".tmp")).isEmpty();
    }

    @Test
    void smallSnapshotsCreateNoFilesAndOneFlushMakesAllDurable() {
        var small = sender.replica(P.sibling(1));
        apply(small, set("k", "v"));
        for (int i = 0; i < 100; i++) {
            transferSnapshot(small, receiver.replica(P.sibling(i)), CHUNK_BYTES);
        }
        assertThat(files("receiver", ".sst")).isEmpty();
        receiver.flush();
        assertThat(files("receiver", ".sst")).hasSize(1);
        try (var restarted = afterPowerCut()) {
            assertThat(IntStream.range(0, 100))
                    .allSatisfy(i ->
                            assertThat(rows(restarted.replica(P.sibling(i)))).isEqualTo(rows(small)));
        }
    }

    /** The receiver has never flushed, as on a new node. After the restart, its data ids are used again. */
    @Test
    void aPowerCutAfterAnyChunkLeavesNeitherRowsNorFiles() {
        var staging = receiver.replica(P).stage();
        try (var view = from.view()) {
            for (var chunk : chunks(view, CHUNK_BYTES)) {
                staging.write(chunk);
                try (var restarted = afterPowerCut()) {
                    assertThat(restarted.engine().directory()).isDirectoryNotContaining("glob:**.tmp");
                    for (int i = 0; i < 3; i++) {
                        assertThat(contentOf(restarted.replica(P.sibling(i))).rows())
                                .isZero();
                    }
                }
            }
        }
    }

    /** The range tombstone that has removed the leftovers covers the data id of the next snapshot. */
    @Test
    void aSnapshotAfterAPowerCutHasOnlyItsOwnRows() {
        var staging = receiver.replica(P).stage();
        try (var view = from.view()) {
            chunks(view, CHUNK_BYTES).subList(0, 4).forEach(staging::write);
        }
        apply(from, Writes.delete("key-1"), Writes.delete("key-2"), Writes.delete("key-3"));
        try (var restarted = afterPowerCut()) {
            transferSnapshot(from, restarted.replica(P), CHUNK_BYTES);
            restarted.flush();
            assertThat(contentOf(restarted.replica(P))).isEqualTo(contentOf(from));
        }
    }

    @Test
    void theReplacedFilesStayUntilTheInstallationIsDurable() {
        var to = receiver.replica(P);
        transferSnapshot(from, to, CHUNK_BYTES);
        receiver.flush();
        var before = contentOf(to);
        fill(from, 2);
        transferSnapshot(from, to, CHUNK_BYTES);
        try (var restarted = afterPowerCut()) {
            assertThat(contentOf(restarted.replica(P))).isEqualTo(before);
        }
        receiver.flush();
        try (var restarted = afterPowerCut()) {
            assertThat(contentOf(restarted.replica(P))).isEqualTo(contentOf(from));
        }
        Await.until("the replaced rows are gone", () -> receiver.sizeBytes() < 3_000_000);
    }

    @Test
    void aDiscardedSnapshotLeavesNoFiles() {
        var staging = receiver.replica(P).stage();
        try (var view = from.view()) {
            chunks(view, CHUNK_BYTES).subList(0, 4).forEach(staging::write);
        }
        assertThat(files("receiver", ".tmp")).hasSize(1);
        staging.discard();
        assertThat(files("receiver", ".tmp")).isEmpty();
        Await.until("its rows are gone", () -> receiver.sizeBytes() < 100_000);
    }

    @Test
    void aSnapshotThatHasLostAFileCannotBeCompleted() throws IOException {
        var staging = receiver.replica(P).stage();
        try (var view = from.view()) {
            var chunks = chunks(view, CHUNK_BYTES);
            chunks.subList(0, 2).forEach(staging::write);
            Files.delete(files("receiver", ".tmp").get(0));
            assertThatThrownBy(() -> staging.write(chunks.get(2))).isInstanceOf(StoreException.class);
            assertThatThrownBy(() -> staging.write(chunks.get(3))).hasMessageContaining("a write has failed");
        }
    }

    @Test
    void aChunkThatRepeatsRowsOrNamesAnotherLastRowIsRejected() {
        var staging = receiver.replica(P).stage();
        try (var view = from.view()) {
            var chunks = chunks(view, CHUNK_BYTES);
            staging.write(chunks.get(0));
            assertThatThrownBy(() -> staging.write(chunks.get(0))).isInstanceOf(IllegalArgumentException.class);
            var second = chunks.get(1);
            var skipping = new ReplicaStore.Chunk(second.rows(), chunks.get(2).lastRow(), false, second.checksum());
            assertThatThrownBy(() -> staging.write(skipping)).isInstanceOf(IllegalArgumentException.class);
            chunks.subList(1, chunks.size()).forEach(staging::write);
            staging.install(view.applyState());
        }
        assertThat(contentOf(receiver.replica(P))).isEqualTo(contentOf(from));
    }

    @Test
    void aTransferReleasesTheFilesThatCompactionsHaveReplaced() throws RocksDBException {
        sender.flush();
        var oldFiles = files("sender", ".sst");
        var before = rowsOf(from);
        try (var view = from.transferView()) {
            var first = view.next(null, CHUNK_BYTES);
            fill(from, 2);
            sender.flush();
            sender.engine().db().compactRange();
            assertThat(files("sender", ".sst")).containsAll(oldFiles);
            assertThat(withTheRest(first, view).equals(before)).isTrue();
            Await.until("the old files are gone", () -> Collections.disjoint(files("sender", ".sst"), oldFiles));
        }
    }

    /** Dropping a replica removes whole files, whatever RocksDB snapshots are open. */
    @Test
    void aTransferKeepsTheFilesOfAReplicaThatIsDropped() {
        transferSnapshot(from, receiver.replica(P), CHUNK_BYTES);
        try (var view = receiver.replica(P).transferView()) {
            var first = view.next(null, CHUNK_BYTES);
            receiver.drop(P);
            assertThat(withTheRest(first, view).equals(rowsOf(from))).isTrue();
        }
    }

    @Test
    void aLoadContinuesFromItsApplyStateAfterAPowerCutAtAnyRun() {
        var entries = loadOf(from);
        var to = receiver.replica(P);
        for (int index = 1; index <= entries.size(); index++) {
            to.apply(index, 1, entries.get(index - 1));
            long promised = index % 5 == 0 ? to.prepareFlush().getAppliedIndex() : 0;
            receiver.flush();
            try (var restarted = afterPowerCut()) {
                assertThat(restarted.replica(P).applyState().getAppliedIndex()).isGreaterThanOrEqualTo(promised);
                assertCompletes(restarted.replica(P), entries);
            }
        }
        assertThat(files("receiver", ".tmp")).isEmpty();
    }

    @Test
    void aLoadThatHasLostAFileFallsBackToTheRunsThatItHasIngested() throws IOException {
        var entries = loadOf(from);
        var to = receiver.replica(P);
        IntStream.range(0, 3).forEach(i -> to.apply(i + 1, 1, entries.get(i)));
        Files.delete(files("receiver", ".tmp").get(0));

        assertThatThrownBy(to::prepareFlush).isInstanceOf(StoreException.class);

        assertThat(to.applyState().getAppliedIndex()).isEqualTo(2);
        assertCompletes(to, entries);
    }

    private void assertCompletes(ReplicaStore replica, List<byte[]> entries) {
        for (int next = (int) replica.applyState().getAppliedIndex(); next < entries.size(); next++) {
            replica.apply(next + 1, 1, entries.get(next));
        }
        assertThat(contentOf(replica).values()).isEqualTo(contentOf(from).values());
    }

    /** The log entries that load a replica's rows, in runs of 200 KB. */
    private static List<byte[]> loadOf(ReplicaStore replica) {
        var entries = new ArrayList<byte[]>();
        try (var view = replica.view()) {
            for (byte[] next = RowLayout.start(0, RowLayout.FIELD); next.length > 0; ) {
                var run = new RowRun.Builder();
                next = view.copyRows(next, 200_000, run);
                var effects = Effects.newBuilder().setRun(run.build());
                effects.getLoadBuilder()
                        .getProgressBuilder()
                        .setIsComplete(next.length == 0)
                        .getTotalsBuilder()
                        .setBytes(200_000L * (entries.size() + 1));
                entries.add(EffectsCodec.encode(effects));
            }
        }
        return entries;
    }

    private static List<SnapshotRow> withTheRest(ReplicaStore.Chunk first, ReplicaStore.View view) {
        var rows = new ArrayList<>(Rows.rowsIn(first));
        rows.addAll(Rows.rowsIn(view.next(first.lastRow(), Integer.MAX_VALUE)));
        return rows;
    }

    private static List<SnapshotRow> rowsOf(ReplicaStore replica) {
        try (var view = replica.view()) {
            return Rows.rowsIn(view.next(null, Integer.MAX_VALUE));
        }
    }

    private static ContentDigest.Content contentOf(ReplicaStore replica) {
        var digest = new ContentDigest();
        try (var view = replica.view()) {
            assertThat(view.readInto(digest, Integer.MAX_VALUE)).isFalse();
            return digest.of(view.applyState());
        }
    }

    private RocksStore afterPowerCut() {
        return open(Writes.afterPowerCut(directory.resolve("receiver"), directory));
    }

    private List<Path> files(String store, String suffix) {
        return Stream.of(directory.resolve(store).toFile().list())
                .filter(name -> name.endsWith(suffix))
                .map(directory.resolve(store)::resolve)
                .toList();
    }
}

package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.delete;
import static io.aitta.storage.rocksdb.Writes.gets;
import static io.aitta.storage.rocksdb.Writes.open;
import static io.aitta.storage.rocksdb.Writes.read;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.stamp;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.platform.config.RocksDbLibrary;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.raft.Membership;
import io.aitta.redis.DataCommands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

class RocksStoreTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);

    @TempDir
    Path directory;

    /**
     * In memory, overlapping ranges cost each later read and the flush a time that grows with the square of their
     * number.
     */
    @Test
    void removedRangesDoNotPileUpInMemory() throws InterruptedException {
        try (var store = RocksStore.open(directory, 8 << 20, 64 << 20)) {
            var replica = store.replica(P);
            for (int i = 0; i < 600; i++) {
                Writes.apply(replica, Operations.deleteRange(KeySpan.ALL, null));
            }
            Await.until("a flush", () -> store.sizeBytes() > 0);
        }
    }

    @Test
    void aReplicaCanBeCreatedWhileAnotherReplicaIsDropped() throws Exception {
        var engine = Engine.open(directory, 8 << 20, 4 << 20, new Corruption());
        var threads = Executors.newCachedThreadPool();
        try (var store = RocksStore.open(engine, Duration.ofSeconds(5)::toNanos)) {
            var dropped = (RocksReplica) store.replica(P);
            // This stands for a slow flush.
            engine.db().pauseBackgroundWork();
            var dropping = threads.submit(() -> store.drop(P));
            try {
                Await.until("the flush begins", dropped::isDropped);
                assertThat(threads.submit(() -> store.replica(new PartitionId("new", 1, 0))))
                        .succeedsWithin(Duration.ofSeconds(10));
            } finally {
                engine.db().continueBackgroundWork();
                dropping.get();
                threads.shutdown();
            }
        }
    }

    @Test
    void aStoreOfAnotherFormatIsRejected() throws RocksDBException {
        RocksDbLibrary.load();
        try (var options = new Options().setCreateIfMissing(true);
                var database = RocksDB.open(options, directory.toString())) {
            database.put(RowKeys.FORMAT, new byte[] {0, 0, 0, 1});
        }
        assertThatThrownBy(() -> open(directory))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("has format 1")
                .hasMessageContaining("export the tables");
    }

    @Test
    void anAppliedValueIsReadWithItsVersionAndSurvivesARestart() {
        try (var store = open(directory)) {
            var replica = store.replica(P);
            assertThat(replica.applyState().getAppliedIndex()).isZero();
            apply(replica, set("a", "1"), set("b", "2"));
            assertThat(apply(replica, delete("b")).get(0).getDelete().getExisted())
                    .isTrue();
            assertThat(store.replica(P)).isSameAs(replica);
        }
        try (var store = open(directory)) {
            assertThat(store.partitions()).containsExactly(P);
            var replica = store.replica(P);
            assertThat(read(replica, "a")).isEqualTo("1");
            assertThat(Writes.value(replica, "a").version()).isEqualTo(1);
            assertThat(read(replica, "b")).isNull();
            assertThat(replica.applyState().getAppliedIndex()).isEqualTo(2);
            assertThat(replica.applyState().getRevision()).isEqualTo(3);
        }
    }

    @Test
    void onlyTheNextEntryIsApplied() {
        try (var store = open(directory)) {
            var replica = store.replica(P);
            replica.skip(1, 1, Membership.ofVoters(new NodeId("n1")));
            for (long wrong : new long[] {0, 1, 3}) {
                assertThatThrownBy(() -> replica.apply(
                                wrong,
                                1,
                                Entries.evaluate(replica, 1, List.of()).entry()))
                        .isInstanceOf(IllegalStateException.class)
                        .hasMessageContaining("t@1/0 has applied its log up to 1");
            }
        }
    }

    @Test
    void anEntryWithoutDataAdvancesTheApplyStateAndRecordsTheMembership() {
        var membership = Membership.ofVoters(new NodeId("n1"), new NodeId("n2")).withLearner(new NodeId("n3"));
        try (var store = open(directory)) {
            store.replica(P).skip(1, 4, membership);
            store.replica(P).skip(2, 5, membership);
        }
        try (var store = open(directory)) {
            var applyState = store.replica(P).applyState();
            assertThat(applyState.getAppliedIndex()).isEqualTo(2);
            assertThat(applyState.getAppliedTerm()).isEqualTo(5);
            assertThat(applyState.getMembership().getVotersList()).containsExactly("n1", "n2");
            assertThat(applyState.getMembership().getLearnersList()).containsExactly("n3");
        }
    }

    @Test
    void manyKeysAreReadInTheirOrder() {
        try (var store = open(directory)) {
            var replica = store.replica(P);
            apply(replica, set("a", "1"), set("c", "3"));
            assertThat(replica.get(gets("c", "b", "a", "c"), DataCommands.TABLE, 1))
                    .extracting(outcome -> outcome.getValue().getValue().toStringUtf8())
                    .containsExactly("3", "", "1", "3");
            assertThat(replica.get(gets("b"), DataCommands.TABLE, 1).get(0).hasValue())
                    .isFalse();
        }
    }

    @Test
    void anExpiredKeyReadsAsAbsent() {
        try (var store = open(directory)) {
            var replica = store.replica(P);
            var key = ByteString.copyFromUtf8("k");
            Entries.apply(replica, 1000, List.of(Operations.set(key, key, 10, null)));
            assertThat(replica.get(gets("k"), DataCommands.TABLE, 1009).get(0).hasValue())
                    .isTrue();
            assertThat(replica.get(gets("k"), DataCommands.TABLE, 1010))
                    .containsExactly(GetOutcome.getDefaultInstance());
        }
    }

    @Test
    void noPartitionSeesTheRowsOfAnotherPartitionWhateverTheirNames() {
        var ids = List.of(
                new PartitionId("a", 1, 1),
                new PartitionId("a", 1, 10),
                new PartitionId("a", 1, 11),
                new PartitionId("a", 11, 1),
                new PartitionId("a1", 1, 1),
                PartitionId.META);
        try (var store = open(directory)) {
            ids.forEach(id -> apply(store.replica(id), set("k", id.toString()), set("\0", "x"), set("\uffff", "y")));
            ids.forEach(id -> assertThat(Writes.rows(store.replica(id))).hasSize(3));
            store.drop(ids.get(0));
        }
        try (var store = open(directory)) {
            assertThat(store.partitions()).containsExactlyInAnyOrderElementsOf(ids.subList(1, ids.size()));
            for (PartitionId id : ids.subList(1, ids.size())) {
                assertThat(read(store.replica(id), "k")).isEqualTo(id.toString());
                assertThat(Writes.rows(store.replica(id))).hasSize(3);
            }
        }
    }

    @Test
    void keysAndValuesOfEverySizeUpToTheLimitsAreStored() {
        var longest = "k".repeat(1024);
        var largest = new byte[512 * 1024];
        new Random(1).nextBytes(largest);
        try (var store = open(directory)) {
            var replica = store.replica(P);
            apply(replica, set("empty", new byte[0]), set(longest, largest), set("\0\0", "zeros"));
            store.flush();
            assertThat(Writes.value(replica, "empty").bytes()).isEmpty();
            assertThat(Writes.value(replica, longest).bytes()).isEqualTo(largest);
            assertThat(read(replica, "\0\0")).isEqualTo("zeros");
        }
    }

    @Test
    void aRetryAfterARestartGetsTheFirstOutcome() {
        var write = set("k", "1", stamp("client", 1));
        try (var store = open(directory)) {
            apply(store.replica(P), write);
        }
        try (var store = open(directory)) {
            var replica = store.replica(P);
            assertThat(apply(replica, write).get(0).getSet().getVersion()).isEqualTo(1);
            assertThat(replica.applyState().getRevision()).isEqualTo(1);
        }
    }

    @Test
    void anEntryOfANewerReleaseIsNotSkipped() {
        try (var store = open(directory)) {
            var replica = store.replica(P);
            var newer = Effects.newBuilder().setRecordVersion(1000).build().toByteArray();
            assertThatThrownBy(() -> replica.apply(1, 1, newer)).hasMessageContaining("record version 1000");
            assertThat(replica.applyState().getAppliedIndex()).isZero();
            apply(replica, set("k", "1", stamp("client", 1)));
            assertThat(read(replica, "k")).isEqualTo("1");
        }
    }

    /** Large buffers leave so few files that RocksDB would see no reason to compact them by itself. */
    @ParameterizedTest
    @ValueSource(longs = {1 << 20, 128 << 20})
    void aDroppedPartitionsSpaceIsReclaimedAndItsNeighboursAreKept(long writeBufferBytes) throws Exception {
        var other = new PartitionId("t", 1, 1);
        try (var store = RocksStore.open(directory, 8 << 20, writeBufferBytes)) {
            fill(store.replica(P), 24);
            fill(store.replica(other), 2);
            store.flush();
            assertThat(store.sizeBytes()).isGreaterThan(20L << 20);
            store.drop(P);
            Await.until("the space is back", () -> store.sizeBytes() < 6L << 20);
            assertThat(Writes.value(store.replica(other), "key-1").bytes()).hasSize(64 * 1024);
            assertThat(store.partitions()).containsExactly(other);
        }
    }

    private static void fill(ReplicaStore replica, int megabytes) {
        var random = new Random(7);
        for (int i = 0; i < megabytes * 16; i++) {
            var value = new byte[64 * 1024];
            random.nextBytes(value);
            apply(replica, set("key-" + i, value));
        }
    }

    @Test
    void aRecreatedPartitionStartsEmptyAndItsDroppedReplicaIsUnusable() {
        try (var store = open(directory)) {
            var dropped = store.replica(P);
            apply(dropped, set("k", "old", stamp("client", 1)));
            store.drop(P);
            store.drop(P);
            assertThat(store.partitions()).isEmpty();
            assertThatThrownBy(() -> read(dropped, "k"))
                    .isInstanceOf(StoreException.class)
                    .hasMessageContaining("t@1/0 was dropped");
            assertThatThrownBy(() -> apply(dropped, set("k", "x"))).isInstanceOf(StoreException.class);

            var remade = store.replica(P);
            assertThat(remade.applyState().toBuilder().clearDataId().build())
                    .isEqualTo(ApplyStateRecord.newBuilder()
                            .setRecordVersion(Rows.RECORD_VERSION)
                            .build());
            assertThat(Writes.rows(remade)).isEmpty();
            apply(remade, set("k", "new", stamp("client", 1)));
        }
        try (var store = open(directory)) {
            assertThat(read(store.replica(P), "k")).isEqualTo("new");
            assertThat(store.replica(P).applyState().getAppliedIndex()).isEqualTo(1);
        }
    }

    @Test
    void readsDuringCloseSucceedOrAreRejectedAndLaterCallsAreRejected() throws Exception {
        var store = open(directory);
        var replica = store.replica(P);
        apply(replica, set("a", "1"), set("b", "1"));
        var reads = new AtomicInteger();
        var unexpected = new AtomicReference<Throwable>();
        var threads = new ArrayList<Thread>();
        for (int i = 0; i < 3; i++) {
            threads.add(new Thread(() -> {
                try (var snapshot = replica.view()) {
                    while (true) {
                        read(replica, "a");
                        replica.get(gets("a", "b"), DataCommands.TABLE, 1);
                        snapshot.next(null, 10);
                        reads.incrementAndGet();
                    }
                } catch (StoreException closed) {
                    if (!closed.getMessage().contains("is closed")) {
                        unexpected.set(closed);
                    }
                } catch (RuntimeException | Error e) {
                    unexpected.set(e);
                }
            }));
        }
        threads.forEach(Thread::start);
        Await.until("readers are reading", () -> reads.get() > 100);
        store.close();
        store.close();
        for (Thread thread : threads) {
            thread.join(TimeUnit.SECONDS.toMillis(10));
            assertThat(thread.isAlive()).isFalse();
        }
        assertThat(unexpected.get()).isNull();
        assertThatThrownBy(() -> apply(replica, set("a", "2"))).isInstanceOf(StoreException.class);
        assertThatThrownBy(store::flush)
                .isInstanceOf(StoreException.class)
                .hasMessage("the store in " + directory + " is closed");
    }

    @Test
    void manyKeysAreReadAsOfOnePointInTimeWhileEntriesAreApplied() throws Exception {
        try (var store = open(directory)) {
            var replica = store.replica(P);
            var keys = IntStream.range(0, 100).mapToObj(i -> "key-" + i).toArray(String[]::new);
            var started = new CountDownLatch(1);
            var done = new CountDownLatch(1);
            var torn = new AtomicReference<String>();
            var reader = new Thread(() -> {
                started.countDown();
                while (done.getCount() > 0 && torn.get() == null) {
                    var versions = replica.get(gets(keys), DataCommands.TABLE, 1).stream()
                            .map(outcome -> outcome.getValue().getValue())
                            .distinct()
                            .toList();
                    if (versions.size() != 1) {
                        torn.set(versions.toString());
                    }
                }
            });
            reader.start();
            assertThat(started.await(10, TimeUnit.SECONDS)).isTrue();
            for (int round = 0; round < 300; round++) {
                var value = "round " + round;
                apply(replica, Stream.of(keys).map(key -> set(key, value)).toArray(byte[][]::new));
            }
            assertThat(reader.isAlive()).as("still reading").isTrue();
            done.countDown();
            reader.join(TimeUnit.SECONDS.toMillis(10));
            assertThat(torn.get()).isNull();
        }
    }

    @Test
    void aSecondStoreInTheSameDirectoryIsRejected() {
        try (var store = open(directory)) {
            assertThat(store.partitions()).isEmpty();
            assertThatThrownBy(() -> open(directory))
                    .isInstanceOf(StoreException.class)
                    .hasMessageContaining(directory.toString())
                    .hasMessageContaining("lock");
        }
    }

    @Test
    void aTruncatedDataFileIsReportedAtStartup() throws IOException {
        var file = storeWithOneDataFile();
        Files.write(file, Arrays.copyOf(Files.readAllBytes(file), 100));
        assertCorruptionIsReported();
    }

    @Test
    void aMissingDataFileIsReportedAtStartup() throws IOException {
        Files.delete(storeWithOneDataFile());
        assertCorruptionIsReported();
    }

    @Test
    void garbageInADataFileIsReportedAndNotServed() throws IOException {
        var file = storeWithOneDataFile();
        var garbage = new byte[(int) Files.size(file)];
        new Random(3).nextBytes(garbage);
        Files.write(file, garbage);
        assertCorruptionIsReported();
    }

    @Test
    void aFlippedBitInAValueIsReportedAndNotServed() throws IOException {
        var file = storeWithOneDataFile();
        var bytes = Files.readAllBytes(file);
        bytes[bytes.length / 3] ^= 1;
        Files.write(file, bytes);
        assertThatThrownBy(() -> {
                    try (var store = open(directory)) {
                        for (int i = 0; i < 1000; i++) {
                            read(store.replica(P), "key-" + i);
                        }
                    }
                })
                .isInstanceOf(StoreException.class)
                .hasMessageContaining(directory.toString())
                .hasMessageContaining("read keys");
    }

    @Test
    void garbageInTheManifestIsReportedAtStartup() throws IOException {
        storeWithOneDataFile();
        try (var files = Files.list(directory)) {
            for (Path file : files.filter(it -> it.getFileName().toString().startsWith("MANIFEST"))
                    .toList()) {
                var garbage = new byte[(int) Files.size(file)];
                new Random(3).nextBytes(garbage);
                Files.write(file, garbage);
            }
        }
        assertCorruptionIsReported();
    }

    @Test
    void aStoreWhoseCurrentFileIsGoneIsNotRecreated() throws IOException {
        storeWithOneDataFile();
        Files.delete(directory.resolve("CURRENT"));
        assertCorruptionIsReported();
    }

    @Test
    void anUnusableDirectoryIsNamed() throws IOException {
        var file = Files.createFile(directory.resolve("file"));
        assertThatThrownBy(() -> open(file.resolve("store")))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining(file.resolve("store").toString());
    }

    private void assertCorruptionIsReported() {
        assertThatThrownBy(() -> open(directory).close())
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("the store in " + directory);
    }

    private Path storeWithOneDataFile() throws IOException {
        try (var store = open(directory)) {
            for (int i = 0; i < 1000; i++) {
                apply(store.replica(P), set("key-" + i, "value " + i));
            }
        }
        try (var files = Files.list(directory)) {
            return files.filter(file -> file.toString().endsWith(".sst"))
                    .max((a, b) -> Long.compare(a.toFile().length(), b.toFile().length()))
                    .orElseThrow();
        }
    }

    private static byte[] bytes(String text) {
        return text.getBytes(UTF_8);
    }
}

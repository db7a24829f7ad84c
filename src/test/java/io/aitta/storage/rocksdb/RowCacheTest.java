package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.read;
import static io.aitta.storage.rocksdb.Writes.set;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.Tier;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.KeySpan;
import io.aitta.kv.Operations;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.rocksdb.RocksDBException;

/** The row cache changes what reads and writes cost, and nothing else. */
class RowCacheTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);
    private static final int CACHE_BYTES = 256 << 10;
    private static final Executor NEVER = task -> {};

    @TempDir
    Path directory;

    private Engine engine;
    private RocksStore store;
    private boolean isDiskFull;

    private ReplicaStore open(Executor background) {
        engine = Engine.open(directory, 1 << 20, 4 << 20, new Corruption());
        var cache = new RowCache(engine, CACHE_BYTES, background) {
            @Override
            CachedRows create(long id, PartitionId partition, ApplyStateRecord applyState) {
                return new CachedRows(this, id, partition, applyState) {
                    @Override
                    void store(DirtyRows rows) throws RocksDBException {
                        if (isDiskFull) {
                            throw new RocksDBException("No space left on device");
                        }
                        super.store(rows);
                    }
                };
            }
        };
        store = RocksStore.open(cache, Duration.ofSeconds(5));
        return store.replica(P);
    }

    @AfterEach
    void close() {
        if (store != null) {
            store.close();
        }
    }

    @Test
    @Tag("seeded")
    void readersAndRocksDbAgreeWithAModel() {
        for (int i = 0; i < Tier.seeds("aitta.cache.seeds", 1, 5); i++) {
            run(Tier.firstSeed() + i, CacheWorld.Bug.NONE);
        }
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Tag("slow")
    void findsEveryPlantedBug(CacheWorld.Bug planted) {
        assertThatThrownBy(() -> IntStream.rangeClosed(1, 5).forEach(seed -> run(seed, planted)))
                .hasCauseInstanceOf(AssertionError.class)
                .satisfies(found -> System.out.println(planted + " was found with "
                        + found.getMessage().lines().findFirst().orElseThrow()));
    }

    private void run(long seed, CacheWorld.Bug planted) {
        try (var world = new CacheWorld(seed, planted, directory.resolve("seed-" + seed))) {
            world.run(600);
        } catch (AssertionError | RuntimeException broken) {
            throw new AssertionError("seed " + seed + ": " + broken.getMessage(), broken);
        }
    }

    @Test
    void aHotRowIsWrittenOnceAndThenReadFromMemory() {
        var replica = open(NEVER);
        long before = rowsWritten();
        IntStream.range(0, 100).forEach(i -> apply(replica, Commands.write("incr", "k")));
        store.flush();
        assertThat(read(replica, "k")).isEqualTo("100");
        assertThat(rowsWritten() - before).as("the row and the apply state").isEqualTo(2);
        assertThat(statistics().misses()).isOne();
        assertThat(statistics().hits()).isGreaterThanOrEqualTo(100);
    }

    @Test
    void aQueueThatKeepsUpLeavesNeitherRowsNorTombstones() {
        var replica = open(NEVER);
        long before = rowsWritten();
        for (int i = 0; i < 30; i++) {
            apply(replica, Commands.write("rpush", "q", "job " + i));
            assertThat(apply(replica, Commands.write("lpop", "q"))
                            .get(0)
                            .getRedis()
                            .toString())
                    .contains("job " + i);
        }
        store.flush();
        assertThat(rowsWritten() - before).as("the apply state").isOne();
    }

    @Test
    void rowsAreWrittenBackInTheBackgroundWhenHalfOfTheirMemoryIsUsed() {
        var replica = open(RowCache.ownThread());
        long before = rowsWritten();
        IntStream.range(0, 40).forEach(i -> apply(replica, set("k" + i, new byte[1_000])));
        Await.until("a write-back", () -> rowsWritten() > before && statistics().dirtyBytes() < CACHE_BYTES / 8);
    }

    @Test
    void memoryIsBoundedWithManyReplicasAndLargeEntriesAlthoughTheBackgroundIsStuck() {
        open(NEVER);
        for (int i = 0; i < 1_000; i++) {
            var replica = store.replica(P.sibling(i % 20));
            apply(replica, set("k" + i, new byte[i % 333 == 0 ? 2 * CACHE_BYTES : 1_000]));
            assertThat(read(replica, "k" + i % 20)).isNotNull();
            assertThat(read(replica, "missing" + i)).isNull();
            assertThat(statistics().dirtyBytes()).isLessThanOrEqualTo(CACHE_BYTES / 4);
            assertThat(statistics().cleanBytes()).isLessThanOrEqualTo(CACHE_BYTES / 4 * 3);
        }
        assertThat(statistics().cleanBytes()).isGreaterThan(CACHE_BYTES / 2);
    }

    @Test
    void sizesIncludeDirtyRows() {
        var replica = open(NEVER);
        apply(replica, set("k", new byte[10_000]));
        assertThat(statistics().dirtyBytes()).isPositive();
        assertThat(List.of(store.replicaBytes().get(P), store.largestBucketBytes(P), replica.snapshotBytes()))
                .allMatch(bytes -> bytes > 10_000 && bytes < 11_000);
    }

    @Test
    void aFullDiskFailsFlushesAndThenEntriesButLosesNothing() {
        var replica = open(Runnable::run);
        isDiskFull = true;
        assertThatThrownBy(() -> IntStream.range(0, 100).forEach(i -> apply(replica, set("k" + i, "v".repeat(1_000)))))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("No space left");
        assertThatThrownBy(store::flush).isInstanceOf(StoreException.class);
        assertThatThrownBy(replica::view).isInstanceOf(StoreException.class);
        int applied = (int) replica.applyState().getAppliedIndex();
        assertThat(read(replica, "k0")).isNotNull();
        assertThat(read(replica, "k" + (applied - 1))).isNotNull();
        assertThat(read(replica, "k" + applied)).isNull();

        isDiskFull = false;
        store.close();
        var reopened = open(NEVER);
        assertThat(reopened.applyState().getAppliedIndex()).isEqualTo(applied);
        assertThat(Writes.rows(reopened)).hasSize(applied);
    }

    /** Each entry gives all keys its index as their value. */
    @Test
    void concurrentReadsSeeOneEntryThatIsNotOlderThanTheApplyState() throws Exception {
        var replica = open(RowCache.ownThread());
        var keys = IntStream.range(0, 20).mapToObj(i -> "k" + i).toArray(String[]::new);
        var withSnapshot = new ArrayList<>(Writes.gets(keys));
        withSnapshot.add(Commands.read(Commands.command("hgetall", "h")));
        var isDone = new AtomicBoolean();
        var threads = Executors.newCachedThreadPool();
        var readers = Stream.of(Writes.gets(keys), withSnapshot)
                .map(gets -> threads.submit(reader(replica, gets, keys.length, isDone)))
                .toList();
        try {
            for (int index = 1; index <= Integer.getInteger("aitta.cache.entries", 1_000); index++) {
                String value = Integer.toString(index);
                var sets = Stream.of(keys).map(key -> set(key, value));
                var first =
                        index % 50 == 0 ? Stream.of(Operations.deleteRange(KeySpan.ALL, null)) : Stream.<byte[]>of();
                apply(replica, Stream.concat(first, sets).toArray(byte[][]::new));
            }
        } finally {
            isDone.set(true);
            threads.shutdown();
        }
        for (var reader : readers) {
            reader.get();
        }
    }

    private static Callable<Void> reader(
            ReplicaStore replica, List<GetOperation> gets, int keys, AtomicBoolean isDone) {
        return () -> {
            do {
                long applied = replica.applyState().getAppliedIndex();
                var seen = replica.get(gets, 1).stream()
                        .limit(keys)
                        .map(outcome -> Long.parseLong(
                                "0" + outcome.getValue().getValue().toStringUtf8()))
                        .distinct()
                        .toList();
                assertThat(seen).hasSize(1).allMatch(index -> index >= applied);
            } while (!isDone.get());
            return null;
        };
    }

    private long rowsWritten() {
        return engine.db().getLatestSequenceNumber();
    }

    private StoreStatistics.OfRowCache statistics() {
        return store.statistics().rowCache();
    }
}

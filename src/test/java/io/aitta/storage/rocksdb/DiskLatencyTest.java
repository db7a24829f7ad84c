package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader.NotCached;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

class DiskLatencyTest {
    private static final long CLOUD_VOLUME_NANOS = 1_000_000;
    private static final long PAGE_CACHE_NANOS = 20_000;
    private static final int DATA_ID = 1;

    private final DiskLatency latency = new DiskLatency();

    @Test
    void aFewSlowReadsMakeTheDiskSlowUntilThePageCacheServesTheMisses() {
        IntStream.range(0, 4).forEach(i -> latency.record(CLOUD_VOLUME_NANOS, 1));
        assertThat(latency.isSlow()).isTrue();

        IntStream.range(0, 100_000).forEach(i -> latency.record(CLOUD_VOLUME_NANOS, 1));
        IntStream.range(0, 30).forEach(i -> latency.record(10 * PAGE_CACHE_NANOS, 10));
        assertThat(latency.isSlow()).isFalse();
    }

    @Test
    void theDiskStaysSlowIfMemoryServesAllOtherReads() {
        for (int i = 0; i < 10_000; i++) {
            boolean isMiss = i % 100 == 0;
            latency.record(isMiss ? CLOUD_VOLUME_NANOS : 0, isMiss ? 1 : 0);
            assertThat(latency.isSlow() || i < 500).isTrue();
        }
    }

    @Test
    void threadsThatLoseTheirCoreDoNotMakeTheDiskSlow() {
        for (int i = 0; i < 20_000; i++) {
            latency.record(i % 10 == 0 ? 4 * CLOUD_VOLUME_NANOS : PAGE_CACHE_NANOS, 1);
            assertThat(latency.withoutWaiting(latency::forbidsWaiting)).isFalse();
        }
    }

    /** After a restart, the first cold request may be a large one. */
    @Test
    void workThatFindsTheDiskSlowMayNotWaitAnyLonger() {
        assertThat(latency.withoutWaiting(() -> {
                    IntStream.range(0, 4).forEach(i -> latency.record(CLOUD_VOLUME_NANOS, 1));
                    return latency.forbidsWaiting();
                }))
                .isTrue();
        assertThat(latency.forbidsWaiting()).isFalse();
    }

    /** The timers are optional in builds of RocksDB. Without them, no disk would ever count as slow. */
    @Test
    void readsFromFilesAreRecorded(@TempDir Path directory) throws RocksDBException {
        var engine = Engine.open(directory, 8 << 20, 64 << 20, new Corruption());
        try {
            int rows = 1_000;
            try (var batch = new WriteBatch()) {
                for (int i = 0; i < rows; i++) {
                    batch.put(RowKeys.row(DATA_ID, key(i)), new byte[10_000]);
                }
                engine.write(batch);
            }
            var disk = engine.latency();
            IntStream.range(0, rows).forEach(i -> rows(engine).get(key(i)));
            assertThat(disk.recordedNanos()).as("from the memtable").isZero();

            engine.flush();
            IntStream.range(0, rows).forEach(i -> rows(engine).get(key(i)));
            assertThat(disk.recordedNanos()).as("each row fills a block").isPositive();
        } finally {
            engine.close(() -> {});
        }
    }

    /** RocksDB's multiGet counts its blocks without timing them, which would make any disk look fast. */
    @Test
    void readsOfSeveralRowsAreTimedToo(@TempDir Path directory) throws RocksDBException {
        var engine = Engine.open(directory, 8 << 20, 64 << 20, new Corruption());
        try {
            int rows = 1_000;
            try (var batch = new WriteBatch()) {
                for (int i = 0; i <= rows; i++) {
                    batch.put(RowKeys.row(DATA_ID, key(i)), new byte[10_000]);
                }
                engine.write(batch);
            }
            engine.flush();
            // This caches the index and the filter, whose reads would be timed in any case.
            for (int i = 0; i <= rows; i += 20) {
                engine.get(RowKeys.row(DATA_ID, key(i)));
            }

            for (int i = 0; i < rows; i += 2) {
                assertThat(rows(engine).getAll(List.of(key(i), key(i + 1)), false))
                        .doesNotContainNull();
            }
            assertThat(engine.latency().recordedNanos()).isPositive();
        } finally {
            engine.close(() -> {});
        }
    }

    @Test
    void mostLookupsAreSkippedWhileAllMissAndNoneAfterAHit() {
        int lookups = 0;
        for (int i = 0; i < 808; i++) {
            if (!latency.skipsLookup()) {
                lookups++;
                latency.recordLookup(false);
            }
        }
        assertThat(lookups).isEqualTo(8 + 100);

        latency.recordLookup(true);
        for (int i = 0; i < 100; i++) {
            assertThat(latency.skipsLookup()).isFalse();
            latency.recordLookup(i % 8 == 7);
        }
    }

    /** RocksDB opens only its first 16 files at the start, and has had bugs that made the others look empty. */
    @Test
    void aRowOnTheDiskIsAMissUntilItIsLoadedAndNeverLooksAbsent(@TempDir Path directory) throws RocksDBException {
        int files = 24;
        var written = Engine.open(directory, 8 << 20, 4 << 20, new Corruption());
        for (int i = 0; i < files; i++) {
            try (var batch = new WriteBatch()) {
                batch.put(RowKeys.row(DATA_ID, key(i)), row(i));
                written.write(batch);
            }
            written.flush();
        }
        written.close(() -> {});

        var engine = Engine.open(directory, 8 << 20, 4 << 20, new Corruption());
        try {
            var disk = engine.latency();
            disk.assumeSlow();
            assertThatThrownBy(() -> disk.withoutWaiting(() -> all(engine))).isInstanceOf(NotCached.class);
            int misses = 0;
            for (int i = 0; i < files; i++) {
                byte[] key = key(i);
                try {
                    assertThat(disk.withoutWaiting(() -> rows(engine).get(key))).isEqualTo(row(i));
                } catch (NotCached expected) {
                    misses++;
                }
                assertThat(rows(engine).get(key)).isEqualTo(row(i));
                assertThat(disk.withoutWaiting(() -> rows(engine).get(key))).isEqualTo(row(i));
            }
            // A compaction may have put several rows into one block.
            assertThat(misses).isPositive();
            assertThat(all(engine)).hasSize(files);
            assertThat(disk.withoutWaiting(() -> all(engine))).hasSize(files);
            assertThat(disk.withoutWaiting(() -> rows(engine).get(key(files)))).isNull();
        } finally {
            engine.close(() -> {});
        }
    }

    private static RocksRows rows(Engine engine) {
        return new RocksRows(engine, engine.newest(), DATA_ID);
    }

    private static List<byte[]> all(Engine engine) {
        var keys = new ArrayList<byte[]>();
        rows(engine).visit(key(0), key(100), (key, row) -> keys.add(key));
        return keys;
    }

    private static byte[] key(int number) {
        return new byte[] {0, RowLayout.FIELD, (byte) (number >> 8), (byte) number};
    }

    /** Every other row is empty, like that of a set's member. */
    private static byte[] row(int number) {
        return new byte[number % 2];
    }
}

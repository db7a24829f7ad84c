package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.kv.RowLayout;
import io.aitta.kv.RowReader.NotCached;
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
        IntStream.range(0, 3).forEach(i -> latency.recordRead(CLOUD_VOLUME_NANOS));
        assertThat(latency.isSlow()).isTrue();

        IntStream.range(0, 100_000).forEach(i -> latency.recordMiss(CLOUD_VOLUME_NANOS));
        assertThat(latency.isClearlySlow()).isTrue();
        IntStream.range(0, 100).forEach(i -> latency.recordRead(PAGE_CACHE_NANOS));
        assertThat(latency.isClearlySlow()).isFalse();
        IntStream.range(0, 150).forEach(i -> latency.recordMiss(PAGE_CACHE_NANOS));
        assertThat(latency.isSlow()).isFalse();
    }

    @Test
    void theDiskStaysSlowIfOneReadInAHundredWaitsForIt() {
        for (int i = 0; i < 10_000; i++) {
            latency.recordRead(i % 100 == 0 ? CLOUD_VOLUME_NANOS : PAGE_CACHE_NANOS);
            assertThat(latency.isSlow() || i < 200).isTrue();
        }
    }

    @Test
    void rarePausesDoNotMakeItSlowAndAFastDiskIsWaitedFor() {
        for (int i = 0; i < 20_000; i++) {
            latency.recordRead(i % 2_000 == 0 ? 200 * CLOUD_VOLUME_NANOS : PAGE_CACHE_NANOS);
            assertThat(latency.withoutWaiting(latency::forbidsWaiting)).isFalse();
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
                assertThat(rows(engine).load(key)).isEqualTo(row(i));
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
        return new byte[] {0, RowLayout.FIELD, (byte) number};
    }

    /** Every other row is empty, like that of a set's member. */
    private static byte[] row(int number) {
        return new byte[number % 2];
    }
}

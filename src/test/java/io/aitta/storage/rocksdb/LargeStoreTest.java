package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.set;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.kv.rows.Selection;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** What must not grow with the size of a store. */
class LargeStoreTest {
    private static final long MIB = 1 << 20;
    private static final long GIB = 1 << 30;
    private static final long TIB = 1024 * GIB;

    @TempDir
    Path directory;

    private Engine engine;
    private RocksStore store;

    @BeforeEach
    void open() {
        engine = Engine.open(directory, 8 * MIB, 16 * MIB, new Corruption());
        store = RocksStore.open(engine, Duration.ofSeconds(5)::toNanos);
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
    }

    @AfterEach
    void close() {
        engine.db().setPerfLevel(PerfLevel.DISABLE);
        store.close();
    }

    @Test
    void theLastLevelHasPartitionedIndexesAndStrongerCompression() throws RocksDBException {
        // Two files that overlap are rewritten. A single one would be moved to the last level as it is.
        for (int file = 0; file < 2; file++) {
            writeFile();
        }
        engine.db().compactRange();
        assertThat(engine.db().getPropertiesOfAllTables().values())
                .singleElement()
                .satisfies(file -> {
                    assertThat(file.getIndexPartitions()).isPositive();
                    assertThat(file.getCompressionName()).matches("ZSTD|.*;07;.*");
                });
    }

    @Test
    void theCompressionRatioIsThatOfAllRowsAlthoughOnlySomeFilesAreRead() throws RocksDBException {
        engine.db()
                .setOptions(MutableColumnFamilyOptions.builder()
                        .setDisableAutoCompactions(true)
                        .build());
        var random = new Random(1);
        for (int file = 0; file < 16; file++) {
            // Equal files, whose rows are twice as large in one half of them.
            var value = new byte[file < 8 ? 10_000 : 20_000];
            try (var rows = new WriteBatch()) {
                for (int row = 0; row < 20; row++) {
                    var noise = new byte[10_000];
                    random.nextBytes(noise);
                    System.arraycopy(noise, 0, value, 0, noise.length);
                    rows.put(RowKeys.row(1, new byte[] {(byte) file, (byte) row}), value);
                }
                engine.write(rows);
            }
            engine.flush();
        }
        assertThat(engine.filesToRows()).isBetween(0.62, 0.72);
    }

    private void writeFile() throws RocksDBException {
        try (var rows = new WriteBatch()) {
            for (int row = 0; row < 100; row++) {
                rows.put(RowKeys.row(1, new byte[] {(byte) row}), new byte[100]);
            }
            engine.write(rows);
        }
        engine.flush();
    }

    @Test
    void filesAndCompactionsGrowWithTheStoreAndAlwaysFitIntoTheReserve() throws IOException {
        for (long storeBytes = MIB; storeBytes <= 16 * TIB; storeBytes += storeBytes / 3) {
            for (int cores : List.of(1, 6, 64)) {
                var sizing = CompactionSizing.of(storeBytes, cores);
                assertThat(sizing.threads() * sizing.bytesEach())
                        .isLessThanOrEqualTo(256 * MIB + CompactionSizing.extraReserveBytes(storeBytes));
            }
        }
        assertThat(CompactionSizing.extraReserveBytes(8 * GIB)).isZero();

        store.sizeCompactionsFor(TIB);
        try (var files = Files.list(directory)) {
            Path newestOptions = files.filter(
                            file -> file.getFileName().toString().startsWith("OPTIONS-"))
                    .max(Comparator.naturalOrder())
                    .orElseThrow();
            assertThat(Files.readAllLines(newestOptions).stream().map(String::strip))
                    .contains(
                            "target_file_size_base=" + 64 * MIB,
                            "target_file_size_multiplier=2",
                            "max_compaction_bytes=" + CompactionSizing.of(TIB).bytesEach());
        }
    }

    @Test
    void aRandomKeyTakesFewSeeksAndFollowsTheNumberOfKeys() {
        var replica = store.replica(new PartitionId("t", 1, 0));
        fill(replica, "{t}config:", 1);
        fill(replica, "{t}session:", 5_000);
        fill(replica, "{t}user:with:a:long:prefix:", 15_000);
        store.flush();
        var chosen = new ArrayList<String>();
        engine.db().getPerfContext().reset();
        for (int i = 0; i < 300; i++) {
            chosen.add(randomKey(replica));
        }
        assertThat(engine.db().getPerfContext().getIterReadBytes() / chosen.size())
                .as("bytes read, of 2.7 MB")
                .isLessThan(100_000);
        assertThat(new HashSet<>(chosen)).hasSizeGreaterThan(280);
        // The expected number is 75, and its standard deviation 7.5.
        assertThat(chosen).filteredOn(key -> key.startsWith("{t}session:")).hasSizeBetween(25, 130);
    }

    /** Some keys are prefixes of others. Their values are so large that the range is halved to the end. */
    @Test
    void everyKeyOfABucketCanBeChosen() {
        var replica = store.replica(new PartitionId("t", 1, 0));
        var keys = List.of("{t}", "{t}\0", "{t}\0\0", "{t}a", "{t}ab", "{t}b", "{t}\u00ff");
        var random = new Random(1);
        for (String key : keys) {
            var value = new byte[16_000];
            random.nextBytes(value);
            Writes.apply(replica, set(key, value), set("other" + key.length(), "bucket"));
        }
        store.flush();
        var chosen = new HashSet<String>();
        Await.until("all keys were chosen", () -> {
            IntStream.range(0, 50).forEach(i -> chosen.add(randomKey(replica)));
            return chosen.containsAll(keys);
        });
        assertThat(chosen).hasSameSizeAs(keys);
    }

    private static void fill(ReplicaStore replica, String prefix, int keys) {
        var random = new Random(keys);
        Writes.apply(
                replica,
                IntStream.range(0, keys)
                        .mapToObj(i -> {
                            var value = new byte[100];
                            random.nextBytes(value);
                            return set(prefix + i, value);
                        })
                        .toArray(byte[][]::new));
    }

    private static String randomKey(ReplicaStore replica) {
        var selection = Selection.fromRandomKeyOf(KeyHash.bucketOf(new byte[] {'t'}));
        try (var pinned = replica.pin();
                var view = pinned.view(true)) {
            return view.scan(selection, null, key -> true, 1, 1, true, 1)
                    .rows()
                    .get(0)
                    .key()
                    .toStringUtf8();
        }
    }
}

package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.storage.rocksdb.ReplicaStore.Page;
import io.aitta.storage.rocksdb.ReplicaStore.Row;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDBException;

/** The pages of a scan in key order: their rows, and their cost by RocksDB's own counters. */
@Tag("slow")
class MergedScanTest {
    private static final int PAGE = 100;

    @TempDir
    Path directory;

    private Engine engine;
    private RowCache cache;
    private ReplicaStore replica;

    @BeforeEach
    void open() throws RocksDBException {
        engine = Engine.open(directory, 8 << 20, 64 << 20, new Corruption());
        cache = new RowCache(engine, 64 << 20, Runnable::run);
        replica = RocksStore.open(cache, Duration.ofSeconds(5)::toNanos).replica(new PartitionId("t", 1, 0));
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
    }

    @AfterEach
    void close() throws RocksDBException {
        engine.db().setPerfLevel(PerfLevel.DISABLE);
        engine.close(() -> {});
    }

    /** The passes read 1, 8, 64 and 127 pages. Like a node, this asks each partition for more than its share, and discards the rest. */
    @ParameterizedTest
    @CsvSource({"ASCENDING, 1", "DESCENDING, 1", "ASCENDING, 8", "DESCENDING, 8"})
    void twoHundredPagesTakeFourPassesThroughTheBuckets(Mode mode, int partitions) {
        var keys = write(20_000);
        var order = mode == Mode.ASCENDING ? keys : keys.reversed();
        int buckets = KeyHash.BUCKETS / partitions;
        var listed = new ArrayList<String>();
        try (var view = replica.view()) {
            engine.db().getPerfContext().reset();
            while (listed.size() < keys.size()) {
                var merged = new TreeSet<String>();
                for (int first = 0; first < KeyHash.BUCKETS; first += buckets) {
                    var selection = selection(SlotRange.ofBuckets(first, first + buckets - 1), mode);
                    var after = listed.isEmpty() ? null : utf8(listed.getLast());
                    merged.addAll(keysOf(page(view, selection, after, partitions == 1 ? PAGE : PAGE / 3)));
                }
                (mode == Mode.ASCENDING ? merged : merged.reversed())
                        .stream().limit(PAGE).forEach(listed::add);
            }
        }
        assertThat(listed).isEqualTo(order);
        var counters = engine.db().getPerfContext();
        assertThat(counters.getSeekOnMemtableCount()).isEqualTo(4 * 256);
        assertThat(counters.getNextOnMemtableCount() + counters.getPrevOnMemtableCount())
                .isLessThan(keys.size() * 3 / 2);
    }

    @Test
    void aPageOfANewStateHasItsChangesAndReadsNothingAhead() {
        var keys = write(5_000);
        var selection = selection(SlotRange.ALL, Mode.ASCENDING);
        try (var old = replica.view()) {
            var after = page(old, selection, page(old, selection, null, PAGE).next(), PAGE)
                    .next();
            Writes.apply(replica, Writes.delete(keys.get(2 * PAGE)));
            try (var view = replica.view()) {
                engine.db().getPerfContext().reset();
                assertThat(keysOf(page(view, selection, after, PAGE)))
                        .isEqualTo(keys.subList(2 * PAGE + 1, 3 * PAGE + 1));
                assertThat(engine.db().getPerfContext().getNextOnMemtableCount())
                        .isLessThan(4 * PAGE);
            }
            engine.db().getPerfContext().reset();
            assertThat(keysOf(page(old, selection, after, PAGE))).isEqualTo(keys.subList(2 * PAGE, 3 * PAGE));
            assertThat(engine.db().getPerfContext().getSeekOnMemtableCount()).isZero();
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"ASCENDING", "DESCENDING"})
    void pagesOfAnySizeAndPositionAreRightWhateverIsCached(Mode mode) {
        var keys = mode == Mode.ASCENDING ? write(2_000) : write(2_000).reversed();
        var random = new Random(1);
        try (var view = replica.view()) {
            for (int step = 0, from = 0; step < 1_000; step++) {
                int rows = 1 + random.nextInt(random.nextBoolean() ? 3 : 300);
                int to = Math.min(from + rows, keys.size());
                var after = from == 0 ? null : utf8(keys.get(from - 1));
                var page = page(view, selection(SlotRange.ALL, mode), after, rows);
                assertThat(keysOf(page)).isEqualTo(keys.subList(from, to));
                assertThat(page.next()).isEqualTo(to == keys.size() ? null : utf8(keys.get(to - 1)));
                from = random.nextInt(20) == 0 ? random.nextInt(keys.size()) : random.nextInt(from, to + 1);
                if (random.nextInt(50) == 0) {
                    cache.clean.invalidateAll();
                }
            }
        }
    }

    private List<String> write(int count) {
        var keys = IntStream.range(0, count).mapToObj(i -> "k" + (100_000 + i)).toList();
        Writes.apply(replica, keys.stream().map(key -> Writes.set(key, key)).toArray(byte[][]::new));
        return keys;
    }

    private static Selection selection(SlotRange slots, Mode mode) {
        return new Selection(KeySpan.ofPrefix(utf8("k")), slots, mode);
    }

    private static Page page(ReplicaStore.View view, Selection selection, @Nullable ByteString after, int rows) {
        return view.scan(selection, after, key -> true, rows, 1 << 20, false, 1);
    }

    private static List<String> keysOf(Page page) {
        return page.rows().stream().map(Row::key).map(ByteString::toStringUtf8).toList();
    }
}

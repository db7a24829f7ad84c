package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.open;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Simulator;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.Selection.Mode;
import io.aitta.kv.types.Value;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.Tag;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.lifecycle.AfterContainer;
import net.jqwik.api.lifecycle.BeforeContainer;

/** A scan returns what a sorted map would, whatever is stored and however it is requested. */
@Tag("slow")
@Tag("simulation")
class ScanPropertyTest {
    private static final long NOW = 1000;

    private static Path directory;
    private static RocksStore store;
    private static int tries;

    @BeforeContainer
    static void begin() throws java.io.IOException {
        directory = Files.createTempDirectory("aitta-store");
        store = open(directory);
    }

    @AfterContainer
    static void end() throws java.io.IOException {
        store.close();
        try (var files = Files.walk(directory)) {
            files.sorted(Comparator.reverseOrder())
                    .forEach(file -> file.toFile().delete());
        }
    }

    record Cell(ByteString key, ByteString value, int timeToLive) {}

    @Property(tries = 250)
    @Simulator
    void allPagesTogetherMatchASortedMap(
            @ForAll("cells") List<Cell> cells,
            @ForAll("spans") KeySpan bounds,
            @ForAll("keys") ByteString start,
            @ForAll boolean fromTheBeginning,
            @ForAll("pageRows") int maxRows,
            @ForAll("pageBytes") int maxBytes,
            @ForAll @IntRange(max = 3) int unwanted,
            @ForAll boolean keysOnly,
            @ForAll("modes") Mode mode,
            @ForAll("keys") ByteString deleted,
            @ForAll boolean flushed,
            @ForAll boolean hasLongKeys,
            @ForAll boolean indexed,
            @ForAll @IntRange(max = 20) int later) {
        var replica = store.replica(new PartitionId("t", 1, tries++));
        replica.bootstrap(SlotRange.ALL, indexed);
        // Long keys do not fit into the bounds of the iterator.
        var prefix = ByteString.copyFromUtf8(hasLongKeys ? "p".repeat(247) : "");
        UnaryOperator<ByteString> prefixed = key -> key.isEmpty() ? key : prefix.concat(key);
        var span = new KeySpan(prefixed.apply(bounds.from()), prefixed.apply(bounds.to()));
        var after = prefixed.apply(start);
        var ascending = Comparator.<ByteString>comparingInt(
                        key -> mode.isOrdered() ? 0 : KeyHash.bucketOf(key.toByteArray()))
                .thenComparing(ByteString.unsignedLexicographicalComparator());
        var model = new TreeMap<ByteString, Cell>(mode == Mode.DESCENDING ? ascending.reversed() : ascending);
        for (Cell given : cells) {
            var cell = new Cell(prefixed.apply(given.key), given.value, given.timeToLive);
            Entries.apply(replica, NOW, List.of(Operations.set(cell.key, cell.value, cell.timeToLive, null)));
            model.put(cell.key, cell);
        }
        if (flushed) {
            store.flush();
        }
        Entries.apply(replica, NOW, List.of(Operations.delete(prefixed.apply(deleted), null)));
        model.remove(prefixed.apply(deleted));
        model.values()
                .removeIf(cell -> !span.contains(cell.key)
                        || cell.key.byteAt(prefix.size()) == unwanted
                        || cell.timeToLive != 0 && cell.timeToLive <= later);
        if (!fromTheBeginning) {
            model.headMap(after, true).clear();
        }
        var found = new ArrayList<Map.Entry<ByteString, ByteString>>();
        long countedKeys = 0;
        long countedBytes = 0;
        try (var view = replica.view()) {
            var next = fromTheBeginning ? null : after;
            do {
                var page = view.scan(
                        new Selection(span, SlotRange.ALL, mode),
                        next,
                        key -> key.byteAt(prefix.size()) != unwanted,
                        maxRows,
                        maxBytes,
                        keysOnly,
                        NOW + later);
                assertThat(page.rows().size()).isLessThanOrEqualTo(maxRows);
                page.rows().forEach(row -> found.add(Map.entry(row.key(), bytes(row.value()))));
                countedKeys += page.countedKeys();
                countedBytes += page.countedBytes();
                next = page.next();
            } while (next != null);
        }
        var expected = new ArrayList<Map.Entry<ByteString, ByteString>>();
        model.values().forEach(cell -> expected.add(Map.entry(cell.key, keysOnly ? ByteString.EMPTY : cell.value)));
        if (mode == Mode.COUNTING) {
            assertThat(found).isEmpty();
            assertThat(countedKeys).isEqualTo(model.size());
            assertThat(countedBytes)
                    .isEqualTo(model.values().stream()
                            .mapToLong(cell -> cell.key.size() + cell.value.size())
                            .sum());
        } else {
            assertThat(found).isEqualTo(expected);
        }
        store.drop(new PartitionId("t", 1, tries - 1));
    }

    private static ByteString bytes(Value value) {
        return ByteString.copyFrom(value.bytes());
    }

    /** A merge reads ahead only if a page may have more rows and bytes than there are buckets. */
    @Provide
    Arbitrary<Integer> pageRows() {
        return Arbitraries.of(1, 2, 3, 5, 256, 512, 8192);
    }

    @Provide
    Arbitrary<Integer> pageBytes() {
        return Arbitraries.of(1, 5, 12, 256, 20_000, 1 << 20);
    }

    @Provide
    Arbitrary<Mode> modes() {
        return Arbitraries.of(Mode.BY_BUCKET, Mode.ASCENDING, Mode.DESCENDING, Mode.COUNTING);
    }

    @Provide
    Arbitrary<ByteString> keys() {
        // Bytes near 0 and near 255, which would be in the wrong order if they were compared as signed numbers.
        return Arbitraries.bytes()
                .between((byte) -2, (byte) 2)
                .array(byte[].class)
                .ofMinSize(1)
                .ofMaxSize(3)
                .map(ByteString::copyFrom)
                // Keys with a hash tag share a bucket.
                .flatMap(key -> Arbitraries.of("", "{a}", "{b}").map(tag -> key.concat(ByteString.copyFromUtf8(tag))));
    }

    @Provide
    Arbitrary<KeySpan> spans() {
        var bounds = keys().injectNull(0.3).map(key -> key == null ? ByteString.EMPTY : key);
        return Combinators.combine(bounds, bounds).as(KeySpan::new);
    }

    @Provide
    Arbitrary<List<Cell>> cells() {
        return Combinators.combine(
                        keys(),
                        Arbitraries.of("", "x", "yyyyyy", "z".repeat(Chunks.MAX_UNCHUNKED + 1))
                                .map(ByteString::copyFromUtf8),
                        Arbitraries.integers().between(0, 15))
                .as(Cell::new)
                .list()
                .ofMaxSize(30);
    }
}

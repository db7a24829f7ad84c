package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.delete;
import static io.aitta.storage.rocksdb.Writes.open;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A view shows the content of a replica as of one point in time, page by page. Also checks estimates of its size. */
class ViewTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);
    private static final Predicate<ByteString> ALL_KEYS = key -> true;
    private static final Selection IN_ORDER = Selection.of(KeySpan.ALL).inKeyOrder();

    @TempDir
    Path directory;

    private RocksStore store;
    private ReplicaStore replica;

    @BeforeEach
    void begin() {
        store = open(directory);
        replica = store.replica(P);
    }

    @AfterEach
    void end() {
        store.close();
    }

    @Test
    void aScanGivesAllKeysOfTheSpanInTheirOrderWithTheirValues() {
        apply(replica, set("b", "2"), set("a", "1"), set("c", "3"), set("d", "4"));
        // Another replica in the same store has keys that the scan must not return.
        apply(store.replica(new PartitionId("t", 1, 1)), set("bb", "other"));
        try (var view = replica.view()) {
            var page = view.scan(Selection.of(span("b", "d")).inKeyOrder(), null, ALL_KEYS, 10, 1000, false, 1);
            assertThat(keys(page)).containsExactly("b", "c");
            assertThat(page.rows().get(0).value().bytes()).isEqualTo(new byte[] {'2'});
            assertThat(page.rows().get(0).value().version()).isEqualTo(1);
            assertThat(page.next()).isNull();
            assertThat(keys(view.scan(IN_ORDER, null, ALL_KEYS, 10, 1000, false, 1)))
                    .containsExactly("a", "b", "c", "d");
            assertThat(keys(view.scan(Selection.of(span("c", "")).inKeyOrder(), null, ALL_KEYS, 10, 1000, false, 1)))
                    .containsExactly("c", "d");
            assertThat(keys(view.scan(Selection.of(span("d", "b")).inKeyOrder(), null, ALL_KEYS, 10, 1000, false, 1)))
                    .isEmpty();
            assertThat(view.applyState()).isEqualTo(replica.applyState());
        }
    }

    @Test
    void aViewDoesNotChangeWhileEntriesContinueOrTheReplicaIsReplacedOrDropped() {
        apply(replica, set("a", "1"), set("b", "2"));
        try (var view = replica.view()) {
            apply(replica, set("a", "new"), delete("b"), set("c", "3"));
            store.flush();
            Writes.transferSnapshot(store.replica(new PartitionId("t", 1, 1)), replica, 1000);
            store.drop(P);
            var page = view.scan(IN_ORDER, null, ALL_KEYS, 10, 1000, false, 1);
            assertThat(keys(page)).containsExactly("a", "b");
            assertThat(page.rows().get(0).value().bytes()).isEqualTo(new byte[] {'1'});
            assertThat(view.applyState().getAppliedIndex()).isEqualTo(1);
        }
    }

    @Test
    void pagesEndAtTheirLimitsAndHaveAResumePosition() {
        apply(replica, set("a", "1"), set("b", "2"), set("c", new byte[1000]), set("d", "4"));
        try (var view = replica.view()) {
            var rows = view.scan(IN_ORDER, null, ALL_KEYS, 3, 10_000, false, 1);
            assertThat(keys(rows)).containsExactly("a", "b", "c");
            assertThat(rows.next()).isEqualTo(utf8("c"));
            var last = view.scan(IN_ORDER, rows.next(), ALL_KEYS, 3, 10_000, false, 1);
            assertThat(keys(last)).containsExactly("d");
            assertThat(last.next()).isNull();
            // A page has at least one row, however large it is.
            assertThat(keys(view.scan(IN_ORDER, utf8("b"), ALL_KEYS, 3, 1, false, 1)))
                    .containsExactly("c");
            assertThat(keys(view.scan(IN_ORDER, null, ALL_KEYS, 9, 3, false, 1)))
                    .containsExactly("a", "b");
            // If the last row just fills a page, there is no next page.
            assertThat(view.scan(IN_ORDER, null, ALL_KEYS, 4, 10_000, false, 1).next())
                    .isNull();
        }
    }

    @Test
    void aScanSkipsExpiredAndFilteredKeysAndOmitsValuesOnRequest() {
        Entries.apply(
                replica,
                1000,
                List.of(set("a", "1"), Operations.set(utf8("b"), utf8("2"), 10, null), set("c", "3"), set("d", "4")));
        try (var view = replica.view()) {
            assertThat(keys(view.scan(IN_ORDER, null, ALL_KEYS, 9, 1000, false, 1009)))
                    .containsExactly("a", "b", "c", "d");
            var page = view.scan(IN_ORDER, null, key -> !key.equals(utf8("c")), 9, 1000, true, 1010);
            assertThat(keys(page)).containsExactly("a", "d");
            assertThat(page.rows()).allSatisfy(row -> {
                assertThat(row.value().bytes()).isEmpty();
                assertThat(row.value().version()).isPositive();
            });
        }
    }

    @Test
    void aScanThatMatchesNothingReturnsAfterBoundedWork() {
        fill(RocksView.MAX_SKIPPED_ROWS + 5);
        try (var view = replica.view()) {
            var page = view.scan(IN_ORDER, null, key -> key.equals(utf8("key-00010003")), 10, 1000, false, 1);
            assertThat(page.rows()).isEmpty();
            assertThat(page.next()).isEqualTo(utf8("key-00009999"));
            var rest = view.scan(IN_ORDER, page.next(), key -> key.equals(utf8("key-00010003")), 10, 1000, false, 1);
            assertThat(keys(rest)).containsExactly("key-00010003");
            assertThat(rest.next()).isNull();
        }
    }

    /** The store reads a whole row to find its key. */
    @Test
    void aScanOfKeysReadsNoChunks() {
        for (int i = 10; i < 50; i++) {
            Writes.apply(replica, set("key-" + i, "x".repeat(500_000)));
        }
        try (var view = replica.view()) {
            assertThat(view.scan(IN_ORDER, null, ALL_KEYS, 1000, 100_000, true, 1)
                            .rows())
                    .hasSize(40)
                    .allMatch(row ->
                            row.value().bytes().length == 0 && row.value().fields() == 0);
        }
    }

    @Test
    void aScanOfKeysEndsWhenItHasReadManyLargeValues() {
        for (int i = 0; i < 1100; i++) {
            Writes.apply(replica, set("key-" + i, "x".repeat(16_000)));
        }
        try (var view = replica.view()) {
            var page = view.scan(IN_ORDER, null, ALL_KEYS, 2000, 100_000, true, 1);
            assertThat(page.rows()).hasSizeBetween(1000, 1050);
            assertThat(view.scan(IN_ORDER, page.next(), ALL_KEYS, 2000, 100_000, true, 1)
                            .rows())
                    .hasSize(1100 - page.rows().size());
            var unwanted = view.scan(IN_ORDER, null, key -> false, 2000, 100_000, true, 1);
            assertThat(unwanted.rows()).isEmpty();
            assertThat(unwanted.next()).isEqualTo(page.next());
        }
    }

    @Test
    void aClosedViewIsRejectedAndAViewOutlivesItsStoreWithoutHarm() {
        var closed = replica.view();
        closed.close();
        assertThatThrownBy(() -> closed.scan(IN_ORDER, null, ALL_KEYS, 1, 1, false, 1))
                .isInstanceOf(IllegalStateException.class);
        var view = replica.view();
        store.close();
        assertThatThrownBy(() -> view.scan(IN_ORDER, null, ALL_KEYS, 1, 1, false, 1))
                .isInstanceOf(StoreException.class);
        view.close();
    }

    @Test
    void fewKeysAreCountedExactly() {
        Entries.apply(
                replica,
                1000,
                List.of(set("a", "1"), Operations.set(utf8("b"), utf8("22"), 10, null), set("c", "333")));
        assertThat(estimate(Selection.of(KeySpan.ALL), 1009)).isEqualTo(new ReplicaStore.Estimate(3, 9, 1, 1, true));
        assertThat(estimate(Selection.of(KeySpan.ALL), 1010)).isEqualTo(new ReplicaStore.Estimate(2, 6, 0, 0, true));
        assertThat(estimate(Selection.of(span("b", "c")), 1)).isEqualTo(new ReplicaStore.Estimate(1, 3, 1, 1009, true));
    }

    private ReplicaStore.Estimate estimate(Selection selection, long nowMillis) {
        try (var view = replica.view()) {
            return view.estimate(selection, nowMillis);
        }
    }

    @Test
    void manyKeysAreEstimatedWhetherInMemoryOrOnDisk() {
        int keys = 60_000;
        fill(keys);
        for (boolean flushed : new boolean[] {false, true}) {
            if (flushed) {
                store.flush();
            }
            var all = estimate(Selection.of(KeySpan.ALL), 1);
            assertThat(all.exact()).isFalse();
            assertThat((double) all.keys()).isBetween(keys * 0.85, keys * 1.15);
            assertThat((double) all.bytes() / all.keys()).isBetween(111.0, 113.0);
            var half = estimate(Selection.of(span("key-00030000", "")), 1);
            assertThat((double) half.keys()).isBetween(keys * 0.42, keys * 0.58);
        }
    }

    @Test
    void theElementsOfCollectionsCountIfTheyAreAskedFor() {
        String value = "x".repeat(1000);
        apply(replica, Commands.write("hset", "small", "f", "12345"), set("string", "x".repeat(40_000)));
        IntStream.range(0, 50).forEach(i -> apply(replica, Commands.write("hset", "large", "f" + i, value)));

        var large = estimate(Selection.of(span("large", "m")).sizingElements(), 1);
        var all = estimate(Selection.of(KeySpan.ALL).sizingElements(), 1);

        assertThat(large.bytes()).isBetween(50_000L, 51_000L);
        assertThat(all.bytes() - large.bytes()).isBetween(40_017L, 40_040L);
        assertThat(all.exact()).isTrue();
        assertThat(estimate(Selection.of(span("large", "m")), 1).bytes()).isEqualTo("large".length());
    }

    @Test
    void manyElementsAreEstimatedWhetherInMemoryOrOnDisk() {
        var random = new java.util.Random(3);
        for (int hash = 0; hash < 60; hash++) {
            var command = new ArrayList<Object>(List.of("hset", "h" + hash));
            for (int field = 1000; field < 2000; field++) {
                command.addAll(List.of(field, new java.math.BigInteger(500, random).toString(36)));
            }
            apply(replica, Commands.write(command.toArray()));
        }
        for (boolean flushed : new boolean[] {false, true}) {
            if (flushed) {
                store.flush();
            }
            var all = estimate(Selection.of(KeySpan.ALL).sizingElements(), 1);

            assertThat(all.exact()).isFalse();
            assertThat(all.keys()).isEqualTo(60);
            assertThat(all.bytes() / 60_000.0).as("bytes of each field").isBetween(85.0, 125.0);
        }
    }

    /** Keys of 12 bytes with values of 100 bytes that do not compress. */
    private void fill(int keys) {
        var random = new java.util.Random(3);
        for (int begin = 0; begin < keys; begin += 1000) {
            apply(
                    replica,
                    IntStream.range(begin, Math.min(keys, begin + 1000))
                            .mapToObj(i -> {
                                var value = new byte[100];
                                random.nextBytes(value);
                                return set(String.format("key-%08d", i), value);
                            })
                            .toArray(byte[][]::new));
        }
    }

    private static KeySpan span(String from, String to) {
        return new KeySpan(utf8(from), utf8(to));
    }

    private static List<String> keys(ReplicaStore.Page page) {
        var keys = new ArrayList<String>();
        page.rows().forEach(row -> keys.add(row.key().toStringUtf8()));
        return keys;
    }
}

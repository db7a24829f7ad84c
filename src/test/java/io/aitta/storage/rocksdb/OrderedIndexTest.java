package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.OrderedIndex;
import io.aitta.kv.rows.Selection;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** Two replicas get the same writes, and only one has the index. */
class OrderedIndexTest {
    private static final PartitionId INDEXED = new PartitionId("indexed", 1, 0);
    private static final PartitionId PLAIN = new PartitionId("plain", 1, 0);

    @TempDir
    Path directory;

    private Engine engine;
    private RocksStore store;
    private ReplicaStore indexed;
    private ReplicaStore plain;

    @BeforeEach
    void fill() {
        engine = Engine.open(directory, 8 << 20, 4 << 20, new Corruption());
        store = RocksStore.open(engine, Duration.ofSeconds(5)::toNanos);
        indexed = store.replica(INDEXED);
        indexed.bootstrap(SlotRange.ALL, true);
        plain = store.replica(PLAIN);
        applyToBoth(IntStream.range(100, 200).mapToObj(i -> set("k" + i, "v")).toArray(byte[][]::new));
    }

    @AfterEach
    void close() {
        store.close();
    }

    @Test
    void aShortScanTakesOneSeek() throws RocksDBException {
        // The other one finds the apply state.
        assertThat(seeksOfAShortScan(indexed)).isBetween(1L, 2L);
        assertThat(seeksOfAShortScan(plain)).isGreaterThan(256);
    }

    private long seeksOfAShortScan(ReplicaStore replica) throws RocksDBException {
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
        try {
            engine.db().getPerfContext().reset();
            assertThat(scan(replica, new KeySpan(utf8("k150"), ByteString.EMPTY), 10))
                    .hasSize(10);
            return engine.db().getPerfContext().getSeekOnMemtableCount();
        } finally {
            engine.db().setPerfLevel(PerfLevel.DISABLE);
        }
    }

    @Test
    void scansAreTheSameAfterAnyWrites() {
        var random = new Random(1);
        for (int entry = 0; entry < 150; entry++) {
            applyToBoth(Stream.generate(() -> anyWrite(random)).limit(8).toArray(byte[][]::new));
            KeySpan span = entry % 2 == 0 ? KeySpan.ALL : anySpan(random);
            assertThat(scan(indexed, span, 1000)).as("entry %d", entry).isEqualTo(scan(plain, span, 1000));
        }
        assertThat(problems()).isEmpty();
    }

    private static byte[] anyWrite(Random random) {
        String key = anyKey(random);
        return switch (random.nextInt(40)) {
            case 0 -> Operations.deleteRange(random.nextInt(4) == 0 ? KeySpan.ALL : anySpan(random), null);
            case 1, 2 -> Operations.deleteRange(anySpan(random), null);
            case 3, 4, 5 -> Writes.delete(key);
            // Stored in chunks, so a range deletion drops its bucket instead of listing the key.
            case 6, 7, 8, 9 -> set(key, Integer.toString(random.nextInt(10)).repeat(20_000));
            case 10, 11 -> Operations.set(utf8(key), utf8("expires"), 1 + random.nextInt(100), null);
            default -> set(key, "v" + random.nextInt());
        };
    }

    private static String anyKey(Random random) {
        return (random.nextInt(4) == 0 ? "{tag}" : "k") + random.nextInt(100, 200);
    }

    private static KeySpan anySpan(Random random) {
        String from = anyKey(random);
        return random.nextInt(5) == 0
                ? new KeySpan(utf8(from), ByteString.EMPTY)
                : KeySpan.ofPrefix(utf8(from.substring(0, from.length() - 1)));
    }

    @Test
    void aSnapshotCarriesTheIndex() {
        var copy = store.replica(new PartitionId("copy", 1, 0));
        Writes.transferSnapshot(indexed, copy, 500);
        apply(copy, set("k150", "new"));
        apply(plain, set("k150", "new"));
        assertThat(copy.applyState().getOrderedIndex()).isTrue();
        assertThat(scan(copy, KeySpan.ALL, 1000)).hasSize(100).isEqualTo(scan(plain, KeySpan.ALL, 1000));
    }

    @Test
    void aSplitRemovesTheOrderedIndex() {
        Entries.split(indexed, 1, SlotRange.evenPart(1, 2));
        Entries.split(plain, 1, SlotRange.evenPart(1, 2));
        for (int half = 0; half < 2; half++) {
            var was = store.replica(INDEXED.sibling(half));
            var never = store.replica(PLAIN.sibling(half));
            assertThat(Writes.rows(was)).isEqualTo(Writes.rows(never));
            assertThat(scan(was, KeySpan.ALL, 1000)).isNotEmpty().isEqualTo(scan(never, KeySpan.ALL, 1000));
        }
    }

    @Test
    void anInspectionFindsCopiesThatAreWrongOrMissing() throws RocksDBException {
        int dataId = indexed.applyState().getDataId();
        try (var batch = new WriteBatch()) {
            batch.put(RowKeys.row(dataId, OrderedIndex.row(utf8("k100"))), new byte[0]);
            batch.delete(RowKeys.row(dataId, OrderedIndex.row(utf8("k101"))));
            engine.write(batch);
        }
        assertThat(problems().toString())
                .contains("copy of key 'k100'", "differs from the key's value", "it has 99 keys, and should have 100");
    }

    private List<OfflineStore.Problem> problems() {
        store.close();
        return OfflineStore.inspect(directory).problems();
    }

    private void applyToBoth(byte[]... operations) {
        apply(indexed, operations);
        apply(plain, operations);
    }

    private static List<List<Object>> scan(ReplicaStore replica, KeySpan span, int maxRows) {
        try (var view = replica.view()) {
            return view
                    .scan(Selection.of(span).inKeyOrder(), null, key -> true, maxRows, Integer.MAX_VALUE, false, 50)
                    .rows()
                    .stream()
                    .map(row -> List.<Object>of(
                            row.key().toStringUtf8(),
                            ByteString.copyFrom(row.value().bytes()),
                            row.value().version()))
                    .toList();
        }
    }
}

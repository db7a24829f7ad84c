package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import com.github.benmanes.caffeine.cache.Cache;
import io.aitta.common.KeyHash;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.redis.DataCommands;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.rocksdb.RocksDBException;

/**
 * A store with a small row cache, beside a model of its rows after each entry. It takes random steps, also in the middle
 * of write-backs and reads. After each, readers must see the last entry, and RocksDB must have the state after some entry.
 */
final class CacheWorld implements AutoCloseable {
    /** Faults that the cache can have on purpose. The checks must find each of them. */
    enum Bug {
        NONE,
        /** A write-back stores the newest apply state, not that of its rows. */
        APPLY_STATE_AHEAD_OF_ROWS,
        CLEAN_ROWS_SURVIVE_RANGE_DELETION,
        DIRTY_ROWS_SURVIVE_RANGE_DELETION,
        /** The child reads older rows from RocksDB. */
        DIRTY_ROWS_STAY_WITH_PARENT,
        CLEAN_ROWS_SURVIVE_SNAPSHOT,
        DIRTY_ROWS_SURVIVE_SNAPSHOT,
        /** So a binlog is purged before its rows are durable. */
        FLUSH_LEAVES_DIRTY_ROWS,
        VIEW_LACKS_DIRTY_ROWS,
        /** A slow reader uses and adds clean rows after a write-back. */
        READER_IGNORES_GENERATION,

        /** An I/O thread adds the row that it has loaded, although a newer one was written back during its read. */
        LOADED_ROW_IS_STALE,

        /** A range that was read during a write-back is still used after it. */
        RANGE_OUTLIVES_ITS_GENERATION,

        SLOW_READER_USES_NEWER_RANGE,

        /** A range is cached although a write-back has changed RocksDB between its first row and its last. */
        LOADED_RANGE_IS_TORN
    }

    private enum Step {
        WRITE,
        RANGE_DELETION,
        SPLIT,
        SNAPSHOT,
        FLUSH,
        VIEW,

        /** The read of a load has returned, and its row is about to be cached. */
        LOADED,

        /** A visit without a snapshot has been overtaken by a write-back, and its range is about to be cached. */
        RANGE_LOADED,

        /** A write-back during which the stream is read, just before RocksDB changes. */
        STREAM_WRITE_BACK
    }

    private static final int CACHE_BYTES = 32 << 10;

    /** The dirty bytes of an entry without a large value. Unpacking a hash takes the most, about 2,100. */
    private static final int MAX_SMALL_ENTRY_BYTES = 2_500;

    private static final HexFormat HEX = HexFormat.of();

    /** What follows the bucket in the keys of a stream's rows: their type, and the start of the stream's name. */
    private static final String STREAM_ROW = HEX.formatHex(new byte[] {RowLayout.FIELD, 's'});

    private static final int STREAM_ENTRIES = 8;

    /** A replica's rows in hexadecimal, which sorts as the bytes do. */
    private static final class Model {
        final Map<Long, NavigableMap<String, String>> afterEntry = new HashMap<>(Map.of(0L, new TreeMap<>()));
        final Set<String> keysEverUsed = new TreeSet<>();

        /** The rows of the streams are not among {@link #keysEverUsed}, because they would displace all others. */
        final NavigableSet<String> streamKeysEverUsed = new TreeSet<>();

        NavigableMap<String, String> rows = new TreeMap<>();

        void reach(ReplicaStore replica, NavigableMap<String, String> next) {
            var slots = SlotRanges.of(replica.applyState());
            rows = new TreeMap<>(next.subMap(hex(first(slots)), hex(end(slots))));
            rows.keySet().forEach(key -> (key.startsWith(STREAM_ROW, 2) ? streamKeysEverUsed : keysEverUsed).add(key));
            afterEntry.put(replica.applyState().getAppliedIndex(), rows);
        }
    }

    private final Random random;
    private final Bug planted;
    private final Path directory;
    private final Engine engine;
    private final RocksStore store;
    private final Cache<RowCache.Key, ?> cleanRows;
    private final Queue<Runnable> background = new ArrayDeque<>();
    private final Map<PartitionId, Model> models = new LinkedHashMap<>();
    private Step step = Step.WRITE;
    private boolean interleavesWriteBack;
    private boolean isWritingMeanwhile;
    private int lastStreamId;

    CacheWorld(long seed, Bug planted, Path directory) {
        this.random = new Random(seed);
        this.planted = planted;
        this.directory = directory;
        engine = Engine.open(directory.resolve("live"), 1 << 20, 64 << 20, new Corruption());
        // Most visits load a range, and a short one, so that ranges end in the middle of a collection.
        var ofRanges = new Random(seed);
        var admission = new CacheAdmission(CACHE_BYTES) {
            @Override
            boolean admitsRange(RowCache.Key collection) {
                return ofRanges.nextInt(4) > 0;
            }

            @Override
            boolean admitsRow(RowCache.Key row) {
                return true;
            }

            @Override
            int rowsAhead() {
                return 1 + ofRanges.nextInt(4);
            }
        };
        var cache = new RowCache(engine, CACHE_BYTES, background::add, admission) {
            @Override
            CachedRows create(long id, PartitionId partition, ApplyStateRecord applyState) {
                return new FaultyRows(this, id, partition, applyState);
            }
        };
        cleanRows = cache.clean;
        // Caffeine chooses some of its victims at random, so a seed would not repeat. This world evicts by its seed
        // instead.
        cleanRows.policy().eviction().orElseThrow().setMaximum(Integer.MAX_VALUE);
        store = RocksStore.open(cache, Duration.ofSeconds(5)::toNanos);
        models.put(new PartitionId("t", 1, 0), new Model());
        models.put(new PartitionId("t", 1, 1), new Model());
    }

    void run(int steps) {
        for (int i = 0; i < steps; i++) {
            var partition = anyPartition();
            step = Step.WRITE;
            switch (random.nextInt(72)) {
                case 0, 1 -> deleteRange(partition);
                case 2 -> split(partition);
                case 3 -> install(anyPartition(), partition);
                case 4 -> dropAndCreate(partition);
                case 5 -> checkpointAndCutPower();
                case 6, 7 -> view(partition);
                case 8, 9, 10, 11 -> readSlowly(partition);
                case 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23 -> writeBackInBackground();
                case 24, 25 -> loadSlowly(partition);
                case 26, 27, 28 -> readStreamSlowly(partition);
                case 29, 30, 31, 32, 33, 34, 35, 36, 37 -> writeStream(partition);
                default -> write(partition);
            }
            step = Step.WRITE;
            // Reads fill the cache, so some steps must find it without the rows of the last one.
            if (random.nextBoolean()) {
                models.keySet().forEach(this::checkReads);
            }
            models.keySet().forEach(this::checkRocksDb);
            evict();
            var used = store.statistics().rowCache();
            assertThat(used.cleanBytes() + used.dirtyBytes()).isBetween(0L, (long) CACHE_BYTES);
        }
    }

    private void evict() {
        var limit = cleanRows.policy().eviction().orElseThrow();
        var keys = new ArrayList<>(new TreeSet<>(cleanRows.asMap().keySet()));
        while (limit.weightedSize().orElseThrow() > CACHE_BYTES / 4 * 3) {
            cleanRows.invalidate(keys.remove(random.nextInt(keys.size())));
        }
    }

    private PartitionId anyPartition() {
        return List.copyOf(models.keySet()).get(random.nextInt(models.size()));
    }

    private List<String> keysOf(PartitionId partition) {
        var slots = SlotRanges.of(store.replica(partition).applyState());
        return IntStream.range(0, 1_000)
                .mapToObj(Integer::toString)
                .filter(key -> {
                    int bucket = KeyHash.bucketOf(key.getBytes(StandardCharsets.UTF_8));
                    return bucket >= slots.firstBucket() && bucket <= slots.lastBucket();
                })
                .limit(4)
                .toList();
    }

    private void write(PartitionId partition) {
        // Some rows are too large to stay clean, and their entries to stay dirty.
        write(partition, "v".repeat(random.nextInt(30) == 0 ? 5_000 : 1) + random.nextInt());
    }

    private void write(PartitionId partition, String value) {
        var keys = keysOf(partition);
        String key = keys.get(random.nextInt(keys.size()));
        String field = "f" + random.nextInt(4);
        apply(
                partition,
                switch (random.nextInt(8)) {
                    case 0, 1 -> Commands.write("set", key, value);
                    case 2 -> Commands.write("del", key);
                    case 3 -> Commands.write("expire", key, 1 + random.nextInt(9));
                    // Too long for a packed hash.
                    case 4 -> Commands.write("hset", "h{" + key + "}", field, value + "x".repeat(PackedRows.MAX_BYTES));
                    case 5 -> Commands.write("hset", "h{" + key + "}", field, value);
                    default -> Commands.write("hdel", "h{" + key + "}", field);
                });
    }

    private String streamOf(PartitionId partition) {
        return "s{" + keysOf(partition).get(0) + "}";
    }

    /** Moves both ends of the partition's stream, or leaves a hole in it. Some entries are too large for a clean range. */
    private void writeStream(PartitionId partition) {
        String stream = streamOf(partition);
        String value = "v".repeat(random.nextInt(30) == 0 ? 5_000 : 1);
        apply(
                partition,
                random.nextInt(4) == 0
                        ? Commands.write("xdel", stream, Math.max(0, lastStreamId - random.nextInt(STREAM_ENTRIES)))
                        : Commands.write("xadd", stream, "maxlen", STREAM_ENTRIES, ++lastStreamId, "f", value));
    }

    private void deleteRange(PartitionId partition) {
        step = Step.RANGE_DELETION;
        apply(partition, Operations.deleteRange(KeySpan.ALL, null));
    }

    private void apply(PartitionId partition, byte[] operation) {
        var replica = store.replica(partition);
        byte[] entry = Entries.evaluate(replica, 1, List.of(operation)).entry();
        var written = RowLayout.rowsOf(EffectsCodec.decode(entry), replica.applyState());
        replica.apply(replica.applyState().getAppliedIndex() + 1, 1, entry);
        var next = new TreeMap<>(models.get(partition).rows);
        written.deletedRanges()
                .forEach((from, to) -> next.subMap(hex(from), hex(to)).clear());
        written.rows()
                .forEach((key, row) -> next.compute(hex(key), (k, v) -> row == RowBatch.TOMBSTONE ? null : hex(row)));
        models.get(partition).reach(replica, next);
    }

    private void split(PartitionId partition) {
        var parent = store.replica(partition);
        var slots = SlotRanges.of(parent.applyState());
        if (models.size() < 4) {
            step = Step.SPLIT;
            var child = partition.sibling(models.size());
            var before = models.get(partition).rows;
            int middle = (slots.firstBucket() + slots.lastBucket()) / 2;
            Entries.split(parent, models.size(), SlotRange.ofBuckets(middle + 1, slots.lastBucket()));
            models.put(child, new Model());
            models.get(child).reach(store.replica(child), before);
            models.get(partition).reach(parent, before);
        }
    }

    private void install(PartitionId from, PartitionId to) {
        try (var view = store.replica(from).view()) {
            step = Step.SNAPSHOT;
            var staging = store.replica(to).stage();
            Writes.chunks(view, 1_000).forEach(staging::write);
            staging.install(view.applyState());
        }
        models.get(to).reach(store.replica(to), models.get(from).rows);
    }

    private void dropAndCreate(PartitionId partition) {
        store.drop(partition);
        models.get(partition).reach(store.replica(partition), new TreeMap<>());
    }

    /** After a flush the binlogs are purged, so the files must have every entry. */
    private void checkpointAndCutPower() {
        step = Step.FLUSH;
        store.flush();
        try (var left = Writes.open(Writes.afterPowerCut(directory.resolve("live"), directory))) {
            models.forEach((partition, model) -> {
                assertThat(left.replica(partition).applyState().getAppliedIndex())
                        .as("the durable index")
                        .isEqualTo(store.replica(partition).applyState().getAppliedIndex());
                try (var view = left.replica(partition).view()) {
                    assertThat(rowsOf(view)).as("the durable rows").isEqualTo(model.rows);
                }
            });
        }
    }

    private void view(PartitionId partition) {
        step = Step.VIEW;
        var expected = models.get(partition).rows;
        try (var view = store.replica(partition).view()) {
            changeAndWriteBack(partition);
            assertThat(rowsOf(view)).as("a view").isEqualTo(expected);
        }
    }

    private void readSlowly(PartitionId partition) {
        var gets = new ArrayList<GetOperation>();
        for (String key : keysOf(partition)) {
            gets.add(Commands.read(Commands.command("hgetall", "h{" + key + "}")));
            gets.addAll(Writes.gets(key));
        }
        var replica = store.replica(partition);
        var expected = replica.get(gets, DataCommands.TABLE, 1);
        assertThat(replica.get(
                        gets, DataCommands.TABLE, ReadTime.at(1), LockedKeys.NONE, () -> changeAndWriteBack(partition)))
                .as("a slow read")
                .isEqualTo(expected);
    }

    /** Other readers load ranges after a slow read has begun, and after or during a write-back. */
    private void readStreamSlowly(PartitionId partition) {
        String stream = streamOf(partition);
        var gets = List.of(
                Commands.read(Commands.command("xrange", stream, "-", "+")),
                Commands.read(Commands.command("xrevrange", stream, "+", "-")));
        var replica = store.replica(partition);
        var expected = replica.get(gets, DataCommands.TABLE, 1);
        Runnable meanwhile = () -> {
            if (random.nextBoolean()) {
                changeStreamAndWriteBack(partition);
                checkStream(partition);
            } else {
                loadRangeSlowly(partition);
            }
        };
        assertThat(replica.get(gets, DataCommands.TABLE, ReadTime.at(1), LockedKeys.NONE, meanwhile))
                .as("a slow read of a stream")
                .isEqualTo(expected);
    }

    /** Visits the last row of the stream without a snapshot, as an I/O thread does. A write-back overtakes that visit. */
    private void loadRangeSlowly(PartitionId partition) {
        cleanRows.invalidateAll();
        String prefix = streamPrefix(partition);
        store.replica(partition).rows().visit(HEX.parseHex(prefix), HEX.parseHex(prefix + "ffff"), true, (key, row) -> {
            changeStreamAndWriteBack(partition);
            step = Step.RANGE_LOADED;
            return false;
        });
        step = Step.WRITE;
    }

    private void changeStreamAndWriteBack(PartitionId partition) {
        IntStream.range(0, 4).forEach(i -> writeStream(partition));
        cleanRows.invalidateAll();
        step = Step.STREAM_WRITE_BACK;
        store.replica(partition).view().close();
        step = Step.WRITE;
    }

    /** Loads the rows that are not in the heap. Entries and write-backs overtake the reads: see {@link FaultyRows#fetch}. */
    private void loadSlowly(PartitionId partition) {
        for (String key : keysOf(partition)) {
            for (String loaded : List.of(key, "h{" + key + "}")) {
                cleanRows.invalidateAll();
                store.replica(partition).prefetch(RowLayout.value(Writes.utf8(loaded)));
                step = Step.WRITE;
                checkReads(partition);
            }
        }
    }

    private void changeAndWriteBack(PartitionId partition) {
        step = Step.WRITE;
        write(partition);
        write(partition);
        store.replica(partition).view().close();
        write(partition);
    }

    private void writeBackInBackground() {
        if (!background.isEmpty()) {
            interleavesWriteBack = true;
            background.remove().run();
            interleavesWriteBack = false;
        }
    }

    private boolean hasLargeString(PartitionId partition) {
        return models.get(partition).rows.entrySet().stream()
                .anyMatch(row -> RowLayout.typeOf(HEX.parseHex(row.getKey())) == RowLayout.VALUE
                        && row.getValue().length() / 2 > RowCache.MAX_CLEAN_ROW_BYTES);
    }

    private void checkReads(PartitionId partition) {
        var model = models.get(partition);
        var replica = store.replica(partition);
        var slots = SlotRanges.of(replica.applyState());
        for (String key : model.keysEverUsed) {
            int bucket = RowLayout.bucketOf(HEX.parseHex(key));
            if (bucket >= slots.firstBucket() && bucket <= slots.lastBucket()) {
                assertThat(hex(replica.rows().get(HEX.parseHex(key))))
                        .as("a row")
                        .isEqualTo(model.rows.get(key));
            }
        }
        var bounds = new ArrayList<>(model.rows.keySet());
        bounds.removeIf(key -> RowLayout.typeOf(HEX.parseHex(key)) == RowLayout.EXPIRY);
        bounds.add(0, hex(first(slots)));
        bounds.add(hex(end(slots)));
        int from = random.nextInt(bounds.size() - 1);
        checkVisit(partition, bounds.get(from), bounds.get(random.nextInt(from + 1, bounds.size())));
        checkStream(partition);
    }

    /** Visits parts of the stream. Their bounds are at and just after its rows, and the rows that it has recently had. */
    private void checkStream(PartitionId partition) {
        String prefix = streamPrefix(partition);
        var bounds = new TreeSet<>(Set.of(prefix, prefix + "ffff"));
        models.get(partition).streamKeysEverUsed.subSet(prefix, true, prefix + "ffff", false).descendingSet().stream()
                .limit(2 * STREAM_ENTRIES)
                .forEach(key -> bounds.addAll(List.of(key, key + "00")));
        var sorted = List.copyOf(bounds);
        for (int i = 0; i < 3; i++) {
            int from = random.nextInt(sorted.size() - 1);
            checkVisit(partition, sorted.get(from), sorted.get(random.nextInt(from + 1, sorted.size())));
        }
    }

    private String streamPrefix(PartitionId partition) {
        var stream = Writes.utf8(streamOf(partition));
        return hex(RowLayout.row(KeyHash.bucketOf(stream.toByteArray()), RowLayout.FIELD, FieldKey.prefixOf(stream)));
    }

    private void checkVisit(PartitionId partition, String from, String to) {
        boolean reverse = random.nextBoolean();
        int limit = 1 + random.nextInt(10);
        var range = models.get(partition).rows.subMap(from, true, to, false);
        var seen = new ArrayList<Map.Entry<String, String>>();
        boolean isStopped = store.replica(partition)
                .rows()
                .visit(
                        HEX.parseHex(from),
                        HEX.parseHex(to),
                        reverse,
                        (key, row) -> seen.add(Map.entry(hex(key), hex(row))) && seen.size() < limit);
        assertThat(seen)
                .as("a range")
                .isEqualTo((reverse ? range.descendingMap() : range)
                        .entrySet().stream().limit(limit).toList());
        assertThat(isStopped).isEqualTo(range.size() >= limit);
    }

    /** RocksDB may flush at any time, and a crash then leaves what it has now. */
    private void checkRocksDb(PartitionId partition) {
        store.replica(partition);
        var snapshot = engine.guard().call("check", () -> new RowSnapshot(engine, partition));
        try (var view = store.viewOf(snapshot)) {
            assertThat(rowsOf(view))
                    .as("the rows beside RocksDB's apply state")
                    .isEqualTo(models.get(partition)
                            .afterEntry
                            .get(view.applyState().getAppliedIndex()));
        }
    }

    private static Map<String, String> rowsOf(ReplicaStore.View view) {
        var rows = new TreeMap<String, String>();
        Rows.rowsIn(view.next(null, Integer.MAX_VALUE))
                .forEach(row -> rows.put(
                        hex(row.getKey().toByteArray()), hex(row.getRow().toByteArray())));
        return rows;
    }

    private static byte[] first(SlotRange slots) {
        return RowLayout.start(slots.firstBucket(), RowLayout.SESSION);
    }

    private static byte[] end(SlotRange slots) {
        return RowLayout.end(slots.lastBucket(), RowLayout.EXPIRY);
    }

    private static String hex(byte[] bytesOrNull) {
        return bytesOrNull == null ? null : HEX.formatHex(bytesOrNull);
    }

    @Override
    public void close() {
        step = Step.WRITE;
        store.close();
    }

    /** Breaks the rule of the planted bug, and lets entries and reads overlap with write-backs. */
    private final class FaultyRows extends CachedRows {
        private final PartitionId partition;
        private long epoch;

        FaultyRows(RowCache cache, long id, PartitionId partition, ApplyStateRecord applyState) {
            super(cache, id, partition, applyState);
            this.partition = partition;
        }

        @Override
        void writeBack() throws RocksDBException {
            var skippedWith = switch (step) {
                case RANGE_DELETION -> Bug.DIRTY_ROWS_SURVIVE_RANGE_DELETION;
                case SPLIT -> Bug.DIRTY_ROWS_STAY_WITH_PARENT;
                case SNAPSHOT -> Bug.DIRTY_ROWS_SURVIVE_SNAPSHOT;
                case FLUSH -> Bug.FLUSH_LEAVES_DIRTY_ROWS;
                case VIEW -> Bug.VIEW_LACKS_DIRTY_ROWS;
                case WRITE, LOADED, RANGE_LOADED, STREAM_WRITE_BACK -> null;
            };
            if (planted != skippedWith) {
                super.writeBack();
            }
        }

        /** The model must find a planted bug without the help of this check. */
        @Override
        void checkWrittenBack() {
            if (planted == Bug.NONE) {
                super.checkWrittenBack();
            }
        }

        @Override
        long epochFrom(long generation) {
            boolean isKept = planted == Bug.CLEAN_ROWS_SURVIVE_RANGE_DELETION && step == Step.RANGE_DELETION
                    || planted == Bug.CLEAN_ROWS_SURVIVE_SNAPSHOT && step == Step.SNAPSHOT;
            epoch = isKept ? epoch : super.epochFrom(generation);
            return epoch;
        }

        @Override
        boolean isCurrent(long generation) {
            return planted == Bug.READER_IGNORES_GENERATION
                    || planted == Bug.LOADED_ROW_IS_STALE && step == Step.LOADED
                    || planted == Bug.LOADED_RANGE_IS_TORN && step == Step.RANGE_LOADED
                    || super.isCurrent(generation);
        }

        @Override
        boolean isValidIn(long generation, CleanRanges ranges) {
            return planted == Bug.RANGE_OUTLIVES_ITS_GENERATION && ranges.generation() == generation - 1
                    || planted == Bug.SLOW_READER_USES_NEWER_RANGE && ranges.generation() > generation
                    || super.isValidIn(generation, ranges);
        }

        @Override
        byte[] fetch(int dataId, byte[] key) {
            byte[] row = super.fetch(dataId, key);
            if (random.nextInt(4) == 0) {
                changeAndWriteBack(partition);
            }
            step = Step.LOADED;
            return row;
        }

        @Override
        void store(DirtyRows rows) throws RocksDBException {
            assertThat(isWritingMeanwhile)
                    .as("a write-back within a write-back, which no real thread does")
                    .isFalse();
            // An entry that found no memory would wait for this write-back, on the same thread. So would one that is
            // written through, such as the EXPIRE of a large string, which repeats the string.
            if (interleavesWriteBack
                    && store.statistics().rowCache().dirtyBytes() < CACHE_BYTES / 4 - MAX_SMALL_ENTRY_BYTES
                    && !hasLargeString(partition)) {
                isWritingMeanwhile = true;
                CacheWorld.this.write(partition, "meanwhile");
                isWritingMeanwhile = false;
                checkReads(partition);
            }
            if (step == Step.STREAM_WRITE_BACK) {
                checkStream(partition);
            }
            super.store(planted == Bug.APPLY_STATE_AHEAD_OF_ROWS ? rows.with(applyState()) : rows);
            if (interleavesWriteBack) {
                checkReads(partition);
            }
        }
    }
}

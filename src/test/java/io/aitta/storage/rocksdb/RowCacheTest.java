package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.read;
import static io.aitta.storage.rocksdb.Writes.set;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.primitives.Longs;
import io.aitta.Await;
import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.EvaluatorBuilder;
import io.aitta.kv.EventOptions;
import io.aitta.kv.Operations;
import io.aitta.kv.Trials;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.DataCommands;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDBException;
import org.rocksdb.TickerType;

/** The row cache changes what reads and writes cost, and nothing else. */
class RowCacheTest {
    private static final PartitionId P = new PartitionId("t", 1, 0);
    private static final int CACHE_BYTES = 256 << 10;
    private static final Executor NEVER = task -> {};

    private static final CacheAdmission EVERY_RANGE = new CacheAdmission(CACHE_BYTES) {
        @Override
        boolean admitsRange(RowCache.Key collection) {
            return true;
        }
    };

    private static final CacheAdmission EVERY_ROW = new CacheAdmission(CACHE_BYTES) {
        @Override
        boolean admitsRow(RowCache.Key row) {
            return true;
        }
    };

    @TempDir
    Path directory;

    private Engine engine;
    private RocksStore store;
    private boolean isDiskFull;

    private ReplicaStore open(Executor background) {
        return open(background, new CacheAdmission(CACHE_BYTES));
    }

    private ReplicaStore open(Executor background, CacheAdmission admission) {
        engine = Engine.open(directory, 1 << 20, 4 << 20, new Corruption());
        var cache = new RowCache(engine, CACHE_BYTES, background, admission) {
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
        store = RocksStore.open(cache, Duration.ofSeconds(5)::toNanos);
        return store.replica(P);
    }

    @AfterEach
    void close() {
        if (store != null) {
            store.close();
        }
    }

    @Test
    @Simulator(minSeeds = 3)
    void readersAndRocksDbAgreeWithAModel() {
        Seeds.each(1, seed -> run(seed, CacheWorld.Bug.NONE));
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Tag("slow")
    void findsEveryPlantedBug(CacheWorld.Bug planted) {
        Seeds.find(planted, 1, 30, seed -> run(seed, planted));
    }

    private void run(long seed, CacheWorld.Bug planted) {
        try (var world = new CacheWorld(seed, planted, directory.resolve("seed-" + seed))) {
            world.run(600);
        }
    }

    @Test
    void aHotRowIsWrittenOnceAndThenReadFromMemory() {
        var replica = open(NEVER, EVERY_ROW);
        long before = rowsWritten();
        IntStream.range(0, 100).forEach(i -> apply(replica, Commands.write("incr", "k")));
        store.flush();
        assertThat(read(replica, "k")).isEqualTo("100");
        assertThat(rowsWritten() - before).as("the row and the apply state").isEqualTo(2);
        assertThat(statistics().misses()).isOne();
        assertThat(statistics().hits()).isGreaterThanOrEqualTo(100);
    }

    @Test
    void aPinWritesNothingUntilItIsReadAndKeepsItsStateThroughAWriteBackThatFailsAtFirst() {
        var replica = open(NEVER);
        long before = rowsWritten();
        var pins = new ArrayList<ReplicaStore.PinnedState>();
        apply(replica, set("same", "old"), set("k", "0"));
        replica.pin().close();
        for (String value : new String[] {"1", null, "3", "4"}) {
            pins.add(replica.pin());
            apply(replica, value == null ? Commands.write("del", "k") : set("k", value));
        }
        assertThat(rowsWritten()).isEqualTo(before);

        isDiskFull = true;
        assertThatThrownBy(() -> readAt(pins.getFirst(), "k")).isInstanceOf(StoreException.class);
        isDiskFull = false;
        assertThat(pins).map(pin -> readAt(pin, "k")).containsExactly("0", "1", "", "3");
        assertThat(pins).map(pin -> readAt(pin, "same")).containsOnly("old");
        assertThat(rowsWritten() - before)
                .as("five states of k with their apply states, and one row")
                .isEqualTo(11);
        assertThat(statistics().dirtyBytes()).isZero();
        assertThat(read(replica, "k")).isEqualTo("4");
        pins.forEach(ReplicaStore.PinnedState::close);
    }

    private static String readAt(ReplicaStore.PinnedState pin, String key) {
        return pin.get(Writes.gets(key), DataCommands.TABLE, 1)
                .getFirst()
                .getValue()
                .getValue()
                .toStringUtf8();
    }

    @Test
    void onlyRowsThatAreReadAgainAndAgainAreCached() {
        var replica = open(NEVER);
        IntStream.range(0, 2_000).forEach(i -> read(replica, "twice" + i / 2));
        assertThat(statistics().cleanBytes()).isZero();

        IntStream.range(0, 100).forEach(i -> read(replica, "hot"));
        assertThat(statistics().hits()).isEqualTo(97);
    }

    @Test
    void aLightLoadLeavesFewDirtyRowsHoweverLargeTheCacheIs() {
        engine = Engine.open(directory, 1 << 20, 4 << 20, new Corruption());
        store = RocksStore.open(new RowCache(engine, 1 << 30, Runnable::run), Duration.ofSeconds(5)::toNanos);
        for (int i = 0; i < 4 * RowCache.ENTRIES_PER_WRITE_BACK; i++) {
            apply(store.replica(P.sibling(i % 4)), set("k" + i, new byte[100]));
            assertThat(statistics().dirtyBytes()).isLessThan(256 << 10);
        }
    }

    @Test
    void theBlockCacheDropsTheBlocksOfCompactedFiles() throws RocksDBException {
        engine = Engine.open(directory, 64 << 20, 4 << 20, new Corruption());
        store = RocksStore.open(new RowCache(engine, 0, NEVER), Duration.ofSeconds(5)::toNanos);
        var replica = store.replica(P);
        for (int round = 0; round < 10; round++) {
            IntStream.range(0, 100).forEach(i -> apply(replica, set("k" + i, new byte[10_000])));
            engine.db().compactRange();
            IntStream.range(0, 100).forEach(i -> read(replica, "k" + i));
        }
        assertThat(engine.db().getLongProperty("rocksdb.block-cache-usage")).isBetween(1_000_000L, 4_000_000L);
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

    /** In the commands, # stands for a growing number. Without clean ranges, each round opens one iterator or more. */
    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            newest items   | rpush | #   | lpush q #; lrange q 0 9
            leaderboard    | zadd  | # # | zadd q # #; zrevrange q 0 9
            priority queue | zadd  | # # | zadd q # #; zpopmin q
            """)
    void theHotEndOfALargeCollectionNeedsFewIterators(String name, String add, String element, String round) {
        var replica = open(Runnable::run);
        fill(replica, add, element, 1_000);
        store.flush();
        // One evaluator for all rounds, because a new one reads the sessions with an iterator.
        var evaluator = new EvaluatorBuilder(replica.rows(), replica.applyState()).build();
        long before = 0;
        for (int i = 0; i < 300; i++) {
            // The first reads earn the first load.
            before = i == 100 ? iteratorsCreated() : before;
            var commands = Stream.of(round.replace("#", "" + (10_000 + i)).split("; "))
                    .map(command -> Commands.write((Object[]) command.split(" ")))
                    .toList();
            var result = evaluator.evaluate(commands, 1, Long.MAX_VALUE);
            replica.apply(replica.applyState().getAppliedIndex() + 1, 1, result.entry());
            evaluator.applied();
            assertThat(Writes.parse(result.outcomes().get(1)).getRedis().getElementsList())
                    .isNotEmpty();
        }
        assertThat(iteratorsCreated() - before).isLessThan(100);
    }

    @Test
    void readsAtRandomPlacesRarelyLoadARange() {
        var replica = open(NEVER);
        fill(replica, "rpush", "#", 5_000);
        store.flush();
        long before = iteratorsCreated();
        new Random(1)
                .ints(500, 0, 5_000)
                .forEach(index -> assertThat(lrange(replica, index, index)).containsExactly("" + index));
        assertThat(iteratorsCreated() - before).isLessThan(550);
    }

    @Test
    void aLoadDoesNotFollowTheTombstonesBeforeTheHeadOfAQueue() throws RocksDBException {
        var replica = open(NEVER, EVERY_RANGE);
        fill(replica, "rpush", "#", 3_000);
        IntStream.range(0, 20).forEach(i -> execute(replica, "lpop q 100"));
        // A write-back leaves the tombstones in the memtable, where no cache miss ends the load.
        replica.view().close();
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
        try {
            engine.db().getPerfContext().reset();
            assertThat(lrange(replica, 0, 1)).containsExactly("2000", "2001");
            assertThat(engine.db().getPerfContext().getInternalDeleteSkippedCount())
                    .isBetween(1L, 300L);
        } finally {
            engine.db().setPerfLevel(PerfLevel.DISABLE);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "hset, # v, hdel, hscan q 0",
        "hset, # v, hdel, hrandfield q",
        "sadd, #, srem, smembers q",
        "zadd, 0 #, zrem, zscan q 0 count 100"
    })
    void repeatedReadsStepOverTheTombstonesOfAMassDeletionTwice(
            String add, String element, String remove, String read) {
        var replica = open(NEVER);
        fill(replica, add, element, 3_000);
        fill(replica, remove, "#", 2_800);
        replica.view().close();
        var get = List.of(Commands.read(Commands.command((Object[]) read.split(" "))));
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
        try {
            engine.db().getPerfContext().reset();
            IntStream.range(0, 20).forEach(i -> replica.get(get, DataCommands.TABLE, 1));
            assertThat(engine.db().getPerfContext().getInternalDeleteSkippedCount())
                    .isBetween(1_000L, 3 * 2_800L);
        } finally {
            engine.db().setPerfLevel(PerfLevel.DISABLE);
        }
    }

    @Test
    void aLoadReadsNothingAheadFromASlowDiskAndRowsOnTheDiskNeverLookAbsent() {
        String padding = "x".repeat(1_000);
        fill(open(NEVER), "rpush", "#" + padding, 200);
        store.close();
        var replica = open(NEVER, EVERY_RANGE);
        var disk = Planted.slowDisk(store);
        int misses = 0;
        for (int i = 0; i < 200; i++) {
            int index = i;
            List<String> items;
            try {
                items = disk.withoutWaiting(() -> lrange(replica, index, index));
            } catch (RowReader.NotCached expected) {
                misses++;
                items = lrange(replica, index, index);
            }
            assertThat(items).containsExactly(index + padding);
        }
        assertThat(misses).as("one for each block of about eight rows").isBetween(15, 40);

        long before = iteratorsCreated();
        assertThat(disk.withoutWaiting(() -> lrange(replica, 199, 199))).containsExactly(199 + padding);
        assertThat(iteratorsCreated()).isEqualTo(before);
    }

    @Test
    void cleanRangesCountAsCleanRows() {
        var replica = open(NEVER, EVERY_RANGE);
        fill(replica, "rpush", "#" + "x".repeat(1_000), 500);
        assertThat(lrange(replica, 0, -1)).hasSize(500);
        assertThat(statistics().cleanBytes()).as("one range").isBetween(60_000L, 70_000L);
        for (int i = 0; i < 10; i++) {
            assertThat(lrange(replica, 0, -1)).hasSize(500);
            assertThat(statistics().cleanBytes()).isLessThanOrEqualTo(CACHE_BYTES / 4 * 3);
        }
    }

    /** Adds elements to the collection q, in an entry that is written through. In an element, # stands for its number. */
    private static void fill(ReplicaStore replica, String add, String element, int count) {
        execute(
                replica,
                IntStream.range(0, count)
                        .mapToObj(i -> element.replace("#", "" + i))
                        .collect(Collectors.joining(" ", add + " q ", "")));
    }

    private static void execute(ReplicaStore replica, String command) {
        assertThat(apply(replica, Commands.write((Object[]) command.split(" "))).get(0))
                .matches(outcome -> outcome.hasRedis() && outcome.getRedis().getKind() != RedisReply.Kind.ERROR);
    }

    private static List<String> lrange(ReplicaStore replica, int first, int last) {
        var get = Commands.read(Commands.command("lrange", "q", first, last));
        return Commands.texts(
                replica.get(List.of(get), DataCommands.TABLE, 1).get(0).getRedis());
    }

    @Test
    void rowsAreWrittenBackInTheBackgroundWhenHalfOfTheirMemoryIsUsed() {
        var replica = open(RowCache.ownThread());
        long before = rowsWritten();
        IntStream.range(0, 40).forEach(i -> apply(replica, set("k" + i, new byte[1_000])));
        Await.until("a write-back", () -> rowsWritten() > before && statistics().dirtyBytes() < CACHE_BYTES / 8);
    }

    @Test
    void memoryIsBoundedForManyReplicasAndLargeEntriesWhileWriteBackIsStuck() {
        open(NEVER, EVERY_ROW);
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
        assertThat(List.of(store.replicaBytes().get(P), Longs.max(store.bucketBytes(P)), replica.snapshotBytes()))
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
                var seen = replica.get(gets, DataCommands.TABLE, 1).stream()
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

    /** Each entry adds its index to a capped stream. One of the readers has no snapshot, as an I/O thread has none. */
    @Test
    void concurrentRangeReadsSeeOneEntryThatIsNotOlderThanTheApplyState() throws Exception {
        var replica = open(RowCache.ownThread(), EVERY_RANGE);
        int length = 30;
        var gets = List.of(
                Commands.read(Commands.command("xrevrange", "q", "+", "-", "count", 1)),
                Commands.read(Commands.command("xrange", "q", "-", "+")));
        Runnable check = () -> {
            long applied = replica.applyState().getAppliedIndex();
            var outcomes = replica.get(gets, DataCommands.TABLE, 1);
            long last = idsIn(outcomes.get(0).getRedis()).stream().findFirst().orElse(0L);
            assertThat(last).isGreaterThanOrEqualTo(applied);
            assertThat(idsIn(outcomes.get(1).getRedis()))
                    .isEqualTo(LongStream.rangeClosed(Math.max(1, last - length + 1), last)
                            .boxed()
                            .toList());
        };
        Runnable trial =
                () -> new Trials(DataCommands.TABLE, replica.applyState(), EventOptions.NONE, 1, System::nanoTime)
                        .ofReads(gets)
                        .forEach(each -> each.run(replica.rows(), 1));
        var isDone = new AtomicBoolean();
        var threads = Executors.newCachedThreadPool();
        var readers = Stream.of(check, check, trial)
                .map(read -> threads.submit(() -> {
                    do {
                        read.run();
                    } while (!isDone.get());
                }))
                .toList();
        try {
            for (int index = 1; index <= Integer.getInteger("aitta.cache.entries", 1_000); index++) {
                // Large enough for a write-back after about 20 entries, so that RocksDB has a part of the stream.
                execute(replica, "xadd q maxlen " + length + " " + index + " f " + "v".repeat(1_000));
            }
        } finally {
            isDone.set(true);
            threads.shutdown();
        }
        for (var reader : readers) {
            reader.get();
        }
    }

    private static List<Long> idsIn(RedisReply entries) {
        return entries.getElementsList().stream()
                .map(entry -> Long.valueOf(Commands.texts(entry).get(0).replace("-0", "")))
                .toList();
    }

    private long iteratorsCreated() {
        try (var counters = engine.options().statistics()) {
            return counters.getTickerCount(TickerType.NO_ITERATOR_CREATED);
        }
    }

    private long rowsWritten() {
        return engine.db().getLatestSequenceNumber();
    }

    private StoreStatistics.OfRowCache statistics() {
        return store.statistics().rowCache();
    }
}

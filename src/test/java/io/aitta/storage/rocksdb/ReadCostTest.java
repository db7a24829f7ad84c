package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.kv.EvaluatorBuilder;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.SetFieldsRequest;
import io.aitta.redis.DataCommands;
import io.aitta.redis.commands.Replies;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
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

/**
 * Checks the cost of reads by RocksDB's own counters. An operation on a hash costs the same, however many hashes beside
 * it were removed and not yet compacted.
 */
@Tag("slow")
class ReadCostTest {
    @TempDir
    Path directory;

    private Engine engine;
    private ReplicaStore replica;

    @BeforeEach
    void removeHashesBesideOne() throws RocksDBException {
        engine = Engine.open(directory, 8 << 20, 4 << 20, new Corruption());
        replica = RocksStore.open(engine, Duration.ofSeconds(5)::toNanos).replica(new PartitionId("t", 1, 0));
        Writes.apply(replica, hash("a", "old", 1));
        for (int i = 0; i < 20; i++) {
            Writes.apply(replica, hash("b" + i, "f", 50));
            Writes.apply(replica, Writes.delete("b" + i));
        }
        engine.db().setPerfLevel(PerfLevel.ENABLE_COUNT);
        engine.db().getPerfContext().reset();
    }

    @AfterEach
    void end() throws RocksDBException {
        engine.db().setPerfLevel(PerfLevel.DISABLE);
        engine.close(() -> {});
    }

    @Test
    void newFieldsAreSetWithoutLookingAtThem() throws RocksDBException {
        var outcome = Writes.apply(replica, hash("a", "past", 50)).get(0);
        assertThat(outcome.hasSetFields()).isTrue();
        assertThat(replica.get(Writes.gets("a"), DataCommands.TABLE, 1)
                        .get(0)
                        .getValue()
                        .getFields())
                .isEqualTo(1 + 50);
        assertThat(removedRowsLookedAt()).isZero();
    }

    @Test
    void fieldsAreReadWithoutLookingAtThem() throws RocksDBException {
        for (String key : List.of("a", "b")) {
            var missing = Commands.read(Commands.command("hget", key, "x"));
            var all = Commands.read(Commands.command("hkeys", key));
            var outcomes = replica.get(List.of(missing, all), DataCommands.TABLE, 1);
            assertThat(outcomes.get(0).getRedis()).isEqualTo(Replies.NIL);
            assertThat(outcomes.get(1).getRedis().getElementsCount()).isEqualTo(key.equals("a") ? 1 : 0);
        }
        assertThat(removedRowsLookedAt()).isZero();
    }

    @Test
    void valuesThatAreNotRequestedAreNotInMemoryTogether() throws RocksDBException {
        Writes.apply(replica, Writes.set("v", new byte[100_000]));
        var get = Commands.read(Commands.command("strlen", "v"));
        var outcomes = replica.get(Collections.nCopies(10, get), DataCommands.TABLE, 1);
        assertThat(outcomes).hasSize(10).allMatch(outcome -> outcome.getRedis().getInteger() == 100_000);
        // This counts the values that one call reads at once, which would be in memory together.
        assertThat(engine.db().getPerfContext().getMultigetReadBytes()).isZero();
    }

    @Test
    void aScanDoesNotLookAtRemovedFields() throws RocksDBException {
        try (var view = replica.view()) {
            assertThat(view.scan(Selection.of(KeySpan.ALL), null, key -> true, 10, 1000, true, 1)
                            .rows())
                    .hasSize(1);
        }
        assertThat(removedRowsLookedAt()).as("the headers of the hashes").isEqualTo(20);
    }

    @Test
    void aScanOfAHashTagSeeksIntoOneBucket() {
        try (var view = replica.view()) {
            engine.db().getPerfContext().reset();
            view.scan(Selection.of(KeySpan.ofPrefix(utf8("x{a}"))), null, key -> true, 10, 1000, true, 1);
        }
        assertThat(engine.db().getPerfContext().getSeekOnMemtableCount()).isOne();
    }

    @ParameterizedTest
    @EnumSource(names = {"ASCENDING", "DESCENDING"})
    void aScanDoesNotLookAtRemovedKeysBesideItsSpan(Selection.Mode mode) throws RocksDBException {
        for (String key : List.of("{t}a", "{t}b1", "{t}b2", "{t}c")) {
            Writes.apply(replica, Writes.set(key, "v"));
        }
        replica.view().close();
        Writes.apply(replica, Writes.delete("{t}a"), Writes.delete("{t}c"));
        var span = KeySpan.ofPrefix(utf8("{t}b"));
        try (var view = replica.view()) {
            engine.db().getPerfContext().reset();
            assertThat(view.scan(new Selection(span, span.slots(), mode), null, key -> true, 10, 1000, true, 1)
                            .rows())
                    .hasSize(2);
        }
        assertThat(removedRowsLookedAt()).isZero();
        assertThat(engine.db().getPerfContext().getSeekOnMemtableCount()).isOne();
    }

    @ParameterizedTest
    @CsvSource({"ASCENDING, 1", "ASCENDING, 100", "DESCENDING, 100", "ASCENDING, 4000", "DESCENDING, 4000"})
    void aPageInKeyOrderSeeksOnceInEachBucket(Selection.Mode mode, int rows) {
        var keys = IntStream.range(10_000, 20_000).mapToObj(i -> "k" + i).toList();
        Writes.apply(replica, keys.stream().map(key -> Writes.set(key, key)).toArray(byte[][]::new));
        var selection = new Selection(KeySpan.ofPrefix(utf8("k")), SlotRange.ALL, mode);
        try (var view = replica.view()) {
            engine.db().getPerfContext().reset();
            assertThat(view.scan(selection, null, key -> true, rows, 1 << 20, false, 1)
                            .rows())
                    .map(row -> new String(row.value().bytes(), StandardCharsets.UTF_8))
                    .isEqualTo((selection.reverse() ? keys.reversed() : keys).subList(0, rows));
        }
        assertThat(engine.db().getPerfContext().getSeekOnMemtableCount()).isEqualTo(256);
    }

    @Test
    void anExactCountReadsManyKeysInSeveralPages() {
        int keys = RocksView.MAX_SKIPPED_ROWS + 7;
        Writes.apply(
                replica,
                IntStream.range(0, keys).mapToObj(i -> Writes.set("k" + i, "v")).toArray(byte[][]::new));
        var counting = new Selection(KeySpan.ofPrefix(utf8("k")), SlotRange.ALL, Selection.Mode.COUNTING);
        try (var view = replica.view()) {
            var first = view.scan(counting, null, key -> true, 1, 1, false, 1);
            var second = view.scan(counting, first.next(), key -> true, 1, 1, false, 1);
            assertThat(first.countedKeys()).isEqualTo(RocksView.MAX_SKIPPED_ROWS);
            assertThat(second.countedKeys()).isEqualTo(7);
            assertThat(second.next()).isNull();
        }
    }

    /** The store times one read in 16 with the same counters. If that reset or disabled them, the other tests would be void. */
    @Test
    void everySeekIsCountedAlthoughSomeAreTimed() {
        byte[] from = RowLayout.start(0, RowLayout.EXPIRY);
        byte[] to = RowLayout.end(0, RowLayout.EXPIRY);
        for (int i = 0; i < 500; i++) {
            replica.rows().visit(from, to, (key, row) -> true);
        }
        assertThat(engine.db().getPerfContext().getSeekOnMemtableCount()).isEqualTo(500);
    }

    @Test
    void aSweepSeeksOnlyIntoBucketsWithExpiredKeys() {
        Writes.apply(
                replica,
                IntStream.range(0, 1_000)
                        .mapToObj(i -> Operations.set(utf8("k" + i), utf8("v"), 10 + i, null))
                        .toArray(byte[][]::new));
        assertThat(replica.nextExpiryMillis()).hasValue(11);
        sweep(13, 100);
        assertThat(replica.nextExpiryMillis()).hasValue(14);
        assertThat(engine.db().getPerfContext().getSeekOnMemtableCount()).isBetween(1L, 7L);
    }

    @Test
    void aSmallSweepSeeksIntoFewBucketsAlthoughAllHaveExpiredKeys() {
        Writes.apply(
                replica,
                IntStream.range(0, 2_000)
                        .mapToObj(i -> Operations.set(utf8("k" + i), utf8("v"), 10 + i, null))
                        .toArray(byte[][]::new));
        assertThat(replica.nextExpiryMillis()).hasValue(11);
        sweep(5_000, 10);
        assertThat(replica.nextExpiryMillis()).hasValue(21);
        assertThat(engine.db().getPerfContext().getSeekOnMemtableCount()).isBetween(1L, 21L);
    }

    /** Resets the counters after the primary has begun its term, in which it looks for leases once. */
    private void sweep(long nowMillis, int maxKeys) {
        var evaluator = new EvaluatorBuilder(replica.rows(), replica.applyState()).build();
        engine.db().getPerfContext().reset();
        var result = evaluator.evaluate(List.of(Operations.removeExpired(maxKeys)), nowMillis, Long.MAX_VALUE);
        replica.apply(replica.applyState().getAppliedIndex() + 1, 1, result.entry());
    }

    /** This is like a queue: the first keys are removed, and a search for the next one begins before them. */
    @Test
    void aScanSkipsManyTombstonesOnlyBriefly() throws Exception {
        var keys = IntStream.range(100_000, 160_000).mapToObj(i -> "q" + i).toList();
        Writes.apply(replica, keys.stream().map(key -> Writes.set(key, "v")).toArray(byte[][]::new));
        engine.flush();
        Writes.apply(replica, keys.stream().map(Writes::delete).toArray(byte[][]::new));
        engine.flush();
        Await.until("few removed rows", () -> {
            engine.db().getPerfContext().reset();
            try (var view = replica.view()) {
                assertThat(view.scan(Selection.of(KeySpan.ALL).inKeyOrder(), null, key -> true, 10, 1000, true, 1)
                                .rows())
                        .hasSize(1);
            }
            return engine.db().getPerfContext().getInternalDeleteSkippedCount() < 1_000;
        });
    }

    private long removedRowsLookedAt() throws RocksDBException {
        return engine.db().getPerfContext().getInternalDeleteSkippedCount();
    }

    private static byte[] hash(String key, String names, int fields) {
        var set = SetFieldsRequest.newBuilder().setKey(utf8(key));
        for (int i = 0; i < fields; i++) {
            set.addFields(HashField.newBuilder().setName(utf8(names + i)).setValue(utf8("v")));
        }
        return Operations.encode(Operation.newBuilder().setSetFields(set), null);
    }
}

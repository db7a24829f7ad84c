package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.open;
import static io.aitta.storage.rocksdb.Writes.rows;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Simulator;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.kv.Operations;
import io.aitta.kv.TestOperations;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.Compare;
import io.aitta.proto.v1.DeleteRequest;
import io.aitta.proto.v1.HashField;
import io.aitta.proto.v1.SetRequest;
import io.aitta.proto.v1.TransactionOperation;
import io.aitta.proto.v1.TransactionRequest;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;
import net.jqwik.api.Tuple;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.lifecycle.AfterTry;
import net.jqwik.api.lifecycle.BeforeTry;

/**
 * Any of three replicas could be the primary. Each sequence of batches gives the same outcomes and rows on one that applies them all, one that
 * installed a snapshot midway, and one that lost unflushed data and replays. The results are also those of a simple
 * model.
 */
@Tag("slow")
@Tag("simulation")
class ApplyPropertyTest {
    private static final PartitionId STEADY = new PartitionId("t", 1, 0);
    private static final PartitionId FROM_SNAPSHOT = new PartitionId("t", 1, 1);
    private static final PartitionId REPLAYED = new PartitionId("t", 1, 2);

    /** There are only a few keys, so that many operations affect the same one. */
    private static final List<ByteString> KEYS = List.of(utf8("a"), utf8("b"), utf8("c"), utf8("d"));

    record Entry(long timestampMillis, List<Operation> operations) {
        List<byte[]> bytes() {
            return operations.stream().map(Operation::bytes).toList();
        }
    }

    record Operation(byte[] bytes, SessionStamp stamp) {}

    private final TreeMap<Integer, byte[]> log = new TreeMap<>();
    private Path directory;
    private RocksStore store;

    @BeforeTry
    void begin() throws java.io.IOException {
        log.clear();
        directory = Files.createTempDirectory("aitta-store");
        store = open(directory.resolve("live"));
    }

    @AfterTry
    void end() throws java.io.IOException {
        store.close();
        try (var files = Files.walk(directory)) {
            files.sorted(Comparator.reverseOrder())
                    .forEach(file -> file.toFile().delete());
        }
    }

    @Property(tries = 30, shrinking = ShrinkingMode.BOUNDED)
    @Simulator
    void everyReplicaReachesTheSameState(
            @ForAll("entries") List<Entry> entries,
            @ForAll @IntRange(max = 30) int snapshotAt,
            @ForAll @IntRange(max = 30) int flushAt,
            @ForAll @IntRange(max = 30) int cutAt) {
        var model = new Model();
        var steady = applyEverywhere(
                entries,
                snapshotAt,
                flushAt,
                cutAt,
                (entry, outcomes) -> assertThat(outcomes).isEqualTo(model.apply(entry)));
        assertThat(readAll(steady, model.now)).isEqualTo(model.readable());
    }

    @Property(tries = 50, shrinking = ShrinkingMode.BOUNDED)
    @Simulator
    void replicasAndTheChangeFeedReachTheSameStateForEveryKindOfOperation(
            @ForAll("entriesOfAllKinds") List<Entry> entries,
            @ForAll @IntRange(max = 30) int snapshotAt,
            @ForAll @IntRange(max = 30) int flushAt,
            @ForAll @IntRange(max = 30) int cutAt) {
        var steady = applyEverywhere(entries, snapshotAt, flushAt, cutAt, (entry, outcomes) -> {});
        long now = steady.applyState().getTimestampMillis();
        var followed = new TreeMap<ByteString, Followed>(ByteString.unsignedLexicographicalComparator());
        assertThat(log).hasSameSizeAs(entries);
        for (byte[] entry : log.values()) {
            EffectsCodec.forWatchers(EffectsCodec.decode(entry)).forEach(change -> follow(followed, change));
        }
        followed.values().removeIf(value -> value.expires != 0 && value.expires <= now);
        var stored = new TreeMap<ByteString, Followed>(ByteString.unsignedLexicographicalComparator());
        var fields = new HashMap<ByteString, Map<ByteString, ByteString>>();
        try (var view = steady.view()) {
            for (ReplicaStore.Row row : view.everything(null, 1000, 1 << 20).rows()) {
                var value = ByteString.copyFrom(row.value().bytes());
                if (row.field() != null) {
                    fields.computeIfAbsent(row.key(), key -> new HashMap<>()).put(row.field(), value);
                } else {
                    var hash = fields.getOrDefault(row.key(), Map.of());
                    assertThat(hash).hasSize((int) row.value().fields());
                    stored.put(
                            row.key(),
                            new Followed(
                                    value,
                                    hash,
                                    row.value().version(),
                                    row.value().expiresAtMillis()));
                }
            }
        }
        assertThat(stored.keySet()).containsAll(fields.keySet());
        stored.values().removeIf(value -> value.expires != 0 && value.expires <= now);
        assertThat(followed).isEqualTo(stored);
    }

    record Followed(ByteString value, Map<ByteString, ByteString> fields, long version, long expires) {}

    /** Applies a change as a watcher would. */
    private static void follow(TreeMap<ByteString, Followed> followed, Change change) {
        switch (change.getKind()) {
            case SET ->
                followed.put(
                        change.getKey(),
                        new Followed(change.getValue(), Map.of(), change.getVersion(), change.getExpiresAtMillis()));
            case FIELDS_CHANGED -> {
                var was = followed.get(change.getKey());
                var fields = new HashMap<ByteString, ByteString>(was == null ? Map.of() : was.fields);
                change.getFieldsList().forEach(field -> {
                    if (field.hasValue()) {
                        fields.put(field.getName(), field.getValue());
                    } else {
                        fields.remove(field.getName());
                    }
                });
                followed.put(
                        change.getKey(),
                        new Followed(ByteString.EMPTY, fields, change.getVersion(), change.getExpiresAtMillis()));
            }
            case DELETE, EXPIRED -> followed.remove(change.getKey());
            case EXPIRY_CHANGED ->
                followed.computeIfPresent(
                        change.getKey(),
                        (key, was) ->
                                new Followed(was.value, was.fields, change.getVersion(), change.getExpiresAtMillis()));
            case RANGE_DELETED -> followed.keySet().removeIf(new KeySpan(change.getKey(), change.getTo())::contains);
            default -> throw new AssertionError("a change of no known kind: " + change);
        }
    }

    private ReplicaStore applyEverywhere(
            List<Entry> entries, int snapshotAt, int flushAt, int cutAt, BiConsumer<Entry, List<Outcome>> seen) {
        var steady = store.replica(STEADY);
        var outcomes = new ArrayList<List<Outcome>>();
        for (int i = 0; i < entries.size(); i++) {
            if (i == snapshotAt) {
                Writes.transferSnapshot(steady, store.replica(FROM_SNAPSHOT), 50);
                Planted.flushWithoutDirtyRows(store);
            }
            outcomes.add(applyNext(steady, entries));
            seen.accept(entries.get(i), outcomes.get(i));
            if (i >= snapshotAt) {
                assertThat(applyNext(store.replica(FROM_SNAPSHOT), entries)).isEqualTo(outcomes.get(i));
            }
            assertThat(applyNext(store.replica(REPLAYED), entries)).isEqualTo(outcomes.get(i));
            if (i == flushAt) {
                store.flush();
            }
            if (i == cutAt) {
                cutPower();
                steady = store.replica(STEADY);
                replay(entries, i + 1, outcomes, snapshotAt);
            }
        }
        for (PartitionId other : List.of(FROM_SNAPSHOT, REPLAYED)) {
            if (other == REPLAYED || snapshotAt < entries.size()) {
                var replica = store.replica(other);
                assertThat(rows(replica)).isEqualTo(rows(steady));
                assertThat(replica.applyState().toBuilder()
                                .setDataId(steady.applyState().getDataId())
                                .build())
                        .isEqualTo(steady.applyState());
                assertThat(replica.nextExpiryMillis()).isEqualTo(steady.nextExpiryMillis());
            }
        }
        return steady;
    }

    private void cutPower() {
        var left = Writes.afterPowerCut(directory.resolve("live"), directory);
        store.close();
        store = open(left);
    }

    /** Simulates a restart: every replica applies again what its apply state does not cover. */
    private void replay(List<Entry> entries, int upTo, List<List<Outcome>> outcomes, int snapshotAt) {
        for (PartitionId partition : List.of(STEADY, FROM_SNAPSHOT, REPLAYED)) {
            if (partition == FROM_SNAPSHOT && snapshotAt >= upTo) {
                continue;
            }
            var replica = store.replica(partition);
            while (replica.applyState().getAppliedIndex() < upTo) {
                int index = (int) replica.applyState().getAppliedIndex();
                assertThat(applyNext(replica, entries)).isEqualTo(outcomes.get(index));
            }
        }
    }

    private List<Outcome> applyNext(ReplicaStore replica, List<Entry> entries) {
        int index = (int) replica.applyState().getAppliedIndex();
        var result = Entries.evaluate(
                replica,
                entries.get(index).timestampMillis(),
                entries.get(index).bytes());
        replica.apply(index + 1, 1, result.entry());
        log.putIfAbsent(index + 1, result.entry());
        return result.outcomes().stream().map(Writes::parse).toList();
    }

    private static Map<ByteString, ByteString> readAll(ReplicaStore replica, long now) {
        var values = new HashMap<ByteString, ByteString>();
        for (ByteString key : KEYS) {
            Writes.find(replica, key.toStringUtf8(), now)
                    .ifPresent(value -> values.put(key, ByteString.copyFrom(value.bytes())));
        }
        return values;
    }

    /** A model that applies the operations in the simplest way. */
    private static final class Model {
        record Cell(ByteString value, long version, long expires) {}

        final Map<ByteString, Cell> cells = new HashMap<>();
        final Map<SessionStamp, Outcome> responded = new HashMap<>();
        long now;
        long revision;

        List<Outcome> apply(Entry entry) {
            now = Math.max(now, entry.timestampMillis);
            cells.values().removeIf(cell -> cell.expires != 0 && cell.expires <= now);
            var outcomes = new ArrayList<Outcome>();
            for (Operation operation : entry.operations) {
                outcomes.add(
                        operation.stamp == null
                                ? apply(operation)
                                : responded.computeIfAbsent(operation.stamp, stamp -> apply(operation)));
            }
            return outcomes;
        }

        Map<ByteString, ByteString> readable() {
            var values = new HashMap<ByteString, ByteString>();
            cells.forEach((key, cell) -> values.put(key, cell.value));
            return values;
        }

        private Outcome apply(Operation operation) {
            try {
                var parsed = io.aitta.proto.record.v1.Operation.parseFrom(operation.bytes);
                var outcome = Outcome.newBuilder();
                if (parsed.hasSet()) {
                    var set = parsed.getSet();
                    set(set.getKey(), set.getValue(), set.getTimeToLiveMillis(), ++revision);
                    outcome.getSetBuilder().setApplied(true).setVersion(revision);
                } else if (parsed.hasDelete()) {
                    revision++;
                    outcome.getDeleteBuilder()
                            .setApplied(true)
                            .setExisted(cells.remove(parsed.getDelete().getKey()) != null);
                } else {
                    apply(parsed.getTransaction(), outcome);
                }
                return outcome.build();
            } catch (com.google.protobuf.InvalidProtocolBufferException e) {
                throw new AssertionError(e);
            }
        }

        private void apply(TransactionRequest transaction, Outcome.Builder outcome) {
            boolean holds = transaction.getComparesList().stream().allMatch(this::holds);
            var chosen = holds ? transaction.getThenOperationsList() : transaction.getElseOperationsList();
            outcome.getTransactionBuilder().setSucceeded(holds);
            if (!chosen.isEmpty()) {
                outcome.getTransactionBuilder().setVersion(++revision);
            }
            for (TransactionOperation write : chosen) {
                var result = outcome.getTransactionBuilder().addResultsBuilder();
                if (write.hasSet()) {
                    result.setExisted(cells.containsKey(write.getSet().getKey()))
                            .setVersion(revision);
                    var set = write.getSet();
                    set(set.getKey(), set.getValue(), set.getTimeToLiveMillis(), revision);
                } else {
                    result.setExisted(cells.remove(write.getDelete().getKey()) != null);
                }
            }
        }

        private boolean holds(Compare compare) {
            var cell = cells.get(compare.getKey());
            var condition = compare.getCondition();
            return switch (condition.getKindCase()) {
                case EXISTS -> condition.getExists() == (cell != null);
                case VERSION -> condition.getVersion() == (cell == null ? 0 : cell.version);
                case VALUE -> cell != null && cell.value.equals(condition.getValue());
                case KIND_NOT_SET -> throw new AssertionError();
            };
        }

        private void set(ByteString key, ByteString value, long timeToLive, long version) {
            cells.put(key, new Cell(value, version, timeToLive == 0 ? 0 : now + timeToLive));
        }
    }

    @Provide
    Arbitrary<List<Entry>> entries() {
        return entries(unstamped());
    }

    @Provide
    Arbitrary<List<Entry>> entriesOfAllKinds() {
        return entries(Arbitraries.frequencyOf(Tuple.of(2, unstamped()), Tuple.of(3, ofOtherKinds())));
    }

    private Arbitrary<List<Entry>> entries(Arbitrary<io.aitta.proto.record.v1.Operation> unstamped) {
        // Timestamps sometimes go back, as when the clock of a new primary is behind.
        return Combinators.combine(
                        Arbitraries.longs().between(1, 60),
                        operations(unstamped).list().ofMaxSize(5))
                .as(Entry::new)
                .list()
                .ofMaxSize(25);
    }

    private Arbitrary<Operation> operations(Arbitrary<io.aitta.proto.record.v1.Operation> unstamped) {
        return Combinators.combine(unstamped, stamps()).as((operation, stamp) -> {
            if (stamp.isEmpty()) {
                return new Operation(operation.toByteArray(), null);
            }
            // A retry must have the same key as the first attempt, so the stamp determines the key.
            var retry =
                    Operations.set(KEYS.get((int) (stamp.get().getSequence() % KEYS.size())), utf8("s"), stamp.get());
            return new Operation(retry, stamp.get());
        });
    }

    private Arbitrary<io.aitta.proto.record.v1.Operation> ofOtherKinds() {
        var keys = Arbitraries.of(KEYS);
        var times = Arbitraries.longs().between(0, 20);
        var conditions = compares().map(Compare::getCondition);
        var values = Arbitraries.of("", "7", "x").map(ApplyPropertyTest::utf8);
        var names = Arbitraries.of("", "f", "g").map(ApplyPropertyTest::utf8);
        var field = Combinators.combine(names, values)
                .as((name, value) ->
                        HashField.newBuilder().setName(name).setValue(value).build());
        return Arbitraries.oneOf(
                        Combinators.combine(keys, field.list().ofMinSize(1).ofMaxSize(3), times)
                                .as((key, fields, time) -> encoded(operation -> operation
                                        .getSetFieldsBuilder()
                                        .setKey(key)
                                        .addAllFields(fields)
                                        .setTimeToLiveMillis(time))),
                        // Two of the long values make a packed hash too large.
                        Combinators.combine(keys, names, Arbitraries.of("x", "y".repeat(600)))
                                .as((key, name, value) -> Commands.write("hset", key, name, value)),
                        Combinators.combine(keys, names, names)
                                .as((key, one, other) -> Commands.write("hdel", key, one, other)),
                        Combinators.combine(keys, keys, Arbitraries.of(true, false))
                                .as((key, to, keep) -> keep
                                        ? Commands.write("copy", key, to, "REPLACE")
                                        : Commands.write("rename", key, to)),
                        Combinators.combine(keys, values, times, conditions, Arbitraries.of(true, false))
                                .as((key, value, time, condition, previous) ->
                                        TestOperations.set(key, value, time, condition, previous, null)),
                        Combinators.combine(keys, conditions, Arbitraries.of(true, false))
                                .as((key, condition, previous) -> Operations.delete(key, condition, previous, null)),
                        Combinators.combine(keys, values, times)
                                .as((key, value, time) -> TestOperations.append(key, value, time, 3, null)),
                        Combinators.combine(keys, Arbitraries.of(1L, -5L, Long.MAX_VALUE), times)
                                .as((key, amount, time) -> TestOperations.increment(key, amount, time, null)),
                        Combinators.combine(keys, times).as((key, time) -> TestOperations.expire(key, time, null)),
                        Combinators.combine(keys, keys)
                                .as((from, to) -> Operations.deleteRange(new KeySpan(from, to), null)),
                        Arbitraries.integers().between(1, 4).map(Operations::removeExpired))
                .map(ApplyPropertyTest::parse);
    }

    private static byte[] encoded(Consumer<io.aitta.proto.record.v1.Operation.Builder> what) {
        var operation = io.aitta.proto.record.v1.Operation.newBuilder();
        what.accept(operation);
        return Operations.encode(operation, null);
    }

    private static io.aitta.proto.record.v1.Operation parse(byte[] operation) {
        try {
            return io.aitta.proto.record.v1.Operation.parseFrom(operation);
        } catch (com.google.protobuf.InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    private Arbitrary<Optional<SessionStamp>> stamps() {
        var stamps = Combinators.combine(
                        Arbitraries.of("c1", "c2"), Arbitraries.longs().between(1, 8))
                .as(Writes::stamp);
        return stamps.optional(0.3);
    }

    private Arbitrary<io.aitta.proto.record.v1.Operation> unstamped() {
        var operation = io.aitta.proto.record.v1.Operation.getDefaultInstance();
        return Arbitraries.oneOf(
                sets().map(set -> operation.toBuilder().setSet(set).build()),
                deletes().map(delete -> operation.toBuilder().setDelete(delete).build()),
                Combinators.combine(
                                compares().list().ofMaxSize(2),
                                writes().list().ofMaxSize(3),
                                writes().list().ofMaxSize(2))
                        .as((compares, thenWrites, elseWrites) -> operation.toBuilder()
                                .setTransaction(TransactionRequest.newBuilder()
                                        .addAllCompares(compares)
                                        .addAllThenOperations(thenWrites)
                                        .addAllElseOperations(elseWrites))
                                .build()));
    }

    private Arbitrary<SetRequest> sets() {
        return Combinators.combine(
                        Arbitraries.of(KEYS),
                        Arbitraries.of("", "x", "y"),
                        Arbitraries.longs().between(0, 20))
                .as((key, value, timeToLive) -> SetRequest.newBuilder()
                        .setKey(key)
                        .setValue(utf8(value))
                        .setTimeToLiveMillis(timeToLive)
                        .build());
    }

    private Arbitrary<DeleteRequest> deletes() {
        return Arbitraries.of(KEYS)
                .map(key -> DeleteRequest.newBuilder().setKey(key).build());
    }

    private Arbitrary<TransactionOperation> writes() {
        return Arbitraries.oneOf(
                sets().map(set -> TransactionOperation.newBuilder()
                        .setSet(TransactionOperation.Set.newBuilder()
                                .setKey(set.getKey())
                                .setValue(set.getValue())
                                .setTimeToLiveMillis(set.getTimeToLiveMillis()))
                        .build()),
                deletes()
                        .map(delete -> TransactionOperation.newBuilder()
                                .setDelete(
                                        TransactionOperation.Delete.newBuilder().setKey(delete.getKey()))
                                .build()));
    }

    private Arbitrary<Compare> compares() {
        var compare =
                Combinators.combine(Arbitraries.of(KEYS), Arbitraries.integers().between(0, 6));
        return compare.as((key, kind) -> {
            var expecting = Compare.newBuilder().setKey(key);
            var condition = expecting.getConditionBuilder();
            switch (kind) {
                case 0 -> condition.setExists(true);
                case 1 -> condition.setExists(false);
                case 2 -> condition.setValue(utf8("x"));
                default -> condition.setVersion(kind - 3L);
            }
            return expecting.build();
        });
    }

    private static ByteString utf8(String text) {
        return ByteString.copyFromUtf8(text);
    }
}

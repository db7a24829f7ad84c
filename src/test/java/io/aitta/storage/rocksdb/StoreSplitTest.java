package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.rows;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.stamp;
import static io.aitta.storage.rocksdb.Writes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Operations;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.WrongPartition;
import io.aitta.proto.record.v1.EntryId;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The halves of a split share a data id, and never touch each other's rows. "bar" is in the lower half, "foo" not. */
class StoreSplitTest {
    private static final PartitionId PARENT = new PartitionId("t", 1, 0);
    private static final PartitionId CHILD = new PartitionId("t", 1, 1);
    private static final SlotRange LOWER = SlotRange.evenPart(0, 2);
    private static final SlotRange UPPER = SlotRange.evenPart(1, 2);

    @TempDir
    Path directory;

    private RocksStore store;
    private ReplicaStore parent;

    @BeforeEach
    void fill() {
        store = Writes.open(directory);
        parent = store.replica(PARENT);
        apply(parent, set("bar", "1"), Operations.set(utf8("foo"), utf8("2"), 100, stamp("client", 1)));
    }

    @AfterEach
    void close() {
        store.close();
    }

    @Test
    void theChildGetsItsKeysWithTheirExpiryAndAllSessions() {
        assertThat(parent.nextExpiryMillis()).hasValue(101);
        try (var before = parent.view()) {
            Entries.split(parent, 1, UPPER);
            assertThat(keys(before)).containsExactly("bar", "foo");
        }
        assertThat(parent.nextExpiryMillis()).isEmpty();
        store.close();
        assertThat(OfflineStore.inspect(directory).problems()).isEmpty();
        store = Writes.open(directory);

        var child = store.replica(CHILD);
        assertThat(SlotRanges.of(child.applyState())).isEqualTo(UPPER);
        assertThat(child.applyState().getForkIndex()).isEqualTo(2);
        assertThat(child.applyState().toBuilder()
                        .clearForkIndex()
                        .addSplits(EntryId.newBuilder().setIndex(2).setTerm(1))
                        .setSlots(SlotRanges.encode(LOWER))
                        .build())
                .isEqualTo(store.replica(PARENT).applyState());
        assertThat(keys(PARENT)).containsExactly("bar");
        assertThat(keys(CHILD)).containsExactly("foo");
        assertThat(child.nextExpiryMillis()).hasValue(101);
        apply(child, set("foo", "retried", stamp("client", 1)));
        assertThat(Writes.read(child, "foo")).isEqualTo("2");
    }

    @Test
    void theParentNeitherReadsNorWritesTheRowsOfItsChild() throws Exception {
        Entries.split(parent, 1, UPPER);
        var both = Operation.newBuilder();
        for (String key : List.of("bar", "foo")) {
            both.getTransactionBuilder()
                    .addThenOperationsBuilder()
                    .getDeleteBuilder()
                    .setKey(utf8(key));
        }
        var withOldSlots = Operation.parseFrom(Operations.deleteRange(KeySpan.ALL, null)).toBuilder()
                .setSlots(SlotRanges.encode(SlotRange.ALL));

        var outcomes = Entries.apply(
                parent,
                1,
                List.of(
                        set("foo", "blind"),
                        both.build().toByteArray(),
                        withOldSlots.build().toByteArray()));

        for (byte[] outcome : outcomes) {
            assertThat(Outcome.parseFrom(outcome).getRejected().getReason()).isEqualTo(ErrorReason.WRONG_PARTITION);
        }
        assertThatThrownBy(() -> Writes.read(parent, "foo")).isInstanceOf(WrongPartition.class);
        var fields = GetOperation.newBuilder();
        fields.getRedisBuilder().getTableBuilder().setMaxKeyBytes(100);
        fields.getRedisBuilder()
                .addCommandsBuilder()
                .addArguments(utf8("hgetall"))
                .addArguments(utf8("foo"));
        assertThatThrownBy(() -> parent.get(List.of(fields.build()), DataCommands.TABLE, 1))
                .isInstanceOf(WrongPartition.class);
        assertThat(Writes.read(parent, "bar")).isEqualTo("1");
        assertThat(Writes.read(store.replica(CHILD), "foo")).isEqualTo("2");
    }

    @Test
    void deletingReplacingOrDroppingOneHalfLeavesTheOther() {
        Entries.split(parent, 1, UPPER);
        var ofChild = rows(store.replica(CHILD));
        apply(parent, Operations.deleteRange(new KeySpan(utf8("a"), utf8("z")), null));
        apply(parent, Operations.deleteRange(KeySpan.ALL, null));
        assertThat(rows(parent)).as("its session").hasSize(1);
        Entries.split(parent, 2, SlotRange.evenPart(1, 4));
        store.drop(new PartitionId("t", 1, 2));
        Writes.transferSnapshot(parent, parent, 100);
        assertThat(rows(store.replica(CHILD))).isEqualTo(ofChild);
    }

    @Test
    void aLaggingParentNeverOverwritesItsChild() {
        var child = store.replica(CHILD);
        child.bootstrap(UPPER, false);
        apply(child, set("foo", "newer"));
        var state = child.applyState();
        Entries.split(parent, 1, UPPER);
        assertThat(store.replica(CHILD).applyState()).isEqualTo(state);
        assertThat(Writes.read(child, "foo")).isEqualTo("newer");
        assertThat(parent.rows().get(RowLayout.value(utf8("foo")))).isNull();
    }

    @Test
    void aSnapshotWithFewerSlotsRemovesTheWholeOldRange() {
        var lagging = store.replica(new PartitionId("lagging", 1, 0));
        Writes.transferSnapshot(parent, lagging, 100);
        var oldRows = lagging.rows();
        Entries.split(parent, 1, UPPER);
        Writes.transferSnapshot(parent, lagging, 100);
        assertThat(SlotRanges.of(lagging.applyState())).isEqualTo(LOWER);
        assertThat(rows(lagging)).isEqualTo(rows(parent));
        assertThat(oldRows.get(RowLayout.value(utf8("foo")))).isNull();
    }

    @Test
    void onlyTheHighestBucketsCanDepart() {
        for (var slots : List.of(LOWER, SlotRange.ALL, new SlotRange(100, UPPER.last()))) {
            assertThatThrownBy(() -> Entries.split(parent, 1, slots)).isInstanceOf(IllegalArgumentException.class);
        }
        assertThat(store.partitions()).containsExactly(PARENT);
    }

    @Test
    void onlyBucketsWithManyDeletedKeysGetRangeTombstones() {
        apply(
                parent,
                IntStream.range(0, 600)
                        .mapToObj(i -> set((i < 100 ? "k{tag}" : "k") + i, "v"))
                        .toArray(byte[][]::new));
        for (var span : List.of(KeySpan.ALL, KeySpan.ofPrefix(utf8("k")))) {
            // Deleting all keys takes one tombstone on each side of the row that seals the search indexes.
            // A flush also spares the three ranges of rows that are reserved for leases.
            int tombstones = span.equals(KeySpan.ALL) ? 2 + 3 : 1;
            byte[] entry = Entries.evaluate(parent, 1, List.of(Operations.deleteRange(span, null)))
                    .entry();
            assertThat(RowLayout.rowsOf(EffectsCodec.decode(entry), parent.applyState())
                            .deletedRanges())
                    .hasSize(tombstones);
        }
        apply(parent, Operations.deleteRange(KeySpan.ofPrefix(utf8("k")), null));
        assertThat(keys(PARENT)).containsExactly("bar", "foo");
    }

    private List<String> keys(PartitionId partition) {
        try (var view = store.replica(partition).view()) {
            return keys(view);
        }
    }

    private static List<String> keys(ReplicaStore.View view) {
        return view.scan(Selection.of(KeySpan.ALL), null, key -> true, 10, 1000, true, 1).rows().stream()
                .map(row -> row.key().toStringUtf8())
                .toList();
    }
}

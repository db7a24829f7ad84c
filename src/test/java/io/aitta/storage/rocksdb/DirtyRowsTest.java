package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.Invariant;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.proto.record.v1.ApplyStateRecord;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.NavigableMap;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Each state of the dirty rows is compared with a copy of a sorted map, while later entries change their memtable. */
class DirtyRowsTest {
    private static final ApplyStateRecord STATE = ApplyStateRecord.getDefaultInstance();

    private record Snapshot(DirtyRows rows, NavigableMap<byte[], byte[]> model) {
        static Snapshot empty() {
            return new Snapshot(DirtyRows.none(STATE), new TreeMap<>(Arrays::compareUnsigned));
        }

        Snapshot plusAnyEntry(Random random) {
            var entry = new RowBatch();
            for (int i = random.nextInt(6); i > 0; i--) {
                entry.put(anyKey(random), random.nextInt(4) == 0 ? RowBatch.TOMBSTONE : new byte[random.nextInt(3)]);
            }
            var next = new Snapshot(rows.plus(entry, STATE), new TreeMap<>(model));
            next.model.putAll(entry.rows());
            assertThat(next.rows.bytes() - rows.bytes()).isBetween(1L, DirtyRows.maxBytesOf(entry));
            return next;
        }

        void checkAnyReads(Random random) {
            byte[] from = anyKey(random);
            assertThat(rows.get(from)).isSameAs(model.get(from));

            byte[] to = random.nextBoolean()
                    ? anyKey(random)
                    : RowLayout.end(RowLayout.bucketOf(from), RowLayout.typeOf(from));
            boolean reverse = random.nextBoolean();
            var visited = new ArrayList<byte[]>();
            rows.visit(from, to, reverse, (key, row) -> visited.add(row), noOlderRows -> false);
            var range = model.subMap(from, true, Arrays.compareUnsigned(from, to) < 0 ? to : from, false);
            var expected = (reverse ? range.descendingMap() : range)
                    .values().stream().filter(row -> row != RowBatch.TOMBSTONE).toList();
            // Lists compare arrays by identity, so this also checks that each row has the right version.
            assertThat(visited.equals(expected))
                    .as("the visit has the rows of the model")
                    .isTrue();
        }
    }

    private static byte[] anyKey(Random random) {
        return new byte[] {(byte) (127 + random.nextInt(2)), (byte) (1 + random.nextInt(5)), (byte) random.nextInt(8)};
    }

    @Test
    void laterEntriesDoNotChangeWhatAReaderSees() {
        var random = new Random(1);
        for (int round = 0; round < 50; round++) {
            var snapshots = new ArrayList<>(List.of(Snapshot.empty()));
            for (int i = 0; i < 40; i++) {
                snapshots.add(snapshots.get(i).plusAnyEntry(random));
                snapshots.get(i + 1).checkAnyReads(random);
                snapshots.get(random.nextInt(i + 1)).checkAnyReads(random);
            }
            var middle = snapshots.get(20);
            var all = new TreeMap<byte[], byte[]>(Arrays::compareUnsigned);
            middle.rows.forEach(all::put);
            assertThat(all.equals(middle.model)).isTrue();
        }
    }

    @Test
    void readersOnOtherThreadsSeeWholeEntries() {
        var newest = new AtomicReference<>(Snapshot.empty());
        var isDone = new AtomicBoolean();
        var reads = new AtomicInteger();
        var readers = Stream.of(new Random(2), new Random(3))
                .map(random -> CompletableFuture.runAsync(
                        () -> {
                            for (; !isDone.get(); reads.incrementAndGet()) {
                                newest.get().checkAnyReads(random);
                            }
                        },
                        task -> new Thread(task).start()))
                .toList();
        try {
            var random = new Random(1);
            for (int i = 1; reads.get() < 20_000 && readers.stream().noneMatch(CompletableFuture::isDone); i++) {
                newest.set(i % 30 == 0 ? Snapshot.empty() : newest.get().plusAnyEntry(random));
            }
        } finally {
            isDone.set(true);
        }
        readers.forEach(CompletableFuture::join);
    }

    @Test
    void onlyTheNewestStateTakesAnotherEntry() {
        var first = DirtyRows.none(STATE).plus(new RowBatch(), STATE);
        first.plus(new RowBatch(), STATE);
        assertThatThrownBy(() -> first.plus(new RowBatch(), STATE)).isInstanceOf(Invariant.Broken.class);
    }
}

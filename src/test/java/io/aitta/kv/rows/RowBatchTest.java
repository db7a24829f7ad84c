package io.aitta.kv.rows;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import io.aitta.Seeds;
import io.aitta.kv.MemoryState;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Compares stacked batches with a sorted map, under random writes and rollbacks. */
class RowBatchTest {

    private static final int KEYS = 12;

    @Test
    void overlaysReadLikeAMapWithTheSameWrites() {
        Seeds.each(300, seed -> {
            var random = new Random(seed);
            var model = new TreeMap<Integer, Integer>();
            RowReader view = new MemoryState();
            for (int layer = 0; layer < 3; layer++) {
                var batch = new RowBatch();
                view = batch.over(view);
                for (int step = 0; step < 6; step++) {
                    var before = new TreeMap<>(model);
                    batch.savepoint();
                    for (int writes = random.nextInt(4); writes >= 0; writes--) {
                        write(random, batch, model);
                    }
                    if (random.nextInt(4) == 0) {
                        batch.rollBack();
                        model = before;
                    }
                    check(seed, random, view, model);
                }
            }
        });
    }

    /** The bug of one command must fail that command, instead of giving each replica an entry that it cannot apply. */
    @Test
    void rejectsARangeThatEndsBeforeItBegins() {
        assertThatIllegalArgumentException().isThrownBy(() -> new RowBatch().deleteRange(bytes(2), bytes(1)));
    }

    private static void write(Random random, RowBatch batch, TreeMap<Integer, Integer> model) {
        int key = random.nextInt(KEYS);
        int dice = random.nextInt(8);
        if (dice == 0) {
            int to = key + 1 + random.nextInt(4);
            batch.deleteRange(bytes(key), bytes(to));
            model.subMap(key, to).clear();
        } else if (dice == 1) {
            batch.delete(bytes(key));
            model.remove(key);
        } else {
            int value = random.nextInt(100);
            batch.put(bytes(key), bytes(value));
            model.put(key, value);
        }
    }

    private static void check(long seed, Random random, RowReader view, TreeMap<Integer, Integer> model) {
        int key = random.nextInt(KEYS);
        assertThat(view.get(bytes(key)))
                .as("seed %d", seed)
                .isEqualTo(model.containsKey(key) ? bytes(model.get(key)) : null);

        int to = key + random.nextInt(KEYS);
        int limit = 1 + random.nextInt(KEYS);
        var seen = new ArrayList<List<Integer>>();
        boolean reverse = random.nextBoolean();
        boolean stopped = view.visit(
                bytes(key),
                bytes(to),
                reverse,
                (rowKey, row) -> seen.add(List.of((int) rowKey[0], (int) row[0])) && seen.size() < limit);
        var range = model.subMap(key, true, to, false);
        var expected = (reverse ? range.descendingMap() : range)
                .entrySet().stream()
                        .limit(limit)
                        .map(row -> List.of(row.getKey(), row.getValue()))
                        .toList();
        assertThat(seen).as("seed %d", seed).isEqualTo(expected);
        assertThat(stopped).as("seed %d", seed).isEqualTo(expected.size() == limit);
    }

    private static byte[] bytes(int number) {
        return new byte[] {(byte) number};
    }
}

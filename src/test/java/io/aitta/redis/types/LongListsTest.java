package io.aitta.redis.types;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.aitta.kv.Commands;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.MemoryState;
import io.aitta.kv.rows.RowLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What commands cost in a long list that was edited in the middle, and which rows they leave. */
class LongListsTest {
    /** Enough for a header, three nodes and a few small items. A walk through the test's lists reads far more. */
    private static final int CHEAP_BYTES = 2_000;

    private final MemoryRedis redis = new MemoryRedis();
    private final MemoryState state = redis.state;
    private final List<String> model = new ArrayList<>();
    private final Random random = new Random(80);
    private int items;

    private void push(int count, int itemBytes) {
        var added = IntStream.range(0, count)
                .mapToObj(i -> items++ + "x".repeat(itemBytes))
                .toList();
        Lists.partition(added, 1 + 200_000 / (itemBytes + 100))
                .forEach(some -> redis.call("rpush k " + String.join(" ", some)));
        model.addAll(added);
    }

    private void removeAt(int index) {
        assertThat(redis.call("lrem k 1 " + model.remove(index))).isEqualTo(1L);
    }

    private void insertAt(int index) {
        String item = "new" + items++;
        assertThat(redis.call("linsert k before " + model.get(index) + " " + item))
                .isEqualTo(model.size() + 1L);
        model.add(index, item);
    }

    private void assertCheap(String command, Object reply) {
        state.readBytes = 0;
        assertThat(redis.call(command)).isEqualTo(reply);
        assertThat(state.readBytes).as("bytes read by " + command).isLessThan(CHEAP_BYTES);
    }

    private void assertPagingIsCheap() {
        int at = model.size() / 2;
        assertCheap("lindex k " + at, model.get(at));
        assertCheap("lrange k " + at + " " + (at + 4), model.subList(at, at + 5));
        assertCheap("lset k " + at + " " + model.get(at), "OK");
    }

    /** Removes the runs of the sparse list, as if it had last been written before cluster version 5. */
    private void storeWithoutRuns() {
        var key = ByteString.copyFromUtf8("k");
        var header = state.values().get(key);
        var node = header.getValue().substring(0, Short.BYTES).concat(ListRuns.NODE);
        state.fields().get(key).keySet().stream()
                .filter(name -> name.startsWith(node))
                .forEach(name -> state.rows.remove(RowLayout.field(key, name)));
        var old = header.toBuilder()
                .setValue(header.getValue().substring(0, Short.BYTES + 2 * Long.BYTES))
                .setFields(model.size());
        state.rows.put(RowLayout.value(key), old.build().toByteArray());
        state.reload();
        assertThat(state.fields().get(key)).hasSize(model.size());
    }

    @Test
    void pagingIsCheapAfterOneRemovalInTheMiddle() {
        push(5_000, 0);
        removeAt(1_000);

        assertPagingIsCheap();
        assertCheap("ltrim k 2000 2999", "OK");
        assertThat(redis.list("lrange k 0 -1")).isEqualTo(model.subList(2_000, 3_000));
    }

    @Test
    void pagingIsCheapAfterManyRemovalsAndInsertions() {
        push(3_000, 0);
        for (int i = 0; i < 600; i++) {
            removeAt(random.nextInt(model.size()));
            insertAt(i % 2 == 0 ? random.nextInt(model.size()) : 700);
        }

        assertPagingIsCheap();
        assertThat(redis.list("lrange k 0 -1")).isEqualTo(model);
        state.entries.clear();
        assertCheap("lpop k", model.get(0));
        assertThat(state.entries.get(0).length).isLessThan(CHEAP_BYTES);
    }

    @Test
    void aListOfRelease04IsReadAndThenIndexedByAWrite() {
        push(5_000, 0);
        IntStream.range(0, 40).forEach(i -> removeAt(200 + 100 * i));
        insertAt(2_000);
        storeWithoutRuns();
        assertThat(redis.call("lindex k 3000")).isEqualTo(model.get(3_000));

        push(1, 0);
        assertPagingIsCheap();
        assertThat(redis.list("lrange k 0 -1")).isEqualTo(model);
    }

    @Test
    void aLargeListOfRelease04IsIndexedInStepsWhileItIsEdited() {
        push(400, 100_000);
        removeAt(200);
        storeWithoutRuns();

        state.readBytes = 0;
        assertThat(redis.call("lpop k")).isEqualTo(model.remove(0));
        assertThat(state.readBytes).isBetween(10_000_000L, 20_000_000L);
        assertThat(redis.call("lindex k 300")).isEqualTo(model.get(300));
        removeAt(250);
        insertAt(300);
        push(1, 0);
        push(1, 0);

        state.readBytes = 0;
        assertThat(IntStream.range(0, model.size())).allMatch(i -> model.get(i).equals(redis.call("lindex k " + i)));
        assertThat(state.readBytes).isLessThan(41_000_000);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 150})
    void randomEditsAgreeWithAModelAndLeaveNoRows(int editsBeforeTheUpgrade) {
        push(1_500, 0);
        for (int step = 0; step < 1_200; step++) {
            if (step > 0 && step == editsBeforeTheUpgrade) {
                storeWithoutRuns();
            }
            editAtRandom();
            int at = random.nextInt(model.size());
            assertThat(redis.call("lindex k " + at)).isEqualTo(model.get(at));
            assertThat(redis.call("llen k")).isEqualTo((long) model.size());
        }
        assertThat(redis.call("rename k other")).isEqualTo("OK");
        assertThat(redis.list("lrange other 0 -1")).isEqualTo(model);
        assertThat(((List<?>) redis.call("dumppart", "other", "list", "")).size() - 1)
                .isEqualTo(model.size());

        for (String item : model) {
            assertThat(redis.call("lpop other")).isEqualTo(item);
        }
        assertThat(state.fields()).isEmpty();
        assertThat(state.values()).isEmpty();
    }

    private void editAtRandom() {
        switch (random.nextInt(10)) {
            case 0 -> push(1 + random.nextInt(30), 0);
            case 1 -> {
                model.add(0, "left" + items++);
                redis.call("lpush k " + model.get(0));
            }
            case 2 -> assertThat(redis.call("rpop k")).isEqualTo(model.remove(model.size() - 1));
            case 3 -> {
                int left = random.nextInt(40) == 0 ? 200 : random.nextInt(4);
                int right = random.nextInt(40) == 0 ? 200 : random.nextInt(4);
                redis.call("ltrim k " + left + " " + (-1 - right));
                model.subList(model.size() - right, model.size()).clear();
                model.subList(0, left).clear();
            }
            case 4 -> {
                for (int i = 0; i < 3; i++) {
                    int at = random.nextInt(model.size());
                    model.set(at, "twin");
                    redis.call("lset k " + at + " twin");
                }
                redis.call("lrem k " + (random.nextBoolean() ? 0 : -3) + " twin");
                model.removeIf("twin"::equals);
            }
            case 5, 6 -> removeAt(random.nextInt(model.size()));
            default -> insertAt(random.nextInt(model.size()));
        }
    }

    @Test
    void writesMayPassOverMoreDataThanARequestMayChange() {
        push(140, 500_000);
        var last = model.get(139);

        assertThat(redis.call("linsert k after " + last + " new")).isEqualTo(141L);
        var search = Commands.multi(List.of(Commands.command("lpos", "k", "new"), Commands.command("del", "x")));
        assertThat(state.apply(1, Commands.write(search)).get(0).getRedis().getElements(0))
                .matches(position -> position.getInteger() == 140);
        assertThat(redis.call("lrem k 1 " + last)).isEqualTo(1L);
    }
}

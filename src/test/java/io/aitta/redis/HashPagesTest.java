package io.aitta.redis;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.MemoryRedis;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** HSCAN as scripts, transactions and gRPC run it. A copy of a hash stands for a node that has not issued a cursor. */
class HashPagesTest {
    private static final int FIELDS = 1_000;

    private final MemoryRedis redis = new MemoryRedis();
    private final List<String> names = IntStream.range(0, FIELDS)
            .mapToObj("a-prefix-that-fills-any-cursor:%04d"::formatted)
            .toList();

    private final List<Object> found = new ArrayList<>();

    private void fill(String key) {
        redis.call("hset " + key + " " + String.join(" v ", names) + " v");
    }

    private String page(String key, String cursor) {
        var reply = redis.list("hscan " + key + " " + cursor + " count 10 novalues");
        assertThat((List<?>) reply.get(1)).hasSizeLessThanOrEqualTo(10);
        assertThat(Long.parseLong((String) reply.get(0)))
                .as("Lua prints 14 digits")
                .isBetween(0L, 99_999_999_999_999L);
        found.addAll((List<?>) reply.get(1));
        return (String) reply.get(0);
    }

    private void scan(String from, IntFunction<String> keyOfPage) {
        String cursor = from;
        int pages = 0;
        do {
            cursor = page(keyOfPage.apply(pages++), cursor);
        } while (!cursor.equals("0"));
    }

    @Test
    void aScanThatAlternatesBetweenNodesReadsEachFieldAFewTimes() {
        List.of("n0", "n1", "n2").forEach(this::fill);
        redis.state.readBytes = 0;
        redis.call("hgetall n0");
        long onePass = redis.state.readBytes;

        scan("0", page -> "n" + page % 3);

        assertThat(found).isEqualTo(names);
        assertThat(redis.state.readBytes).isLessThan(15 * onePass);
    }

    @Test
    void aScanContinuesAfterTheFieldsAroundItsCursorAreDeleted() {
        fill("shrinking");
        String cursor = page("shrinking", "0");
        redis.call("hdel shrinking " + String.join(" ", names.subList(5, 15)));

        scan(cursor, page -> "shrinking");

        assertThat(found.subList(10, found.size())).isEqualTo(names.subList(15, FIELDS));
    }

    @Test
    void aCursorWhosePositionIsLostRestartsTheScan() {
        List.of("before", "after").forEach(this::fill);
        String cursor = page("before", "0");
        redis.call("hdel after " + names.get(10));
        found.clear();

        scan(cursor, page -> "after");

        assertThat(found).hasSize(FIELDS - 1).doesNotHaveDuplicates();
    }

    @Test
    void aScanThatKeepsRestartingFails() {
        fill("lost");
        String cursor = "0";
        for (int restarts = 0; restarts <= 15; restarts++) {
            cursor = page("lost", cursor);
            // The position of another field, which no node has issued.
            cursor = Long.toString(Long.parseLong(cursor) ^ 1L << 45);
        }

        assertThat(redis.call("hscan lost " + cursor)).isEqualTo("-ERR invalid cursor");
    }
}

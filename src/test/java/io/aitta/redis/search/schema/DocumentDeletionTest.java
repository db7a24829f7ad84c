package io.aitta.redis.search.schema;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.MemoryRedis;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The steps of FT.DROPINDEX DD, with more documents than one write can delete. */
class DocumentDeletionTest {
    private final MemoryRedis redis = new MemoryRedis();

    @BeforeEach
    void writeDocuments() {
        for (int i = 0; i < 200; i++) {
            redis.call("hset doc" + i + " n 1");
            redis.call("hset a{one-bucket}" + i + " n 1");
        }
        redis.call("hset doubt n invalid");
        redis.call("set dog 1");
        redis.call("hset cat n 1");
        redis.maxWriteBytes = 8 << 10;
    }

    private Object step(Object arguments) {
        return redis.call(Stream.concat(Stream.of("ft._dropstep"), ((List<?>) arguments).stream())
                .toArray(String[]::new));
    }

    @ParameterizedTest
    @CsvSource({"PREFIX 4 do a d doc1, 3", "ON HASH, 2"})
    void stepsDeleteAllDocumentsAndThenTheIndex(String options, long otherKeys) {
        redis.call("ft.create i " + options + " SCHEMA n NUMERIC");
        redis.call("ft.aliasadd alias i");
        assertThat(redis.call("ft.dropindex i DD")).asString().contains("more than");
        Object reply = List.of("alias");
        for (int steps = 0; steps < 100 && reply instanceof List; steps++) {
            assertThat(redis.list("ft._list")).containsExactly("i");
            reply = step(reply);
        }
        assertThat(reply).isEqualTo("OK");
        assertThat(redis.call("dbsize")).isEqualTo(otherKeys);
        assertThat(redis.list("ft._definitions")).isEmpty();
    }

    @Test
    void aStepIsShortEvenIfMoreDeletionsWouldFit() {
        redis.maxWriteBytes = 64 << 20;
        for (int i = 200; i < 600; i++) {
            redis.call("hset a{one-bucket}" + i + " n 1");
        }
        redis.call("ft.create i PREFIX 1 a SCHEMA n NUMERIC");
        long before = (Long) redis.call("dbsize");
        var next = step(List.of("i"));
        assertThat(redis.call("dbsize")).isEqualTo(before - 500);
        assertThat(step(next)).isEqualTo("OK");
        assertThat(redis.call("dbsize")).isEqualTo(before - 600);
    }

    @Test
    void aDropDoesNotContinueWithANewIndexOfTheSameName() {
        redis.call("ft.create i SCHEMA n NUMERIC");
        var next = step(List.of("i"));
        redis.call("ft.dropindex i");
        redis.call("ft.create i SCHEMA n NUMERIC");
        assertThat(step(next)).asString().contains("altered or replaced");
    }
}

package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SizeLimits;
import java.util.Collections;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Every row of a value repeats the key, so work that is bounded by a number of rows needs a bound in bytes too. */
class LongKeysTest {
    /** The worst key of the default limit: a zero byte takes two bytes in the key of a row. */
    private static final String KEY = "\0".repeat(8 << 10);

    private final MemoryRedis redis = new MemoryRedis();

    LongKeysTest() {
        redis.table.setMaxKeyBytes(KEY.length());
    }

    @Test
    void theLargestValueFitsWithTheLongestKey() {
        String value = "v".repeat(redis.maxWriteBytes / 4);
        assertThat(redis.call("set", KEY, value, "px", "100")).isEqualTo("OK");
        assertThat(redis.call("get", KEY)).isEqualTo(value);
    }

    @Test
    void aValueThatHasGrownInStepsCanBeDeleted() {
        for (int step = 0; step < 4; step++) {
            String fields = IntStream.range(25 * step, 25 * step + 25)
                    .mapToObj(i -> " " + i + " v")
                    .collect(Collectors.joining());
            assertThat(redis.call("hset " + KEY + fields)).isEqualTo(25L);
        }
        assertThat(redis.call("del", KEY)).isEqualTo(1L);

        assertThat(redis.call("setrange", KEY, "520000", "v")).isEqualTo(520_001L);
        assertThat(redis.call("del", KEY)).isEqualTo(1L);
    }

    @Test
    void approximateTrimmingCountsTheKeysThatItReads() {

        redis.maxWriteBytes = SizeLimits.DEFAULT_REQUEST;
        var additions = Collections.nCopies(201, Commands.command("xadd", KEY, "*", "f", "v".repeat(30_000)));
        var request =
                Commands.multi(additions).toBuilder().setTable(redis.table.setMaxRequestBytes(redis.maxWriteBytes));
        redis.state.apply(1, Commands.write(request.build()));
        assertThat(redis.call("xtrim", KEY, "maxlen", "~", "1"))
                .as("8 MiB of rows")
                .isEqualTo(181L);
    }
}

package io.aitta.redis;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.MemoryRedis;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Strings that clients have written themselves. {@link RedisDifferentialTest} compares the counts with Redis's. */
class HyperLogLogTest {
    private static final String STALE_COUNT = "\0\0\0\0\0\0\0\u0080";
    private static final String SPARSE = "HYLL\1\0\0\0" + STALE_COUNT;
    private static final String DENSE = "HYLL\0\0\0\0" + STALE_COUNT;
    private static final String ALL_ZERO = "\u007f\u00ff";
    private static final String CORRUPT = "-INVALIDOBJ Corrupted HLL object detected";

    private final MemoryRedis redis = new MemoryRedis();

    @Test
    void theEncodingMatchesRedis() {
        assertThat(redis.call("pfadd k")).isEqualTo(1L);
        assertThat(redis.call("get k")).isEqualTo(SPARSE + ALL_ZERO);
        assertThat(redis.call("pfadd k a b c")).isEqualTo(1L);
        assertThat(redis.call("get k")).isEqualTo(SPARSE + "`\u00f3\u0080P\u00b1\u0084K\u00fb\u0080BZ");
        assertThat(redis.call("pfadd k c")).isEqualTo(0L);
        assertThat(redis.state.changes).isEmpty();
    }

    @Test
    void aCountThatRedisHasCachedHoldsUntilTheNextChange() {
        redis.call("set", "k", "HYLL\1\0\0\0\7\0\0\0\0\0\0\0" + ALL_ZERO);
        assertThat(redis.call("pfcount k")).isEqualTo(7L);
        redis.call("pfadd k a");
        assertThat(redis.call("pfcount k")).isEqualTo(1L);
    }

    @Test
    void aWrongHeaderOrSizeIsAWrongType() {
        Stream.of("", "HYLL", "HYLX" + SPARSE.substring(4) + ALL_ZERO, "HYLL\2\0\0\0" + STALE_COUNT, DENSE + "\0")
                .forEach(string -> assertRejected(string, "-WRONGTYPE Key is not a valid HyperLogLog string value."));
    }

    /** The last one overflows a counter of 32 bits: CVE-2025-32023. */
    @Test
    void runsThatDoNotCoverExactlyAllRegistersAreCorrupt() {
        Stream.of("", "\u007f", "\u007f\u00fe", ALL_ZERO + "\u0080", "\u007f\u00fe\u0081", ALL_ZERO.repeat(131_073))
                .forEach(runs -> assertRejected(SPARSE + runs, CORRUPT));
    }

    @Test
    void anyDenseRegistersAreCounted() {
        var random = new Random(1);
        for (int highest : new int[] {1, 2, 200, 256}) {
            var registers = new StringBuilder();
            random.ints(12_288, 0, highest).forEach(registers::appendCodePoint);
            redis.call("set", "k", DENSE + registers);
            redis.call("pfmerge copy" + highest + " k");
            assertThat(redis.call("get copy" + highest)).isEqualTo(DENSE + registers);
            assertThat((Long) redis.call("pfcount k")).isNotNegative();
        }
    }

    /** So many elements reach nearly all registers. */
    @Test
    void addingToADenseStringInPlaceGivesTheSameStringAsDecodingIt() {
        redis.call("set", "inPlace", "HYLL\0\0\0\0\7\0\0\0\0\0\0\0" + "\0".repeat(12_288));
        String elements = IntStream.range(0, 100_000).mapToObj(i -> " " + i).collect(Collectors.joining());
        assertThat(redis.call("pfadd inPlace" + elements)).isEqualTo(1L);
        assertThat(redis.call("pfadd decoded" + elements)).isEqualTo(1L);
        assertThat(redis.call("get inPlace")).isEqualTo(redis.call("get decoded"));

        assertThat(redis.call("pfadd inPlace 1 2 3")).isEqualTo(0L);
        assertThat(redis.state.changes).isEmpty();
    }

    private void assertRejected(String string, String error) {
        redis.call("set", "k", string);
        assertThat(Stream.of("pfadd k a", "pfcount k", "pfcount other k", "pfmerge other k", "pfmerge k other"))
                .allSatisfy(command -> assertThat(redis.call(command)).isEqualTo(error));
        assertThat(redis.list("mget k other")).containsExactly(string, null);
    }
}

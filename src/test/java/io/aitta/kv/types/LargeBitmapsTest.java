package io.aitta.kv.types;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.MemoryRedis;
import io.aitta.kv.MemoryState;
import io.aitta.kv.rows.Chunks;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Bitmaps that are larger than any value or reply. */
class LargeBitmapsTest {
    private static final long LAST_BIT = (1L << 32) - 1;

    private final MemoryRedis redis = new MemoryRedis();
    private final MemoryState state = redis.state;

    @BeforeEach
    void setThreeBits() {
        for (long bit : List.of(7L, 400_000_000L, LAST_BIT)) {
            assertThat(redis.call("setbit k " + bit + " 1")).isEqualTo(0L);
        }
        state.readBytes = 0;
        state.entries.clear();
    }

    @ParameterizedTest
    @CsvSource({
        "strlen k, 536870912",
        "getbit k 4294967295, 1",
        "bitcount k, 3",
        "bitcount k 8 4294967294 bit, 1",
        "bitpos k 1 1, 400000000",
        "bitpos k 1 400000001 -1 bit, 4294967295",
        "bitpos k 0 7 -1 bit, 8",
        "bitpos k 0 4294967295 -1 bit, -1",
        "bitpos k 1 1 1000, -1",
        "bitfield k incrby u8 #536870911 1 get u1 400000000, '[2, 1]'",
        "setrange k 536870911 x, 536870912",
        "expire k 100, 1",
        "memory usage k, 24577",
        "copy k other, 1",
        "rename k other, OK",
        "bitop or other k k, 536870912",
        "del k, 1"
    })
    void aSparseBitmapCostsOnlyItsChunks(String command, String reply) {
        assertThat(redis.call(command)).hasToString(reply);
        assertThat(state.readBytes).isLessThan(10 * Chunks.BYTES);
        assertThat(state.entries).allMatch(entry -> entry.length < 4 * Chunks.BYTES);
    }

    @Test
    void aRenamedBitmapKeepsItsBitsAndItsExpiryTime() {
        redis.call("pexpire k 5000");
        redis.call("set other " + "x".repeat(100_000));
        redis.call("rename k other");

        assertThat(redis.call("bitcount other")).isEqualTo(3L);
        assertThat(redis.call("getrange other -2 -1")).isEqualTo("\0\1");
        assertThat(redis.call("pttl other")).isEqualTo(5_000L);
        redis.call("del other");
        assertThat(state.fields()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"and, 1", "or, 4", "xor, 3", "diff, 2"})
    void bitopCombinesALargeBitmapWithASmallOne(String operator, long bits) {
        redis.call("set small \3");
        assertThat(redis.call("bitop " + operator + " k k small")).isEqualTo(1L << 29);
        assertThat(redis.call("bitcount k")).isEqualTo(bits);
        assertThat(redis.call("strlen k")).isEqualTo(1L << 29);
    }

    @ParameterizedTest
    @ValueSource(strings = {"get k", "mget a k", "getdel k", "getrange k 0 -1", "dump k", "set k x get"})
    void readingAllOfItFailsAndAdvisesRanges(String command) {
        assertThat(redis.call(command)).asString().contains("536,870,912 bytes", "GETRANGE");
        assertThat(redis.call("bitcount k")).isEqualTo(3L);
    }

    @Test
    void aBitmapAboveTheValueLimitCanBeReadWholeIfItFitsIntoAReply() {
        redis.call("setrange medium 899999 x");
        assertThat(redis.call("get medium")).isEqualTo("\0".repeat(899_999) + "x");
    }

    @Test
    void aCommandThatWouldFillTooManyChunksHasNoEffect() {
        String fields = IntStream.range(1, 5_000)
                .mapToObj(chunk -> " set u8 #" + (chunk * Chunks.BYTES - 1) + " 1")
                .collect(Collectors.joining());
        assertThat(redis.call("bitfield k" + fields)).asString().contains("request-bytes");
        assertThat(redis.call("bitop not k k")).asString().contains("request-bytes");
        assertThat(redis.call("bitcount k")).isEqualTo(3L);
    }

    @Test
    void theLimitsAreThoseOfRedisOrOfTheTablesOption() {
        assertThat(redis.call("setbit k " + (LAST_BIT + 1) + " 1")).asString().contains("out of range");
        assertThat(redis.call("setrange k 536870912 x")).asString().contains("exceeds maximum allowed size");

        redis.table.setMaxValueBytes(1_000).setMaxBitmapBytes(1_000);
        assertThat(redis.call("setbit other 8000 1")).asString().contains("(1,000 bytes)");
    }
}

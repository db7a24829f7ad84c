package io.aitta.common;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KeyHashTest {
    /** The test vectors of kv.proto. Redis' CLUSTER KEYSLOT gives the same slots. */
    @ParameterizedTest
    @CsvSource({"'', 0", "123456789, 12739", "foo, 12182", "bar, 5061", "hello, 866", "user:{42}:name, 8000", "42, 8000"
    })
    void aKeyHasTheSlotThatRedisGivesIt(String key, int slot) {
        assertThat(slot(key)).isEqualTo(slot);
    }

    @ParameterizedTest
    @CsvSource({
        "user:{42}:name, 42",
        "{a}b, a",
        "x{a}{b}, a",
        "{{a}, {a",
        "}{a}, a",
        "{a}}, a",
    })
    void keysWithATagAreHashedByTheTag(String key, String tag) {
        assertThat(slot(key)).isEqualTo(crc(tag) % KeyHash.SLOTS);
    }

    @ParameterizedTest
    @CsvSource({"{}", "{}{a}", "a{b", "a}b", "}a{", "{", "}", "plain", "a{}b{c}"})
    void keysWithoutATagAreHashedWhole(String key) {
        assertThat(slot(key)).isEqualTo(crc(key) % KeyHash.SLOTS);
    }

    @Test
    void keysSpreadEvenlyOverAsManyPartitionsAsATableCanHave() {
        int partitions = KeyHash.BUCKETS;
        var keys = new int[partitions];
        for (int i = 0; i < 1000 * partitions; i++) {
            keys[NewTables.partitionOf(("user:" + i).getBytes(UTF_8), partitions)]++;
        }
        for (int count : keys) {
            // A random hash has a standard deviation of 32 here.
            assertThat(count).isBetween(800, 1200);
        }
    }

    private static int slot(String key) {
        return KeyHash.slotOf(key.getBytes(UTF_8));
    }

    private static int crc(String text) {
        var bytes = text.getBytes(UTF_8);
        return KeyHash.crc16(bytes, 0, bytes.length);
    }
}

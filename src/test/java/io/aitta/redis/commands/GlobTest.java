package io.aitta.redis.commands;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.CpuTime;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GlobTest {
    @ParameterizedTest
    @CsvSource({
        "*, anything, true",
        "h?llo, hello, true",
        "h?llo, hllo, false",
        "h*llo, heeeello, true",
        "h*llo, hello!, false",
        "h[ae]llo, hallo, true",
        "h[ae]llo, hillo, false",
        "h[^e]llo, hallo, true",
        "h[^e]llo, hello, false",
        "h[a-c]llo, hbllo, true",
        "h[c-a]llo, hbllo, true",
        "h[a-c]llo, hdllo, false",
        "h\\*llo, h*llo, true",
        "h\\*llo, hello, false",
        "a*b*c, aXbYbZc, true",
        "a*b*c, aXbYbZ, false",
        "[a, a, true",
        "[\\]a]?, ]x, true",
        "[^\\]a]?, ]x, false",
        "[, a, false",
        "[b-df]x, ax, false",
        "[b-df]x, bx, true",
        "[b-df]x, dx, true",
        "[b-df]x, ex, false",
        "[b-df]x, fx, true",
        "[b-df]x, gx, false",
        "?[^a], \u00ff\u00ff, true",
        "a\\, a\\, true",
        "foo*, foo, true",
    })
    void keysMatchAsInRedis(String pattern, String key, boolean matches) {
        assertThat(new Glob(bytes(pattern)).matches(bytes(key))).isEqualTo(matches);
    }

    @ParameterizedTest
    @CsvSource({"session:*, session:", "a\\*b?c, a*b", "x[ab], x", "whole, whole", "*, ''"})
    void thePrefixOfAPatternIsCommonToAllItsMatches(String pattern, String prefix) {
        assertThat(new Glob(bytes(pattern)).prefix()).isEqualTo(bytes(prefix));
    }

    @Test
    void aCommandAtAPortHasALimitForAllItsNamesTogether() {
        var name = ByteString.copyFromUtf8("a".repeat(20_000));
        var names = Collections.nCopies(10, name);
        var costly = new Glob(("*" + "a".repeat(1_500) + "b").getBytes(UTF_8)).limitedMatcher();
        assertThat(costly.test(name)).isFalse();
        assertThatThrownBy(() -> names.forEach(costly::test)).hasMessageContaining("takes too long to match");
        assertThat(names).noneMatch(new Glob("*aab".getBytes(UTF_8)).limitedMatcher());
    }

    @Test
    void noPatternTakesLong() {
        var glob = new Glob(bytes("a*a*a*a*a*a*a*a*a*a*a*a*a*b"));
        var took = CpuTime.of(
                () -> assertThat(glob.matches(bytes("a".repeat(10_000)))).isFalse());
        assertThat(took).isLessThan(Duration.ofSeconds(5));
    }

    @Test
    void aLongSetTakesNoLongerThanAShortOne() {
        var glob = new Glob(bytes("*[" + "b".repeat(Glob.MAX_BYTES - 3) + "]"));
        byte[] key = bytes("a".repeat(1_000));
        var took = CpuTime.of(() -> {
            for (int i = 0; i < 5_000; i++) {
                assertThat(glob.matches(key)).isFalse();
            }
        });
        assertThat(took).isLessThan(Duration.ofSeconds(5));
    }

    @Test
    void aPatternHasALimit() {
        assertThatThrownBy(() -> new Glob(new byte[Glob.MAX_BYTES + 1]))
                .isInstanceOf(RedisException.class)
                .hasMessage("ERR pattern exceeds maximum allowed size (4,096 bytes)");
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }
}

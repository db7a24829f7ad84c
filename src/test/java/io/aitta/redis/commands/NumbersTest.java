package io.aitta.redis.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class NumbersTest {
    @ParameterizedTest
    @ValueSource(longs = {0, 1, -1, 10, 9_999_999_999L, Long.MAX_VALUE, Long.MIN_VALUE})
    void validNumbersAreParsed(long number) {
        assertThat(Numbers.read(ByteString.copyFromUtf8(Long.toString(number)))).hasValue(number);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "-",
                "+1",
                " 1",
                "1 ",
                "01",
                "-0",
                "1.0",
                "9223372036854775808",
                "-9223372036854775809",
                "99999999999999999999",
                "123456789012345678901"
            })
    void numbersThatRedisRejectsAreRejected(String text) {
        assertThat(Numbers.read(ByteString.copyFromUtf8(text))).isEmpty();
    }

    @Test
    void decimalsAreFiniteAndHaveDigits() {
        for (String text : new String[] {"1", "-1.5", "+3.0", ".5", "1.", "5e3", "1.5E-3"}) {
            assertThat(Numbers.decimal(text, "infinite")).isEqualTo(text);
        }
        for (String text : new String[] {"", ".", "a", "1 ", " 1", "1e", "nan", "0x10"}) {
            assertThatThrownBy(() -> Numbers.decimal(text, "infinite")).hasMessage("ERR value is not a valid float");
        }
        assertThatThrownBy(() -> Numbers.decimal("+inf", "infinite")).hasMessage("infinite");
    }
}

package io.aitta.common.keys;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import com.google.protobuf.ByteString;
import io.aitta.common.UserSyntax;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KeyPrefixesTest {
    private static KeyPrefixes of(String... prefixes) {
        return KeyPrefixes.of(Stream.of(prefixes).map(ByteString::copyFromUtf8).toList());
    }

    @Test
    void aPrefixThatAnotherIncludesIsDropped() {
        assertThat(of("b", "a:1", "a:", "a:").list()).isEqualTo(List.of(copyFromUtf8("a:"), copyFromUtf8("b")));
        assertThat(of("a", "").isAll()).isTrue();
    }

    @Test
    void aScanIsNarrowedToWhereTheIncludedKeysAre() {
        var prefixes = of("app:a:", "app:b:", "cart:");
        assertThat(prefixes.narrow(copyFromUtf8("cart:4"))).contains(copyFromUtf8("cart:4"));
        assertThat(prefixes.narrow(copyFromUtf8("c"))).contains(copyFromUtf8("cart:"));
        assertThat(prefixes.narrow(copyFromUtf8("a"))).contains(copyFromUtf8("app:"));
        assertThat(prefixes.narrow(copyFromUtf8("app:c"))).isEmpty();
        assertThat(of("ab1", "ab2", "ab3").narrow(ByteString.EMPTY)).contains(copyFromUtf8("ab"));
    }

    @Test
    void everyByteCanBeWrittenInAGrant() {
        for (int value = 0; value < 256; value++) {
            var prefix = ByteString.copyFrom(new byte[] {'a', (byte) value});
            UserSyntax.checkGrant("read-only:t/" + KeyPrefixes.prefixText(prefix));
            assertThat(KeyPrefixes.parsePrefix(KeyPrefixes.prefixText(prefix))).isEqualTo(prefix);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "read-write:t/cart:*, has no wildcard",
        "read-write:t/, is not a key prefix",
        "read-write:t/50%, is not a key prefix",
        "read-write:/cart:, is not a table pattern",
        "admin:t/cart:, is for whole tables"
    })
    void aGrantThatWouldNotDoWhatItSeemsToIsRejected(String grant, String why) {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> UserSyntax.checkGrant(grant))
                .withMessageContaining(why);
    }
}

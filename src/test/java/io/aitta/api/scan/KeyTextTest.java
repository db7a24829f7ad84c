package io.aitta.api.scan;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

class KeyTextTest {
    @Property
    void anyBytesRoundTrip(@ForAll byte[] bytes) {
        var key = ByteString.copyFrom(bytes);
        assertThat(KeyText.read(KeyText.write(key, 10_000), "prefix")).isEqualTo(key);
    }

    @Property
    void anyTextRoundTrips(@ForAll String text) {
        var key = ByteString.copyFromUtf8(text);
        assertThat(KeyText.read(KeyText.write(key, 10_000), "prefix")).isEqualTo(key);
    }

    @Example
    void textIsShownUnchangedAndOtherBytesAreEscaped() {
        assertThat(KeyText.write(ByteString.copyFromUtf8("käse\\42"), 100)).isEqualTo("käse\\\\42");
        assertThat(KeyText.write(ByteString.copyFrom(new byte[] {0, 'a', -1}), 100))
                .isEqualTo("\\x00a\\xff");
        assertThat(KeyText.write(ByteString.copyFromUtf8("a\nb"), 100)).isEqualTo("a\nb");
    }

    @Example
    void joinedEmojiAndWordsAreText() {
        String family = "👩\u200d👩\u200d👧";
        String rainbowFlag = "🏳\ufe0f\u200d🌈";
        String scotland = "🏴\udb40\udc67\udb40\udc62\udb40\udc73\udb40\udc63\udb40\udc74\udb40\udc7f";
        String persian = "\u0645\u06cc\u200c\u0631\u0648\u0645";
        for (String text : new String[] {family, rainbowFlag, scotland, persian, "<p>\r\n\tx</p>"}) {
            assertThat(KeyText.write(ByteString.copyFromUtf8("k:" + text), 100)).isEqualTo("k:" + text);
        }
    }

    @Example
    void onlyTheInvisibleCharactersOfATextAreEscaped() {
        assertThat(KeyText.write(ByteString.copyFromUtf8("ad\u200dmin ä\u202e \u001b ä\udb40\udc67"), 100))
                .isEqualTo("ad\\xe2\\x80\\x8dmin ä\\xe2\\x80\\xae \\x1b ä\\xf3\\xa0\\x81\\xa7");
        assertThat(KeyText.write(ByteString.fromHex("e282c3a4f09f"), 100)).isEqualTo("\\xe2\\x82ä\\xf0\\x9f");
    }

    @Example
    void truncatedTextEndsWithAWholeCharacter() {
        assertThat(KeyText.write(ByteString.copyFromUtf8("aä€"), 3)).isEqualTo("aä");
        assertThat(KeyText.write(ByteString.copyFromUtf8("aä€"), 5)).isEqualTo("aä");
        assertThat(KeyText.write(ByteString.copyFromUtf8("aä€"), 6)).isEqualTo("aä€");
        assertThat(KeyText.write(ByteString.copyFromUtf8("aä€"), 2)).isEqualTo("a");
    }

    @Example
    void anInvalidEscapeSequenceIsRejected() {
        for (String wrong : new String[] {"\\", "a\\n", "\\x4", "\\xg0"}) {
            assertThatThrownBy(() -> KeyText.read(wrong, "prefix")).hasMessageContaining("x and two hex digits");
        }
    }
}

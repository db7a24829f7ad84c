package io.aitta.redis.json;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.ByteString;
import com.google.re2j.Pattern;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A loop in RE2/J cannot be interrupted, so the tests run on threads of their own. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class RegexTest {
    @Test
    void aWideRangeMayIgnoreCase() {
        assertThat(finds("(?i)^[a-zÀ-ỹ]+$", "NGUYỄN")).isTrue();
        assertThat(finds("(?i)^[a-zÀ-ỹ]+$", "nguyễn 2")).isFalse();
        assertThat(finds("(?si:[^\\x{c0}-\\x{1ef9}])", "Ễ")).isFalse();
    }

    /** Fails on a JDK whose Unicode version has further letters that RE2/J cannot fold. */
    @Test
    void everyLetterIsFoldedOrRejected() {
        for (int c = 0; c <= Character.MAX_CODE_POINT; c++) {
            String letter = Character.toString(c);
            boolean hasCase = Character.toLowerCase(c) != c || Character.toUpperCase(c) != c;
            if (hasCase && RegexTranslation.UNFOLDABLE.matchesNoneOf(letter)) {
                assertThat(finds("(?i)" + letter + "[0" + letter + "]", "!ᲀ" + letter + letter))
                        .as(letter)
                        .isTrue();
            }
        }
        for (String source : List.of("ᲀ", "\\ᲀ", "\\x{001C80}", "[ᲀ]", "[a-ᲈ]", "[À-ỹ]")) {
            assertThatThrownBy(() -> finds("(?i)" + source, "ᲀ")).hasMessageContaining("remove the flag i");
            assertThat(finds(source, "ᲀ")).isTrue();
        }
    }

    @Test
    void costlyExpressionsAreRejectedBeforeTheyAreCompiled() {
        for (String source : List.of("[!-[:]((a{999}){999}){999}:]", "(?i)[" + "ᴀ-ｚ".repeat(330) + "]")) {
            assertThatThrownBy(() -> Regex.check(source)).isInstanceOf(JsonException.Limit.class);
        }
    }

    @Test
    void aStackOverflowFailsOnlyTheRequest() {
        assertThat(finds("a{0,9}z", "az")).isTrue();
        var deep = new FutureTask<>(() -> finds("a{0,1000}b{0,990}z", "az"));
        new Thread(null, deep, "small-stack", 1).start();
        assertThatThrownBy(deep::get).hasMessageContaining("use smaller counts");
    }

    @Test
    void theSyntaxCheckCompilesNothingCostly() {
        assertThat(RegexTranslation.of("(?i)[À-ỹ]{999}\\w\\pL\\pL").outline()).isEqualTo("(?i)[a]{1}\\w\\pL\\d");
    }

    @Test
    void theTranslationKeepsTheMeaningAndTheErrorsOfAnExpression() {
        String[] tokens = ("a b Z 0 , - - ^ $ . [ [ [^ ] ] ] ( ) (?i) (?: | * ? { } {2} {0,} {2,1} {01} : [:alpha:] \\"
                        + " \\d \\W \\b \\pL \\p{Lu} \\pX \\x61 \\x{5d} \\141 \\1 \\n")
                .split(" ", -1);
        var random = new Random(1);
        for (int i = 0; i < 20_000; i++) {
            String source = random.ints(1 + i % 7, 0, tokens.length)
                    .mapToObj(token -> tokens[token])
                    .collect(Collectors.joining());
            var rejection = catchThrowable(() -> Regex.check(source));
            if (catchThrowable(() -> Pattern.compile(source)) != null) {
                assertThat(rejection).as(source).isInstanceOf(JsonException.class);
            } else if (rejection != null) {
                assertThat(rejection.getMessage()).as(source).containsAnyOf("combines classes", "group of flags");
            } else {
                var translated = Regex.compile(source);
                var original = Pattern.compile(source);
                for (String text : List.of("", "a", "B", "-", "]", "^", "aab", "Z0:")) {
                    assertThat(translated.isFoundIn(string(text)))
                            .as("%s in %s", source, text)
                            .isEqualTo(original.matcher(text).find());
                }
            }
        }
    }

    private static boolean finds(String source, String text) {
        return Regex.compile(source).isFoundIn(string(text));
    }

    private static JsonValue string(String text) {
        return JsonValue.ofCanonical(ByteString.copyFromUtf8('"' + text + '"'), JsonBudget.unlimited());
    }
}

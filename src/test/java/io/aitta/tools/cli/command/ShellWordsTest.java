package io.aitta.tools.cli.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;

class ShellWordsTest {
    @Test
    void blanksSeparateWordsExceptInQuotes() {
        assertThat(ShellWords.split("  set   a\tb ")).containsExactly("set", "a", "b");
        assertThat(ShellWords.split("a 'b c' \"d e\" f\\ g")).containsExactly("a", "b c", "d e", "f g");
        assertThat(ShellWords.split("a'b'\"c\"d")).containsExactly("abcd");
        assertThat(ShellWords.split("'' \"\"")).containsExactly("", "");
    }

    @Test
    void aBackslashIsLiteralInSingleQuotesAndMostlyInDoubleQuotes() {
        assertThat(ShellWords.split("'a\\b' \"a\\b\" \"q\\\"q\" \"b\\\\b\" \\'x"))
                .containsExactly("a\\b", "a\\b", "q\"q", "b\\b", "'x");
    }

    @Test
    void aHashStartsACommentOnlyAtTheStartOfALine() {
        assertThat(ShellWords.split("  # set a b")).isEmpty();
        assertThat(ShellWords.split("")).isEmpty();
        assertThat(ShellWords.split("get #1")).containsExactly("get", "#1");
    }

    @Test
    void aQuotedWordRoundTrips() {
        assertThat(ShellWords.quote("10.0.0.1:7401,a:1")).isEqualTo("10.0.0.1:7401,a:1");
        for (String word : List.of("", "a b", "[::1]:7401", "it's", "a\\b", "\"q\"", "$HOME")) {
            assertThat(ShellWords.split("x " + ShellWords.quote(word))).containsExactly("x", word);
        }
    }

    @Test
    void anUnclosedQuoteIsReported() {
        for (String line : List.of("'a", "a \"b", "\"\\\"")) {
            assertThatThrownBy(() -> ShellWords.split(line)).as(line).hasMessageContaining("is not closed");
        }
        assertThatThrownBy(() -> ShellWords.split("a\\")).hasMessageContaining("ends with a backslash");
    }
}

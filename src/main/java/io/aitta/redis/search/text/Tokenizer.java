package io.aitta.redis.search.text;

import com.google.common.collect.AbstractIterator;
import io.aitta.redis.search.schema.LetterCase;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Divides a text into lower-case words. ASCII punctuation other than the underscore separates words, and so do spaces
 * and control characters. A backslash makes the next character part of the word. Stop words are skipped.
 */
public final class Tokenizer {

    private final String text;
    private final Set<String> stopWords;
    private int offset;

    public Tokenizer(String text, Set<String> stopWords) {
        this.text = text;
        this.stopWords = stopWords;
    }

    /** Whether a character is part of a word without an escape. All characters beyond ASCII are. */
    public static boolean isWordCharacter(int c) {
        return c >= 128 || c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    }

    /** The form in which a word is indexed and searched. */
    public static String normalize(String word) {
        return LetterCase.lower(word);
    }

    /** The words of a text. Each iteration reads the text again. */
    static Iterable<String> words(String text, Set<String> stopWords) {
        return () -> new AbstractIterator<>() {
            private final Tokenizer tokenizer = new Tokenizer(text, stopWords);

            @Override
            protected @Nullable String computeNext() {
                String word = tokenizer.next();
                return word == null ? endOfData() : word;
            }
        };
    }

    /** Returns the next word, or null at the end of the text. */
    public @Nullable String next() {
        while (offset < text.length()) {
            String word = readWord();
            if (!word.isEmpty() && !stopWords.contains(word)) {
                return word;
            }
        }
        return null;
    }

    /** Reads up to and including the next separator. */
    private String readWord() {
        int start = offset;
        StringBuilder escaped = null;
        for (; offset < text.length(); offset++) {
            char c = text.charAt(offset);
            if (c == '\\') {
                escaped = (escaped == null ? new StringBuilder() : escaped).append(text, start, offset);
                start = ++offset;
            } else if (!isWordCharacter(c)) {
                break;
            }
        }
        String rest = text.substring(start, Math.min(offset++, text.length()));
        return normalize(escaped == null ? rest : escaped.append(rest).toString());
    }
}

package io.aitta.redis.search.schema;

import java.util.Locale;

/**
 * Changes the case of a client's text in linear time, and of each letter without regard to its neighbors. The methods
 * of {@link String} take quadratic time for letters that become longer, and for the Greek sigma: hours for a few MiB.
 */
public final class LetterCase {

    private LetterCase() {}

    public static String lower(String text) {
        // These are the only two letters for which String has special rules in the root locale.
        return text.replace("\u0130", "i\u0307").replace('\u03a3', '\u03c3').toLowerCase(Locale.ROOT);
    }

    public static String upper(String text) {
        var upper = new StringBuilder(text.length());
        text.codePoints()
                .forEach(letter -> upper.append(Character.toString(letter).toUpperCase(Locale.ROOT)));
        return upper.toString();
    }
}

package io.aitta.tools.cli;

import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import org.jline.utils.Levenshtein;

/** Suggests names for an unknown word: names within an edit distance of two, and names that start with the word. */
final class Suggestions {
    private static final int MAX_TYPOS = 2;
    private static final int MAX = 3;

    private Suggestions() {}

    /** Returns at most three names, the closest first. */
    static List<String> of(String word, Collection<String> names) {
        String typed = word.toLowerCase(Locale.ROOT);
        return names.stream()
                .filter(name -> isClose(typed, name))
                .sorted(Comparator.comparingInt(name -> Levenshtein.distance(typed, name)))
                .limit(MAX)
                .toList();
    }

    private static boolean isClose(String typed, String name) {
        boolean begun = typed.length() >= 3 && name.startsWith(typed);
        return begun || Levenshtein.distance(typed, name) <= Math.min(MAX_TYPOS, name.length() - 1);
    }
}

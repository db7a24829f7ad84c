package io.aitta.tools.transfer;

import com.google.common.base.CharMatcher;
import io.aitta.common.OutsideText;
import java.util.Collection;
import java.util.Locale;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** The names of CSV columns and JSON fields, which people spell in several ways. */
final class FieldNames {
    private static final CharMatcher BETWEEN_WORDS = CharMatcher.whitespace().or(CharMatcher.is('-'));
    private static final int MAX_LISTED = 12;

    private FieldNames() {}

    /** Turns "Remaining Millis" into "remaining_millis". */
    static String normalize(String name) {
        return BETWEEN_WORDS
                .collapseFrom(CharMatcher.whitespace().trimFrom(name), '_')
                .toLowerCase(Locale.ROOT);
    }

    static boolean areAlike(String one, String other) {
        return normalize(one).equals(normalize(other));
    }

    /** Returns the name that is spelled as the wanted one, or else the only one that is alike; null if there is none. */
    static @Nullable String find(String wanted, Collection<String> names) {
        if (names.contains(wanted)) {
            return wanted;
        }
        var alike = names.stream().filter(name -> areAlike(wanted, name)).toList();
        return alike.size() == 1 ? alike.getFirst() : null;
    }

    /** Formats names for a message. */
    static String list(Collection<String> names) {
        String first = names.stream().limit(MAX_LISTED).map(OutsideText::quoted).collect(Collectors.joining(", "));
        return names.isEmpty() ? "no fields" : first + (names.size() > MAX_LISTED ? ", ..." : "");
    }
}

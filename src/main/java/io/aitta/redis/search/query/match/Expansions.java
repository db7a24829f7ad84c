package io.aitta.redis.search.query.match;

import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.query.syntax.Node.Form;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.apache.lucene.index.IndexReader;
import org.apache.lucene.index.Terms;
import org.apache.lucene.index.TermsEnum;
import org.apache.lucene.util.BytesRef;
import org.apache.lucene.util.StringHelper;
import org.apache.lucene.util.automaton.CompiledAutomaton;
import org.apache.lucene.util.automaton.LevenshteinAutomata;
import org.jspecify.annotations.Nullable;

/** Finds all terms of an index that match a prefix, a suffix, a pattern or a fuzzy word. Redis stops at 200. */
final class Expansions {

    /** The heap size of a term in a set and in a query, in addition to its bytes. */
    private static final int TERM_BYTES = 128;

    /** Bounds the time of one comparison with a term. */
    private static final int MAX_PATTERN_BYTES = 1024;

    /** The automaton of a longer word takes longer to build than it saves. */
    private static final int MAX_AUTOMATON_BYTES = 64;

    private static final int ANY_CHARACTER = -1;
    private static final int ANY_TEXT = -2;

    private final BytesRef prefix;
    private final Predicate<BytesRef> test;

    /** Null if the terms that begin with {@link #prefix} are scanned. */
    private final @Nullable CompiledAutomaton automaton;

    /** @param form neither EXACT nor STEMMED */
    Expansions(BytesRef pattern, Form form) {
        if (form != Form.PREFIX && pattern.length > MAX_PATTERN_BYTES) {
            throw RedisException.tooLarge("a pattern or fuzzy word", MAX_PATTERN_BYTES);
        }
        String text = text(pattern);
        int edits = List.of(Form.FUZZY_1, Form.FUZZY_2, Form.FUZZY_3).indexOf(form) + 1;
        boolean hasAutomaton = edits > 0
                && edits <= LevenshteinAutomata.MAXIMUM_SUPPORTED_DISTANCE
                && pattern.length <= MAX_AUTOMATON_BYTES;
        automaton = hasAutomaton
                ? new CompiledAutomaton(new LevenshteinAutomata(text, false).toAutomaton(edits), true, false)
                : null;
        int[] characters =
                form == Form.WILDCARD ? wildcard(text) : text.codePoints().toArray();
        prefix = form == Form.PREFIX ? pattern : form == Form.WILDCARD ? literalStart(pattern) : new BytesRef();
        test = switch (form) {
            case PREFIX -> term -> true;
            case SUFFIX -> term -> StringHelper.endsWith(term, pattern);
            case INFIX -> term -> contains(term, pattern);
            case WILDCARD -> term -> matches(characters, text(term).codePoints().toArray());
            default ->
                term -> term.length > 0
                        && isWithin(edits, characters, text(term).codePoints().toArray());
        };
    }

    SortedSet<BytesRef> in(IndexReader reader, List<String> fields, QueryBudget budget) throws IOException {
        var found = new TreeSet<BytesRef>();
        for (var leaf : reader.leaves()) {
            for (String field : fields) {
                var terms = Terms.getTerms(leaf.reader(), field);
                var candidates = automaton == null ? terms.iterator() : automaton.getTermsEnum(terms);
                var term = first(candidates);
                for (; term != null && StringHelper.startsWith(term, prefix); term = candidates.next()) {
                    budget.checkTime();
                    if (test.test(term) && found.add(BytesRef.deepCopyOf(term))) {
                        budget.hold(TERM_BYTES + 2L * term.length);
                    }
                }
            }
        }
        return found;
    }

    private @Nullable BytesRef first(TermsEnum terms) throws IOException {
        if (prefix.length == 0) {
            return terms.next();
        }
        return terms.seekCeil(prefix) == TermsEnum.SeekStatus.END ? null : terms.term();
    }

    /** Unlike {@link BytesRef#utf8ToString}, this accepts the bytes of a tag that is not UTF-8. */
    private static String text(BytesRef term) {
        return new String(term.bytes, term.offset, term.length, StandardCharsets.UTF_8);
    }

    private static boolean contains(BytesRef term, BytesRef part) {
        for (int at = term.offset; at + part.length <= term.offset + term.length; at++) {
            if (Arrays.equals(term.bytes, at, at + part.length, part.bytes, part.offset, part.offset + part.length)) {
                return true;
            }
        }
        return false;
    }

    private static BytesRef literalStart(BytesRef pattern) {
        int length = 0;
        while (length < pattern.length && "*?\\".indexOf(pattern.bytes[pattern.offset + length]) < 0) {
            length++;
        }
        return new BytesRef(pattern.bytes, pattern.offset, length);
    }

    private static int[] wildcard(String pattern) {
        int[] characters = pattern.codePoints().toArray();
        int length = 0;
        for (int i = 0; i < characters.length; i++) {
            int c = characters[i];
            boolean isEscape = c == '\\' && i + 1 < characters.length;
            characters[length++] = isEscape ? characters[++i] : c == '*' ? ANY_TEXT : c == '?' ? ANY_CHARACTER : c;
        }
        return Arrays.copyOf(characters, length);
    }

    /** After a mismatch, only the latest star needs to take one more character. */
    private static boolean matches(int[] pattern, int[] text) {
        int next = 0;
        int star = -1;
        int starEnd = 0;
        for (int at = 0; at < text.length; ) {
            if (next < pattern.length && pattern[next] == ANY_TEXT) {
                star = next++;
                starEnd = at;
            } else if (next < pattern.length && (pattern[next] == ANY_CHARACTER || pattern[next] == text[at])) {
                next++;
                at++;
            } else if (star >= 0) {
                next = star + 1;
                at = ++starEnd;
            } else {
                return false;
            }
        }
        return Arrays.stream(pattern, next, pattern.length).allMatch(c -> c == ANY_TEXT);
    }

    /** Whether the Levenshtein distance of two words is at most {@code edits}. */
    private static boolean isWithin(int edits, int[] one, int[] other) {
        if (Math.abs(one.length - other.length) > edits) {
            return false;
        }
        int[] row = new int[other.length + 1];
        Arrays.setAll(row, i -> i);
        for (int c : one) {
            int diagonal = row[0]++;
            for (int i = 1; i < row.length; i++) {
                int replaced = diagonal + (c == other[i - 1] ? 0 : 1);
                diagonal = row[i];
                row[i] = Math.min(replaced, Math.min(row[i], row[i - 1]) + 1);
            }
        }
        return row[other.length] <= edits;
    }
}

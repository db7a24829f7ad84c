package io.aitta.redis.json;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A path in the language of Redis 8.0 to 8.8, which differs from RFC 9535. A path that begins with {@code $} selects
 * any number of values. Any other path is a <em>legacy path</em>: it selects in the same way, but commands reply with
 * one value instead of an array. docs/building/json.md has the syntax. Immutable.
 */
public final class JsonPath {
    /** The legacy path of the whole document, which is the default of the commands. */
    public static final JsonPath LEGACY_ROOT = parse(".");

    /** In characters. The receiving node parses a path on a thread of its port, without a time limit. */
    public static final int MAX_LENGTH = 64 << 10;

    /** An estimate of the most heap that a parsed path takes for each character of its text. */
    public static final int BYTES_PER_CHARACTER = 64;

    /** The heap size of a match in a list. */
    private static final int MATCH_BYTES = 32;

    /**
     * A selected value.
     *
     * @param parent the match of the container that holds the value; null for the root
     * @param depth the number of containers around the value
     */
    public record Match(JsonValue value, @Nullable Match parent, int depth) {
        Match child(JsonValue child) {
            return new Match(child, this, depth + 1);
        }
    }

    private final String text;
    private final boolean isLegacy;
    private final List<Selector> selectors;

    private JsonPath(String text, boolean isLegacy, List<Selector> selectors) {
        this.text = text;
        this.isLegacy = isLegacy;
        this.selectors = selectors;
    }

    /** @throws JsonException if the path is invalid */
    public static JsonPath parse(String text) {
        if (text.equals("$") || text.equals(".")) {
            return new JsonPath(text, text.equals("."), List.of());
        }
        boolean isLegacy = !text.startsWith("$.") && !text.startsWith("$[");
        String prefix = !isLegacy ? "" : text.startsWith(".") ? "$" : "$.";
        return new JsonPath(text, isLegacy, PathParser.parse(prefix + text));
    }

    /** Parses a path of a search index or query. There, {@code $a} means {@code $.a}, and not the member "$a". */
    public static JsonPath parseForSearch(String text) {
        return text.startsWith("$") ? new JsonPath(text, false, PathParser.parse(text)) : parse(text);
    }

    public boolean isLegacy() {
        return isLegacy;
    }

    public boolean isRoot() {
        return selectors.isEmpty();
    }

    /** Whether the path has only single names and indexes, so that it selects at most one value. */
    public boolean isStatic() {
        return selectors.stream().allMatch(Selector::isStatic);
    }

    /** The name in the last selector of a static path; empty if that selector is an index. Not for the root. */
    public Optional<String> lastName() {
        return selectors.get(selectors.size() - 1) instanceof Selector.Names last
                ? Optional.of(last.names().get(0))
                : Optional.empty();
    }

    /** The values that the path selects without its last selector. Not for the root. */
    public List<Match> parents(JsonValue root) {
        return matches(selectors.subList(0, selectors.size() - 1), root);
    }

    /** The selected values, in the order in which Redis lists them. A union may select a value several times. */
    public List<JsonValue> select(JsonValue root) {
        return matches(root).stream().map(Match::value).toList();
    }

    /** The first value of {@link #select}, without looking for the others. */
    public Optional<JsonValue> first(JsonValue root) {
        var found = new ArrayList<JsonValue>(1);
        anyMatch(selectors, 0, new Match(root, null, 0), root, match -> found.add(match.value));
        return found.stream().findFirst();
    }

    /** Like {@link #select}, for commands that edit the document. */
    public List<Match> matches(JsonValue root) {
        return matches(selectors, root);
    }

    private static List<Match> matches(List<Selector> selectors, JsonValue root) {
        var matches = new ArrayList<Match>();
        anyMatch(selectors, 0, new Match(root, null, 0), root, match -> {
            root.budget().hold(MATCH_BYTES);
            return !matches.add(match);
        });
        return matches;
    }

    /**
     * Applies the selectors from {@code index} on, depth first, until a match passes the test. Each selector enters a
     * child or precedes one that does, so the depth of the document bounds the recursion.
     */
    static boolean anyMatch(List<Selector> selectors, int index, Match at, JsonValue root, Predicate<Match> test) {
        root.budget().step();
        return index == selectors.size()
                ? test.test(at)
                : selectors.get(index).anyMatch(at, root, next -> anyMatch(selectors, index + 1, next, root, test));
    }

    /** The path as the client has written it. */
    @Override
    public String toString() {
        return text;
    }
}

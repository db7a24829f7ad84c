package io.aitta.redis.search.query;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Random documents, and random queries that decide by themselves which documents they match. It shares no code with the server. */
final class Model {
    static final int DIMENSIONS = 3;

    /** The words of texts, with their stems. */
    private static final Map<String, String> STEMS = Map.of(
            "run", "run", "running", "run", "runs", "run", "cat", "cat", "cats", "cat", "cart", "cart", "dog", "dog",
            "dogma", "dogma", "größe", "größe", "x9", "x9");

    private static final List<String> WORDS = STEMS.keySet().stream().sorted().toList();
    private static final List<String> TAGS = List.of("red", "dark red", "reed", "a-b", "the", "42");

    /**
     * A document. Its title is stemmed, and its body is not.
     *
     * @param price null if it is missing, like the vector and the point
     */
    record Document(
            String key,
            List<String> title,
            List<String> body,
            List<String> tags,
            Integer price,
            float[] vector,
            int[] point) {

        List<String> words() {
            return Stream.concat(title.stream(), body.stream()).toList();
        }

        float distanceTo(float[] target) {
            return (float) IntStream.range(0, DIMENSIONS)
                    .mapToDouble(i -> Math.pow(vector[i] - target[i], 2))
                    .sum();
        }
    }

    /** @param text is in parentheses unless no operator can divide it */
    record Query(String text, Predicate<Document> test) {}

    private final Random random;

    Model(Random random) {
        this.random = random;
    }

    static String schema(boolean isJson, String algorithm, boolean isSortable) {
        String sortable = isSortable ? " SORTABLE" : "";
        return (isJson ? "ON JSON" : "ON HASH") + " SCHEMA "
                + Stream.of(
                                "title TEXT WEIGHT 2",
                                "body TEXT NOSTEM",
                                "tags TAG SEPARATOR ,",
                                "name TAG" + sortable,
                                "price NUMERIC INDEXMISSING" + sortable,
                                "place GEO",
                                "vector VECTOR " + algorithm + " 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2")
                        .map(field -> isJson ? "$." + field.split(" ")[0] + " AS " + field : field)
                        .collect(Collectors.joining(" "));
    }

    Document document(String key) {
        return new Document(
                key,
                some(WORDS, 4),
                some(WORDS, 6),
                some(TAGS, 3),
                random.nextInt(6) == 0 ? null : random.nextInt(-5, 6),
                random.nextInt(6) == 0 ? null : vector(),
                random.nextInt(3) == 0 ? null : new int[] {random.nextInt(-3, 4), 0});
    }

    /** Small integers, so that distances are exact. */
    float[] vector() {
        return new float[] {random.nextInt(-4, 5), random.nextInt(-4, 5), random.nextInt(-4, 5)};
    }

    /** Writes a document, with random case, punctuation and stop words, none of which may matter. */
    void write(SearchFixture fixture, Document document) {
        var fields = new ArrayList<Object>(List.of("name", document.key()));
        fields.addAll(List.of("title", text(document.title()), "body", text(document.body())));
        fields.addAll(List.of("tags", anyCase(String.join(pick(List.of(",", " , ")), document.tags()))));
        fields.addAll(document.price() == null ? List.of() : List.of("price", document.price()));
        fields.addAll(document.vector() == null ? List.of() : List.of("vector", document.vector()));
        fields.addAll(document.point() == null ? List.of() : List.of("place", document.point()[0] + ",0"));
        fixture.write("DEL", document.key());
        if (!fixture.schema.isJson()) {
            fields.addAll(0, List.of("HSET", document.key()));
            fixture.write(fields.toArray());
            return;
        }
        var members = new ArrayList<String>();
        for (int i = 0; i < fields.size(); i += 2) {
            var value = fields.get(i + 1);
            members.add("\"" + fields.get(i) + "\":"
                    + (value instanceof float[] v
                            ? Arrays.toString(v)
                            : value instanceof String ? "\"" + value + "\"" : value));
        }
        fixture.write("JSON.SET", document.key(), "$", "{" + String.join(",", members) + "}");
    }

    private String text(List<String> words) {
        return words.stream()
                .map(word -> anyCase(word) + pick(List.of(" ", " ", ", ", "-", " the ", ". ")))
                .collect(Collectors.joining());
    }

    private String anyCase(String text) {
        return random.nextInt(4) == 0 && !text.contains("ß") ? text.toUpperCase(Locale.ROOT) : text;
    }

    /** @param target the value of the parameter {@code $v} */
    Query query(int depth, int dialect, float[] target) {
        if (depth == 0 || random.nextInt(4) == 0) {
            return leaf(dialect, target);
        }
        var one = query(depth - 1, dialect, target);
        var other = query(depth - 1, dialect, target);
        return switch (random.nextInt(7)) {
            case 0, 1 -> new Query("(" + one.text + " " + other.text + ")", one.test.and(other.test));
            case 2, 3 -> new Query("(" + one.text + " | " + other.text + ")", one.test.or(other.test));
            case 4 -> new Query("(-" + one.text + ")", one.test.negate());
            case 5 -> new Query("(" + one.text + " ~" + other.text + ")", one.test);
            default -> new Query("((" + one.text + ")=>{$weight: 3})", one.test);
        };
    }

    private Query leaf(int dialect, float[] target) {
        int low = random.nextInt(-6, 6);
        int high = low + random.nextInt(6);
        int radius = random.nextInt(40);
        return switch (random.nextInt(dialect == 1 ? 9 : 13)) {
            case 0, 1, 2 -> word(dialect);
            case 3 -> proximity();
            case 4, 5 -> tags();
            case 6 -> price("@price:[" + low + " " + high + "]", price -> price >= low && price <= high);
            case 7 -> price("@price:[(" + low + " +inf]", price -> price > low);
            // A degree at the equator is 111 km.
            case 8 ->
                new Query(
                        "@place:[" + low + " 0 " + (radius / 10 * 111 + 50) + " km]",
                        document -> document.point != null && Math.abs(document.point[0] - low) <= radius / 10);
            case 9 -> price("@price<" + high, price -> price < high);
            case 10 -> new Query("@price!=" + low, document -> document.price == null || document.price != low);
            case 11 -> new Query("ismissing(@price)", document -> document.price == null);
            default ->
                new Query(
                        "@vector:[VECTOR_RANGE " + radius + " $v]",
                        document -> document.vector != null && document.distanceTo(target) <= radius);
        };
    }

    private static Query price(String text, Predicate<Integer> test) {
        return new Query(text, document -> document.price != null && test.test(document.price));
    }

    private Query tags() {
        if (random.nextInt(4) == 0) {
            return new Query("@tags:{re*}", document -> document.tags.stream().anyMatch(tag -> tag.startsWith("re")));
        }
        var tags = new ArrayList<>(some(TAGS, 3));
        tags.add(pick(TAGS));
        return new Query(
                "@tags:{" + anyCase(String.join(" | ", tags)).replace("-", "\\-") + "}",
                document -> document.tags.stream().anyMatch(tags::contains));
    }

    private Query word(int dialect) {
        String word = pick(WORDS);
        String part = word.substring(random.nextInt(word.length() - 1)).substring(0, 2);
        int edits = random.nextInt(1, 4);
        String pattern = word.charAt(0) + pick(List.of("?", "*", "?*")) + word.substring(2);
        return switch (random.nextInt(dialect == 1 ? 7 : 8)) {
            case 0, 1 -> inFields(anyCase(word), other -> STEMS.get(other).equals(STEMS.get(word)), word::equals);
            case 2 -> inFields("\"" + word + "\"", word::equals);
            case 3 -> inFields(part + "*", other -> other.startsWith(part));
            case 4 -> inFields("*" + part, other -> other.endsWith(part));
            case 5 -> inFields("*" + part + "*", other -> other.contains(part));
            case 6 -> inFields("%".repeat(edits) + word + "%".repeat(edits), other -> isWithin(edits, word, other));
            default ->
                inFields(
                        "w'" + pattern + "'",
                        other -> other.matches(pattern.replace("?", ".").replace("*", ".*")));
        };
    }

    private static boolean isWithin(int edits, String one, String other) {
        if (edits < 0 || one.isEmpty() || other.isEmpty()) {
            return one.length() + other.length() <= edits;
        }
        return isWithin(edits - (one.charAt(0) == other.charAt(0) ? 0 : 1), one.substring(1), other.substring(1))
                || isWithin(edits - 1, one.substring(1), other)
                || isWithin(edits - 1, one, other.substring(1));
    }

    private Query inFields(String text, Predicate<String> test) {
        return inFields(text, test, test);
    }

    private Query inFields(String text, Predicate<String> inTitle, Predicate<String> inBody) {
        Predicate<Document> title = document -> document.title.stream().anyMatch(inTitle);
        Predicate<Document> body = document -> document.body.stream().anyMatch(inBody);
        return switch (random.nextInt(4)) {
            case 0 -> new Query("(@title:" + text + ")", title);
            case 1 -> new Query("(@body:" + text + ")", body);
            case 2 -> new Query("(@body|title:" + text + ")", title.or(body));
            default -> new Query("(" + text + ")", title.or(body));
        };
    }

    /** A phrase, or words within a slop. Positions are counted through both fields. */
    private Query proximity() {
        var words = random.ints(0, WORDS.size())
                .distinct()
                .limit(random.nextInt(2, 4))
                .mapToObj(WORDS::get)
                .toList();
        boolean isInBody = random.nextBoolean();
        Function<Document, List<String>> text = isInBody ? Document::body : Document::words;
        boolean isPhrase = random.nextBoolean();
        int slop = isPhrase ? 0 : random.nextInt(4);
        boolean inOrder = isPhrase || random.nextBoolean();
        String query = isPhrase
                ? "\"" + String.join(" ", words) + "\""
                : "((\"" + String.join("\" \"", words) + "\")=>{$slop: " + slop + "; $inorder: " + inOrder + "})";
        return new Query(
                "(" + (isInBody ? "@body:" : "") + query + ")",
                document -> isClose(text.apply(document), words, List.of(), slop, inOrder));
    }

    /** Tries every choice of positions. */
    private static boolean isClose(
            List<String> text, List<String> words, List<Integer> chosen, int slop, boolean inOrder) {
        if (chosen.size() == words.size()) {
            var sorted = chosen.stream().sorted().toList();
            return (!inOrder || sorted.equals(chosen))
                    && sorted.get(sorted.size() - 1) - sorted.get(0) + 1 - words.size() <= slop;
        }
        return IntStream.range(0, text.size())
                .filter(at -> text.get(at).equals(words.get(chosen.size())))
                .mapToObj(at -> Stream.concat(chosen.stream(), Stream.of(at)).toList())
                .anyMatch(more -> isClose(text, words, more, slop, inOrder));
    }

    private List<String> some(List<String> from, int max) {
        return Stream.generate(() -> pick(from)).limit(random.nextInt(max + 1)).toList();
    }

    private String pick(List<String> from) {
        return from.get(random.nextInt(from.size()));
    }
}

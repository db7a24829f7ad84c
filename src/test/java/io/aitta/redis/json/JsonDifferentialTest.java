package io.aitta.redis.json;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.common.collect.HashMultiset;
import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.kv.MemoryRedis;
import io.aitta.redis.DataCommands;
import io.aitta.redis.port.RealRedis;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs random commands with random paths on random documents, in Aitta and in Kvrocks, and compares the replies and the
 * resulting documents. Kvrocks sorts members, so each command gets a new document whose members are in order.
 */
@Tag("slow")
class JsonDifferentialTest {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Pattern PLACEHOLDER = Pattern.compile("[A-Z]+");

    private static final List<String> COMMANDS =
            """
            get k PATH; mget k none PATH; type k PATH; strlen k PATH; objlen k PATH; objkeys k PATH; arrlen k PATH
            arrindex k PATH SCALAR; arrindex k PATH SCALAR INDEX; set k PATH VALUE; merge k PATH VALUE; del k PATH
            clear k PATH; toggle k PATH; numincrby k PATH NUMBER; nummultby k PATH NUMBER; strappend k PATH "yz"
            arrappend k PATH VALUE VALUE; arrinsert k PATH INDEX VALUE; arrpop k PATH INDEX; arrtrim k PATH INDEX INDEX
            """.lines().flatMap(line -> Stream.of(line.split("; "))).toList();

    @TempDir
    private Path directory;

    private Random random;

    @Test
    void randomCommandsHaveTheSameResultsAsInKvrocks() throws IOException {
        try (var kvrocks = RealRedis.startKvrocks(directory)) {
            Seeds.each(Tier.amount(2, 8), seed -> {
                random = new Random(seed);
                var aitta = new MemoryRedis();
                var differences = new ArrayList<String>();
                int compared = 0;
                for (int i = 0; i < 2_000; i++) {
                    String document = object(3);
                    String[] words = ("json." + expand(COMMANDS.get(random.nextInt(COMMANDS.size())))).split(" ");
                    aitta.call("json.set", "k", "$", document);
                    boolean selects = !aitta.list("json.type k " + words[words[0].equals("json.mget") ? 3 : 2])
                            .isEmpty();
                    var ours = run(aitta::call, words);
                    if (isComparable(words, document, selects, ours)) {
                        compared++;
                        kvrocks.client().call("json.set", "k", "$", document);
                        var theirs = run(kvrocks.client()::call, words);
                        if (!ours.equals(theirs)) {
                            differences.add(
                                    String.join(" ", words) + " on " + document + ": " + ours + " but " + theirs);
                        }
                    }
                }
                assertThat(String.join("\n", differences)).isEmpty();
                assertThat(compared).isGreaterThan(1_500);
            });
        }
    }

    private record Result(Object reply, Object document) {}

    /** Leaves out the cases in which Kvrocks differs from Redis. JsonCommandsTest has them. */
    private static boolean isComparable(String[] words, String document, boolean selects, Result ours) {
        // Kvrocks also changes the matches inside a match that it has replaced or removed.
        if (isWrite(words) && words[2].contains("..")) {
            return false;
        }
        return switch (words[0]) {
            // Kvrocks crashes on an empty array.
            case "json.arrindex" -> !document.contains("[]");
            // Kvrocks replies nil for an index out of bounds.
            case "json.arrinsert" -> !ours.reply.equals("error");
            // Kvrocks creates missing parents, and has other replies if there is nothing to set.
            case "json.set" -> selects || ours.reply.equals("OK");
            // Kvrocks also removes the selected value for null.
            case "json.merge" -> selects && !words[3].equals("null");
            // Kvrocks keeps an empty root.
            case "json.del" -> !ours.document.equals("null");
            default -> true;
        };
    }

    private static boolean isWrite(String[] words) {
        return !DataCommands.named(words[0]).isRead();
    }

    /** Kvrocks lists the results of a write in another order. */
    private static Result run(Function<String[], Object> server, String[] words) {
        var reply = comparable(server.apply(words));
        if (isWrite(words) && reply instanceof Iterable<?> results) {
            reply = HashMultiset.create(results);
        }
        return new Result(reply, comparable(server.apply(new String[] {"json.get", "k"})));
    }

    /** Errors have other texts in Kvrocks, and objects another order. */
    private static Object comparable(Object reply) {
        if (reply instanceof List<?> list) {
            return list.stream().map(JsonDifferentialTest::comparable).toList();
        }
        String text = String.valueOf(reply);
        try {
            return text.matches("-[A-Z].*") ? "error" : text.matches("[\\[{].*") ? JSON.readTree(text) : text;
        } catch (JsonProcessingException e) {
            throw new AssertionError(text, e);
        }
    }

    private String expand(String template) {
        return PLACEHOLDER.matcher(template).replaceAll(word -> switch (word.group()) {
            case "PATH" ->
                "\\$"
                        + Stream.generate(this::selector)
                                .limit(1 + random.nextInt(2))
                                .collect(Collectors.joining());
            case "VALUE" -> value(2);
            case "SCALAR" -> value(0);
            case "NUMBER" -> pick("3", "-1", "7");
            case "INDEX" -> Integer.toString(random.nextInt(6) - 2);
            default -> throw new IllegalArgumentException(word.group());
        });
    }

    private String selector() {
        return pick(
                ".a",
                ".b",
                ".c",
                "['a']",
                ".*",
                "[*]",
                "..a",
                "[0]",
                "[1]",
                "[-1]",
                "[0,2]",
                "[1:]",
                "[:2]",
                "[::2]",
                "['a','c']",
                "[?(@.a==1)]",
                "[?(@>1)]",
                "[?(@.a<=2&&@.b!='x')]",
                "[?(@=='x'||@==true)]");
    }

    private String value(int depth) {
        return switch (depth == 0 ? 0 : random.nextInt(3)) {
            case 0 -> pick("1", "2", "-4", "0", "2.5", "true", "false", "null", "\"x\"", "\"\"");
            case 1 -> object(depth - 1);
            default ->
                Stream.generate(() -> value(depth - 1))
                        .limit(random.nextInt(5))
                        .collect(Collectors.joining(",", "[", "]"));
        };
    }

    private String object(int depth) {
        return Stream.of("a", "b", "c")
                .filter(name -> random.nextInt(4) > 0)
                .map(name -> '"' + name + "\":" + value(depth))
                .collect(Collectors.joining(",", "{", "}"));
    }

    private String pick(String... choices) {
        return choices[random.nextInt(choices.length)];
    }
}

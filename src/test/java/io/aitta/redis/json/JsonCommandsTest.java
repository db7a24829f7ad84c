package io.aitta.redis.json;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.io.Resources;
import com.google.protobuf.ByteString;
import io.aitta.Seeds;
import io.aitta.kv.MemoryRedis;
import io.aitta.proto.record.v1.Change;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.Test;

/** Tests the JSON commands on a partition in memory. */
class JsonCommandsTest {
    private final MemoryRedis redis = new MemoryRedis();

    @Test
    void commandsReplyAsRedisDocumentsIt() throws IOException {
        var softly = new SoftAssertions();
        for (String line : Resources.readLines(Resources.getResource("json-commands.txt"), UTF_8)) {
            if (line.isEmpty()) {
                redis.call("flushdb");
            } else if (!line.startsWith("#")) {
                String[] sides = line.split(" => ");
                var reply = redis.call(Stream.of(sides[0].split(" "))
                        .map(word -> new String(word.replace('␣', ' ').getBytes(UTF_8), ISO_8859_1))
                        .toArray(String[]::new));
                softly.assertThat(new String(String.valueOf(reply).getBytes(ISO_8859_1), UTF_8))
                        .as(sides[0])
                        .isEqualTo(sides[1]);
            }
        }
        softly.assertAll();
    }

    @Test
    void smallChangesAtBothEndsOfAMebibyteLogKilobytes() {
        redis.table.setMaxValueBytes(2 << 20).setMaxRequestBytes(8 << 20);
        redis.maxWriteBytes = 8 << 20;
        String items = IntStream.range(0, 25_000)
                .mapToObj(i -> "{\"id\":" + i + ",\"name\":\"the item number " + i + "\"}")
                .collect(Collectors.joining(","));
        assertThat(items.length()).isGreaterThan(1 << 20);
        redis.call("json.set", "k", "$", "[" + items + "]");

        for (String edit : new String[] {"json.numincrby k $[0,-1].id 1000000", "json.arrpop k $ 12000"}) {
            assertThat(redis.call(edit)).asString().startsWith("[");
            assertThat(redis.state.changes.stream()
                            .mapToInt(Change::getSerializedSize)
                            .sum())
                    .isBetween(1_000, 20_000);
        }
        assertThat(redis.call("json.get k $[0,12000,-1].id")).isEqualTo("[1000000,12001,1024999]");
    }

    @Test
    void aDocumentKeepsItsTextAndNoOtherRowsWhileItGrowsAndShrinks() {
        Seeds.each(2, seed -> {
            var random = new Random(seed);
            var model = new ArrayList<String>();
            redis.call("flushdb");
            redis.call("json.set k $ []");
            for (int step = 0; step < 200; step++) {
                int at = random.nextInt(model.size() + 1);
                if (at < model.size() && random.nextInt(100) < (step < 100 ? 30 : 75)) {
                    assertThat(redis.call("json.arrpop k . " + at)).isEqualTo(model.remove(at));
                } else {
                    // Runs of one character give equal pieces, which share a row.
                    model.add(at, '"' + (random.nextInt(20) == 0 ? "x".repeat(40_000) : digits(random)) + '"');
                    redis.call("json.arrinsert k . " + at + " " + model.get(at));
                }
                String text = "[" + String.join(",", model) + "]";
                assertThat(redis.call("json.get k")).isEqualTo(text);
                var key = ByteString.copyFromUtf8("k");
                assertThat(redis.state.values().get(key).getFields())
                        .isEqualTo(redis.state.fields().get(key).size())
                        .isEqualTo(Pieces.cut(ByteString.copyFromUtf8(text)).stream()
                                .distinct()
                                .count());
            }
        });
    }

    private static String digits(Random random) {
        return random.ints(random.nextInt(300)).mapToObj(Integer::toString).collect(Collectors.joining());
    }

    @Test
    void noCommandNestsADocumentDeeperThanItCanBeParsed() {
        String deepest = "[".repeat(JsonInput.MAX_DEPTH) + "]".repeat(JsonInput.MAX_DEPTH);
        assertThat(redis.call("json.set k $ " + deepest)).isEqualTo("OK");
        redis.call("json.set k $ {\"a\":[]}");

        assertThat(Stream.of("set k $ [%s]", "set k $.a %s", "set k $.b %s", "merge k $.a %s", "arrappend k $.a %s"))
                .allSatisfy(command -> assertThat(redis.call("json." + command.replace("%s", deepest)))
                        .isEqualTo("-ERR recursion limit exceeded"));
    }

    @Test
    void aSmallCommandCannotBuildAHugeDocumentOrResult() {
        redis.call("json.set k $ [" + "0,".repeat(1_000) + "0]");
        assertThat(redis.call("json.set k $[*] \"" + "x".repeat(1_000) + '"'))
                .asString()
                .contains("exceeds maximum allowed size (524,288 bytes)");
        assertThat(redis.call("json.get k [0]")).isEqualTo("0");

        redis.call("json.set k $ " + "[".repeat(100) + "]".repeat(100));
        assertThat(redis.call("json.del k $" + "..*".repeat(10))).asString().contains("bytes of memory");
    }

    /** A path that kept its programs would take thousands of times its size, and a request may have many paths. */
    @Test
    void aRequestCompilesARegularExpressionItselfAndOnlyOnce() {
        var path = JsonPath.parse("$[?@=~'^a|b{999}c{900}']");
        int[] checks = {0};
        var budget = new JsonBudget(() -> checks[0]++, bytes -> {});
        var root = JsonValue.ofCanonical(ByteString.copyFromUtf8("[\"a\",\"x\",\"ab\"]"), budget);
        assertThat(path.select(root)).hasSize(2);
        int forCompiling = checks[0];
        assertThat(forCompiling).isGreaterThan(2);
        assertThat(path.select(root)).hasSize(2);
        assertThat(checks[0]).isLessThanOrEqualTo(forCompiling + 1);
    }

    @Test
    void aPathThatSelectsNothingStillMeetsTheTimeLimit() {
        String nested = "[".repeat(100) + '"' + "a".repeat(200_000) + '"' + "]".repeat(100);
        for (String path : new String[] {"$" + "..*".repeat(10) + ".x", "$" + ".*".repeat(99) + "[?@=~'(a|b)*c']"}) {
            int[] checks = {0};
            var budget = new JsonBudget(
                    () -> {
                        if (++checks[0] > 200) {
                            throw new IllegalStateException("late");
                        }
                    },
                    bytes -> {});
            var root = JsonValue.ofCanonical(ByteString.copyFromUtf8(nested), budget);
            assertThatThrownBy(() -> JsonPath.parse(path).select(root)).hasMessage("late");
        }
    }
}

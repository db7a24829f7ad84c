package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.base.Ascii;
import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.common.collect.Sets;
import com.google.protobuf.TextFormat;
import io.aitta.Await;
import io.aitta.Seeds;
import io.aitta.Tier;
import io.aitta.api.Eventually;
import io.aitta.redis.port.RealRedis.Current;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Whatever {@link GeneratedWrites} store survives each way in which a whole table moves. A copy must have the content of its original, and
 * must then reply to further commands as the original does, which shows the state that no read returns.
 */
@Tag("slow")
@Timeout(300)
class WholeTablePropertyTest extends LiveImportFixture {
    private static final int SEEDS = Tier.amount(1, 3);
    private static final int COMMANDS = 400;
    private static final int PIPELINED = 50;
    private static final String ORIGINAL = "1";

    private final long startMillis = System.currentTimeMillis();

    /** The fields of XINFO that are not compared. */
    private Set<String> ignoredFields = Set.of();

    @Test
    void aTableSurvivesARestoreWithItsSearchIndexes() {
        eachSeed(seed -> {
            var writes = new GeneratedWrites(seed, true);
            apply(ORIGINAL, writes.first(COMMANDS));
            assertThat(call("FT.CREATE hashes PREFIX 1 h SCHEMA tag TAG")).isEqualTo("OK");
            assertThat(call("FT.CREATE documents ON JSON SCHEMA $.tag AS tag TAG"))
                    .isEqualTo("OK");
            assertThat(call("FT.ALIASADD alias hashes")).isEqualTo("OK");
            backUp(ORIGINAL, seed);

            restore(ORIGINAL, seed, "--as 2");
            assertSame(content("2"), content(ORIGINAL));
            assertSameSearches("2");
            assertSameBehavior(writes, "2");

            assertThat(backUp(ORIGINAL, seed)).contains(" changes, ");
            restore(ORIGINAL, seed, "--as 3");
            assertSame(content("3"), content(ORIGINAL));
            assertSameBehavior(writes, "3");
            assertSameSearches("3");
        });
    }

    @Test
    void aSplitTableSurvivesAMergeAndARestoreIntoOtherPartitions() {
        eachSeed(seed -> {
            var writes = new GeneratedWrites(seed, true);
            var first = writes.first(COMMANDS);
            apply(ORIGINAL, first);
            apply("2", first);
            splitTable("2", 2);
            backUp("2", seed);
            assertSameBehavior(writes, "2");
            assertThat(backUp("2", seed)).contains(" changes, ");
            var before = content("2");

            restore("2", seed, "--as 3 --partitions 3");
            run("table merge 2 --yes");

            assertSame(content("2"), before);
            assertSame(content("3"), before);
            assertSameBehavior(writes, "2", "3");
        });
    }

    /** Without JSON, because the Redis of the tests lacks that module. */
    @Test
    void aTableSurvivesTheWayThroughAnRdbFileAndRedis() {
        // The stream encoding of Redis 7.0 lacks this field: see docs/operating/migration.md.
        ignoredFields = Set.of("active-time");
        eachSeed(seed -> {
            var writes = new GeneratedWrites(seed, false);
            apply(ORIGINAL, writes.first(2 * COMMANDS));
            Path file = directory.resolve(seed + "-dump.rdb");

            run("-t " + ORIGINAL + " export " + file);
            var redis = start(Current.REDIS_8, "--sanitize-dump-payload yes --dbfilename " + file.getFileName())
                    .client();
            Await.until("the file is loaded", LIMIT, () -> redis.call("DBSIZE") instanceof Long);
            Files.delete(file);
            assertThat(redis.call("SAVE")).isEqualTo("OK");
            run("-t 2 import " + file);

            assertSame(content("2"), content(ORIGINAL));
            assertSameBehavior(writes, "2");
        });
    }

    private void eachSeed(Seeds.Run run) {
        Seeds.each(SEEDS, seed -> {
            run.with(seed);
            Stream.of(ORIGINAL, "2", "3").forEach(name -> shell.runLine("table drop " + name + " --yes"));
        });
    }

    private String run(String line) {
        return succeed("--timeout 60s " + line).out();
    }

    private String backUp(String name, long seed) {
        return run("backup create " + directory.resolve("backup" + seed) + " --table " + name);
    }

    private void restore(String name, long seed, String options) {
        run("restore " + directory.resolve("backup" + seed) + " --table " + name + " " + options);
    }

    private Object call(String command) {
        return table.call(command.split(" "));
    }

    private void select(String name) {
        assertThat(table.call("SELECT", name)).isEqualTo("OK");
    }

    /** Returns the replies, by the numbers and beginnings of their commands. */
    private Map<String, Object> apply(String name, List<String[]> commands) {
        select(name);
        var replies = new LinkedHashMap<String, Object>();
        for (var some : Lists.partition(commands, PIPELINED)) {
            some.forEach(table::send);
            for (String[] command : some) {
                String text = replies.size() + ": " + Ascii.truncate(String.join(" ", command), 100, "...");
                Object reply = table.reply();
                assertThat(String.valueOf(reply))
                        .as(text)
                        .doesNotContain("ERR unknown", "ERR syntax", "ERR wrong number");
                replies.put(text, reply);
            }
        }
        return replies;
    }

    // ---- comparing

    private void assertSameBehavior(GeneratedWrites writes, String... copies) {
        var commands = writes.next(COMMANDS);
        var replies = apply(ORIGINAL, commands);
        var content = Maps.transformValues(content(ORIGINAL), this::withoutClock);
        for (String copy : copies) {
            assertSame(apply(copy, commands), replies);
            assertSame(Maps.transformValues(content(copy), this::withoutClock), content);
        }
    }

    /** Consumer groups record when a command has run. */
    private Object withoutClock(Object reply) {
        if (reply instanceof List<?> elements) {
            return elements.stream().map(this::withoutClock).toList();
        }
        return reply instanceof Long time
                        && Math.abs(time - startMillis) < Duration.ofDays(1).toMillis()
                ? "today"
                : reply;
    }

    /** Reports only the first difference, because the tables are too large to print. */
    private void assertSame(Map<String, Object> actual, Map<String, Object> expected) {
        assertThat(Sets.symmetricDifference(actual.keySet(), expected.keySet())).isEmpty();
        expected.forEach((key, value) -> assertSame(key, actual.get(key), value));
    }

    private void assertSame(String path, Object actual, Object expected) {
        if (actual instanceof List<?> found && expected instanceof List<?> wanted && found.size() == wanted.size()) {
            for (int i = 0; i < wanted.size(); i++) {
                if (i == 0 || !(wanted.get(i - 1) instanceof String field && ignoredFields.contains(field))) {
                    assertSame(path + "/" + i, found.get(i), wanted.get(i));
                }
            }
        } else if (!Objects.equals(actual, expected)) {
            assertThat(actual)
                    .as(TextFormat.escapeBytes(path.getBytes(StandardCharsets.ISO_8859_1)))
                    .isEqualTo(expected);
        }
    }

    private void assertSameSearches(String copy) {
        Eventually.holds(() -> assertThat(searches(copy)).isEqualTo(searches(ORIGINAL)));
    }

    private List<Object> searches(String name) {
        select(name);
        var found = Stream.of("alias", "documents")
                .map(index -> call("FT.SEARCH " + index + " @tag:{red} NOCONTENT LIMIT 0 100"))
                .flatMap(reply -> reply instanceof List<?> keys ? keys.stream() : Stream.of(reply))
                .map(String::valueOf)
                .sorted()
                .toList();
        assertThat(found).contains("hash", "json");
        return List.of(call("FT._DEFINITIONS"), found);
    }

    private Map<String, Object> content(String name) {
        select(name);
        var content = new TreeMap<String, Object>();
        for (Object listed : (List<?>) call("KEYS *")) {
            String key = (String) listed;
            String type = (String) table.call("TYPE", key);
            var reads = Stream.concat(Stream.of("PEXPIRETIME @"), readsOf(type)).toList();
            reads.forEach(read -> table.send(read.replace("@", key).split(" ")));
            for (String read : reads) {
                Object reply = table.reply();
                assertThat(String.valueOf(reply)).as(read).doesNotContainPattern("^-[A-Z]{3}");
                content.put(read.replace("@", key), reply);
            }
            if (type.equals("hash")) {
                content.put("HPEXPIRETIME " + key, expiryOfFields(key));
            }
        }
        assertThat(content.keySet()).contains("GET last-moment", "HLEN hash", "XLEN overflow", "ARCOUNT array");
        return content;
    }

    private static Stream<String> readsOf(String type) {
        return switch (type) {
            case "string" -> Stream.of("STRLEN @", "GET @");
            case "hash" -> Stream.of("HLEN @", "HGETALL @");
            case "list" -> Stream.of("LLEN @", "LRANGE @ 0 -1");
            case "set" -> Stream.of("SCARD @", "SMEMBERS @");
            case "zset" -> Stream.of("ZCARD @", "ZRANGE @ 0 -1 WITHSCORES");
            case "array" -> Stream.of("ARCOUNT @", "ARNEXT @", "ARSCAN @ 0 9999999999", "ARGET @ 18446744073709551614");
            case "stream" -> Stream.of("XLEN @", "XINFO STREAM @ FULL COUNT 0");
            case "ReJSON-RL" -> Stream.of("JSON.GET @");
            default -> throw new AssertionError("no read for the type " + type);
        };
    }

    private Object expiryOfFields(String key) {
        var fields = (List<?>) table.call("HKEYS", key);
        return table.call(Stream.concat(
                        Stream.of("HPEXPIRETIME", key, "FIELDS", "" + fields.size()),
                        fields.stream().map(String.class::cast))
                .toArray(String[]::new));
    }
}

package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.SingleNodeFixture;
import io.aitta.client.Change;
import io.aitta.client.WatchTarget;
import io.aitta.tools.cli.Shell;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Takes keys of every type through the features that are not about types. */
@Tag("slow")
@Timeout(120)
class EveryTypeTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());
    private final EveryType source = new EveryType(aitta.redisAddress());

    @TempDir
    private Path directory;

    @BeforeEach
    void fill() {
        createTable("source", 1);
        source.run("SELECT source");
        source.fill();
    }

    @AfterEach
    void close() {
        source.close();
    }

    @Test
    void backupsRestoreEveryTypeAcrossASplit() {
        var atFirst = source.content();
        run("backup create " + directory + " --table source");
        run("table split source --partitions 2 --wait --yes");
        assertThat(source.content()).isEqualTo(atFirst);
        Stream.of(
                        "LTRIM large-list 500 -300",
                        "LINSERT list BEFORE 300 x",
                        "SPOP large-set 5",
                        "ZPOPMIN large-zset 200",
                        "XTRIM stream MAXLEN 20",
                        "EXPIRE stream 3600",
                        "PERSIST zset",
                        "ZADD zset 9 " + "unpacks".repeat(200),
                        "SREM numbers 1",
                        "DEL hash",
                        "SADD hash a",
                        "SET set b")
                .forEach(source::run);
        run("backup create " + directory + " --table source");

        run("restore " + directory + " --table source --as first --until 1");
        run("restore " + directory + " --table source --as second");

        assertThat(content("first")).isEqualTo(atFirst);
        assertThat(content("second")).isEqualTo(source.content());
    }

    @Test
    void exportAndImportCopyEveryTypeEvenIfRowsAreRepeated() throws Exception {
        // A collection of more than 256 KiB is read from a snapshot, and not with commands.
        source.run("XADD stream 300 f " + "x".repeat(300_000));
        source.run("HPEXPIREAT large-hash 9000000000001 FIELDS 1 7");
        for (String format : new String[] {"csv", "jsonl"}) {
            createTable(format, 2);
            run("-t source export " + directory.resolve("all." + format));
            run("-t " + format + (format.equals("csv") ? " import --as-writes " : " import ")
                    + directory.resolve("all." + format));
            assertThat(content(format)).isEqualTo(source.content());
            assertThat(run("-t " + format + " redis hpexpiretime large-hash fields 2 7 8"))
                    .containsSubsequence("9000000000001", "-1");
        }
        var rows = Files.readAllLines(directory.resolve("all.jsonl"));
        var twice = Files.write(
                directory.resolve("twice.jsonl"),
                rows.stream().flatMap(row -> Stream.of(row, row)).toList());
        run("-t jsonl import " + twice);
        assertThat(content("jsonl")).isEqualTo(source.content());
        run("-t jsonl flush --yes");
        run("-t jsonl import " + twice);
        assertThat(content("jsonl")).as("loaded").isEqualTo(source.content());

        run("redis sadd large-set mine");
        run("import --if-absent " + directory.resolve("all.jsonl"));
        assertThat(run("redis smembers large-set")).isEqualTo("mine\n");
    }

    @Test
    void fieldsKeepTheirExpiryTimesInBackupsAndExports() {
        source.run("FLUSHDB");
        source.run("HSET h a 1 b 2 c 3");
        source.run("HPEXPIREAT h 9000000000001 FIELDS 2 a b");
        run("backup create " + directory + " --table source");
        run("table split source --partitions 2 --wait --yes");
        source.run("HPERSIST h FIELDS 1 a");
        source.run("HPEXPIREAT h 9000000000002 FIELDS 1 c");
        run("backup create " + directory + " --table source");
        run("restore " + directory + " --table source --as first --until 1");
        run("restore " + directory + " --table source --as second");
        createTable("imported", 1);
        run("-t source export " + directory.resolve("all.jsonl"));
        run("-t imported import " + directory.resolve("all.jsonl"));

        String times = " redis hpexpiretime h fields 3 a b c";
        assertThat(run("-t first" + times)).containsSubsequence("9000000000001", "9000000000001", "-1");
        for (String table : new String[] {"source", "second", "imported"}) {
            assertThat(run("-t " + table + times)).containsSubsequence("-1", "9000000000001", "9000000000002");
        }
    }

    @Test
    void scansTheKeyBrowserAndWatchesShowEveryTypeUntilItExpires() throws Exception {
        assertThat(run("-t source scan"))
                .contains(
                        "zset\t(a zset, elements: 4)", "stream\t(a stream, elements: 198)", "(a stream, elements: 0)");
        assertThat(run("-t source -o json scan --keys-only --prefix stream")).contains("198");
        var browsed = new ObjectMapper()
                .readTree(
                        URI.create("http://127.0.0.1:" + aitta.httpAddress().getPort() + "/aitta/v1/scan?table=source")
                                .toURL());
        assertThat(browsed.toString())
                .contains("\"type\":\"list\",\"elements\":[\"7\",\"-7\",\"300\",\"-5000\",\"70000\"]", "\"b 1.5\"");

        try (var feed = aitta.client().table("source").watch(WatchTarget.table())) {
            feed.standing().toCompletableFuture().get();
            Map.of(
                            "HSET hash a 1",
                            "hset [a=1]",
                            "LPUSH list a",
                            "lpush [=a]",
                            "SREM set 7",
                            "srem [7]",
                            "ZADD zset 2.5 b",
                            "zadd [b=2.5]",
                            "XADD stream 999-1 a 1",
                            "xadd [999-1=]")
                    .forEach((command, event) -> {
                        source.run(command);
                        assertThat(describe(feed.take())).isEqualTo(event);
                    });
            for (String key : source.jedis().keys("*")) {
                run("-t source expire " + key + " 1ms");
                assertThat(Stream.generate(feed::take).limit(2).map(Change::kind))
                        .containsExactly(Change.Kind.EXPIRY_CHANGED, Change.Kind.EXPIRED);
            }
        }
        assertThat(source.content()).isEmpty();
    }

    private static String describe(Change change) {
        assertThat(change.value()).isEmpty();
        return change.command() + " "
                + change.fields().stream()
                        .map(field -> field.getName().toStringUtf8()
                                + (field.hasValue() ? "=" + field.getValue().toStringUtf8() : ""))
                        .toList();
    }

    private String run(String line) {
        var result = shell.runLine(line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
        return result.out();
    }

    private static Map<String, Object> content(String table) {
        try (var copy = new EveryType(aitta.redisAddress())) {
            copy.run("SELECT " + table);
            return copy.content();
        }
    }
}

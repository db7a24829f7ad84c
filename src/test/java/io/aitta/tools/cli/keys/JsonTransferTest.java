package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.common.io.Resources;
import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.client.WatchTarget;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Takes JSON documents through the features that are not about types. {@link EveryTypeTest} has the other types. */
@Tag("slow")
@Timeout(120)
class JsonTransferTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());
    private final RespClient redis = new RespClient(aitta.redisAddress());

    @TempDir
    private Path directory;

    /** A packed document, one of one row, and one of many rows. Members are in order, because Kvrocks sorts them. */
    @BeforeEach
    void fill() {
        call("JSON.SET small $ {\"a\":[1.5,null],\"n\":1}");
        call("JSON.SET medium $ " + numbers(1_000));
        call("JSON.SET large $ " + numbers(60_000));
        call("EXPIRE large 3600");
    }

    private static String numbers(int count) {
        return IntStream.range(0, count).mapToObj(Integer::toString).collect(Collectors.joining(",", "[", "]"));
    }

    private void change() {
        Stream.of(
                        "MULTI",
                        "JSON.NUMINCRBY small n 1",
                        "JSON.NUMINCRBY small n 1",
                        "EXEC",
                        "JSON.DEL large $[100:9000]",
                        "JSON.ARRAPPEND medium $ " + numbers(9_000),
                        "COPY large copy",
                        "JSON.SET new $ 1",
                        "RENAME new renamed")
                .forEach(this::call);
    }

    @AfterEach
    void close() {
        redis.close();
    }

    @Test
    void backupsAndFilesKeepEveryDocument() {
        var atFirst = content(redis);
        run("backup create " + directory.resolve("backup") + " --table default");
        change();
        run("backup create " + directory.resolve("backup") + " --table default");
        var changed = content(redis);

        run("restore " + directory.resolve("backup") + " --table default --as first --until 1");
        run("restore " + directory.resolve("backup") + " --table default --as second");
        for (String format : List.of("csv", "jsonl")) {
            createTable(format, 1);
            run("export " + directory.resolve("all." + format));
            run("-t " + format + (format.equals("csv") ? " import --as-writes " : " import ")
                    + directory.resolve("all." + format));
        }

        for (String table : List.of("first", "second", "csv", "jsonl")) {
            call("SELECT " + table);
            assertThat(content(redis)).as(table).isEqualTo(table.equals("first") ? atFirst : changed);
        }
    }

    @Test
    void anImportCopiesDocumentsFromKvrocksAndLeavesOutItsIndexesOnlyOnRequest() throws IOException {
        try (var kvrocks = RealRedis.startKvrocks(directory)) {
            kvrocks.client().call("JSON.SET", "small", "$", "{\"a\":[1.5,null],\"b\":\"x\"}");
            kvrocks.client().call("JSON.SET", "large", "$", numbers(60_000));
            kvrocks.client().call("EXPIRE", "large", "3600");
            assertThat(kvrocks.client().call("FT.CREATE books ON JSON PREFIX 1 book: SCHEMA year NUMERIC".split(" ")))
                    .isEqualTo("OK");
            kvrocks.client().call("DBSIZE", "SCAN");
            Await.until(
                    "Kvrocks has counted its keys",
                    () -> kvrocks.client().call("DBSIZE").equals(2L));
            call("FLUSHDB");

            String line = "import redis://127.0.0.1:" + kvrocks.address().getPort() + " --progress-file "
                    + directory.resolve("progress");

            for (String options : List.of("", " --follow", " --follow --resume")) {
                assertThat(errorOf(line + options)).contains("has search indexes", "'books'", "--skip-indexes");
            }
            assertThat(content(redis)).isEmpty();
            assertThat(directory.resolve("progress")).doesNotExist();

            run(line + " --skip-indexes");
            assertThat(content(redis)).hasSize(2).isEqualTo(content(kvrocks.client()));
        }
    }

    /** No Redis with JSON can be installed for the tests, so the target is this node's own database 0. */
    @Test
    void anExportToARedisPortFollowsChangesOfDocuments() {
        call("FLUSHDB");
        createTable("source", 1);
        call("SELECT source");
        fill();
        String export =
                "-t source export redis://127.0.0.1:" + aitta.redisAddress().getPort();
        try (var target = new RespClient(aitta.redisAddress())) {
            try (var running = new RunningCommand(shell, export + " --follow")) {
                running.await(
                        "the copy is complete",
                        () -> target.call("EXISTS", "small", "medium", "large").equals(3L));
            }
            change();
            run(export + " --finish");

            assertThat(content(target)).hasSize(5).isEqualTo(content(redis));
        }
    }

    @Test
    void anExportCreatesTheIndexesInTheDatabaseThatHasTheKeys() {
        createTable("indexed", 1);
        call("SELECT indexed");
        call("FT.CREATE books ON JSON SCHEMA $.n AS n NUMERIC");
        call("JSON.SET book $ {\"n\":1}");

        String export =
                "-t indexed export redis://127.0.0.1:" + aitta.redisAddress().getPort() + "/5";
        call("SELECT 5");
        call("FT.CREATE books ON JSON SCHEMA $.other AS n NUMERIC");

        assertThat(errorOf(export)).contains("has the search indexes 'books' already", "FT.DROPINDEX");
        assertThat(content(redis)).isEmpty();
        call("FT.DROPINDEX books");
        run(export);

        assertThat(call("FT.SEARCH books * NOCONTENT")).isEqualTo(List.of(1L, "book"));
        call("SELECT 0");
        assertThat(call("FT._LIST")).isEqualTo(List.of());
    }

    @Test
    void anExportThatCannotCarryTheIndexesLeavesThemOutOnlyOnRequest() throws IOException {
        call("FLUSHDB");
        call("FT.CREATE books SCHEMA n NUMERIC");
        call("HSET book n 1");
        var file = Files.writeString(directory.resolve("all.jsonl"), "old");

        for (String target : List.of(file + " --overwrite", "- --format csv --consistency eventual")) {
            assertThat(errorOf("export " + target)).contains("has search indexes", "--skip-indexes");
        }
        assertThat(file).hasContent("old");
        run("export " + file + " --overwrite --skip-indexes");
        assertThat(file).content().contains("book");
        assertThat(run("export - --format csv --prefix b")).contains("book");

        try (var plain = RealRedis.Current.VALKEY.start(directory)) {
            String export = "export redis://127.0.0.1:" + plain.address().getPort();
            assertThat(errorOf(export)).contains("unknown command", "--skip-indexes");
            assertThat(plain.client().call("DBSIZE")).isEqualTo(0L);
            run(export + " --skip-indexes");
            assertThat(plain.client().call("HGET", "book", "n")).isEqualTo("1");
        }
    }

    @Test
    void theCommandLineAndTheKeyBrowserShowDocuments() throws IOException {
        assertThat(run("get small")).isEqualTo("{\"a\":[1.5,null],\"n\":1}\n");
        assertThat(run("-o json get small")).contains("\"type\":\"ReJSON-RL\"");
        assertThat(run("scan")).contains("small\t(a JSON document)");
        assertThat(call("SCAN 0 TYPE ReJSON-RL COUNT 1000").toString()).contains("small");
        var page = new ObjectMapper()
                .readTree(Resources.toByteArray(URI.create("http://127.0.0.1:"
                                + aitta.httpAddress().getPort() + "/aitta/v1/elements?table=default&key=medium")
                        .toURL()));
        assertThat(page.at("/elements/0/items/0/text").asText()).isEqualTo(numbers(1_000));
    }

    @Test
    void subscribersAndWatchersSeeTheCommandsOfChanges() throws Exception {
        call("CONFIG SET notify-keyspace-events Kd");
        try (var subscriber = new RespClient(aitta.redisAddress());
                var feed = aitta.client().table("default").watch(WatchTarget.table())) {
            feed.standing().toCompletableFuture().get();
            subscriber.call("SUBSCRIBE", "__keyspace@0__:small");
            for (String command : List.of("json.set small n 2", "json.arrpop small a", "json.del small")) {
                call(command);
                String event = command.split(" ")[0];
                assertThat(subscriber.reply()).isEqualTo(List.of("message", "__keyspace@0__:small", event));
                if (!event.equals("json.del")) {
                    assertThat(feed.take().command()).isEqualTo(event);
                }
            }
        } finally {
            redis.call("CONFIG", "SET", "notify-keyspace-events", "");
        }
    }

    @Test
    void repliesFollowTheProtocolOfTheConnectionOrScript() {
        String script = "redis.setresp(ARGV[1] + 0) return redis.call('json.numincrby', KEYS[1], 'n', 1)";
        assertThat(redis.call("EVAL", script, "1", "small", "2")).isEqualTo("2");
        assertThat(redis.call("EVAL", script, "1", "small", "3")).isEqualTo(List.of(3L));
        assertThat(call("JSON.TYPE small n")).isEqualTo("integer");

        call("HELLO 3");
        assertThat(call("JSON.GET small FORMAT EXPAND $"))
                .isEqualTo(List.of(List.of(List.of("a", Arrays.asList("1.5", null), "n", 3L))));
        Stream.of("MULTI", "JSON.TYPE small n", "JSON.NUMINCRBY small $.n 1").forEach(this::call);
        assertThat(call("EXEC")).isEqualTo(List.of(List.of("integer"), List.of(4L)));
    }

    private Object call(String line) {
        var reply = redis.call(line.split(" "));
        assertThat(String.valueOf(reply)).doesNotStartWith("-");
        return reply;
    }

    private String run(String line) {
        var result = shell.runLine(line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
        return result.out();
    }

    private String errorOf(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as("%s: %s", line, result.err()).isNotZero();
        return result.err();
    }

    /** Each document's text, and whether it expires. */
    private static Map<Object, Object> content(RespClient server) {
        var content = new TreeMap<Object, Object>();
        for (Object key : new ArrayList<>((List<?>) server.call("KEYS", "*"))) {
            content.put(
                    key, List.of(server.call("JSON.GET", (String) key), (long) server.call("TTL", (String) key) > 0));
        }
        return content;
    }
}

package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.Exposed;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RealRedis.Current;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.command.ExitStatus;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Real servers load what {@code export dump.rdb} writes, with their deepest validation. */
@Tag("slow")
class RdbExportTest extends LiveImportFixture {
    private Path file() {
        return directory.resolve("dump.rdb");
    }

    private String export(String options) {
        return ("export " + file() + " " + options).trim();
    }

    private String header() throws IOException {
        return new String(Files.readAllBytes(file()), 0, 9, StandardCharsets.US_ASCII);
    }

    private Object run(String command) {
        return table.call(command.split(" "));
    }

    private static RealRedis loaded(RealRedis server) {
        Await.until("the file is loaded", LIMIT, () -> server.client().call("DBSIZE") instanceof Long);
        return server;
    }

    private RespClient load(Current kind) throws IOException {
        return loaded(start(kind, "--dbfilename dump.rdb --sanitize-dump-payload yes"))
                .client();
    }

    @Test
    void everyServerLoadsTheCommonTypesOfSeveralPartitions() throws IOException {
        try (var ours = new EveryType(aitta.redisAddress())) {
            splitTable("default", 2);
            ours.fill();
            run("MSET a 1 b 2");
            // The ids have large and negative offsets.
            run("XADD edges 1-1 f " + "x".repeat(16_379));
            run("XADD edges 2-18446744073709551615 f 1 g 2");
            run("XADD edges 3-9000000000 f 1 g 2");
            run("XADD edges 18446744073709551615-0 g 1");
            run("XGROUP CREATE edges workers 0");

            assertThat(succeed(export("")).out()).contains("Redis 7 or later, or Valkey");

            assertThat(header()).isEqualTo("REDIS0010");
            assertThat(directory.resolve("dump.rdb.aitta-copy")).doesNotExist();
            for (Current kind : Current.values()) {
                var server = load(kind);
                assertThat(ExactContent.of(server)).isEqualTo(ExactContent.of(table));
                assertThat(server.call("XREVRANGE", "edges", "+", "-")).isEqualTo(run("XREVRANGE edges + -"));
            }
            try (var redis7 = new RealRedis(directory);
                    var theirs = new EveryType(loaded(redis7).address())) {
                assertThat(theirs.content()).isEqualTo(ours.content());
            }
        } finally {
            restartVersions();
        }
    }

    @Test
    void expiringFieldsGetTheEncodingOfTheTarget() throws IOException {
        run("HSET hash a 1 b 2 c 3");
        run("HEXPIRE hash 7200 FIELDS 1 b");
        run("HEXPIRE hash 3600 FIELDS 1 c");
        run("XADD stream 1-1 f v");
        run("XGROUP CREATE stream workers 0");
        run("XREADGROUP GROUP workers ann STREAMS stream >");

        assertThat(succeed(export("")).err()).contains("key 'hash' needs Redis 7.4", "--target valkey");
        assertThat(header()).isEqualTo("REDIS0012");
        assertThat(ExactContent.of(load(Current.REDIS_8))).isEqualTo(ExactContent.of(table));

        succeed(export("--target valkey --overwrite"));
        assertThat(header()).isEqualTo("VALKEY080");
        assertThat(ExactContent.of(load(Current.VALKEY))).isEqualTo(ExactContent.of(table));
    }

    @Test
    void aStreamItemWhoseEncodingDiffersBetweenServersReachesEachAndComesBack() throws IOException {
        run("XADD stream 1-1 f " + "x".repeat(16_378) + " g " + "y".repeat(2_097_146));
        Object entries = run("XRANGE stream - +");
        assertThat(succeed(export("")).err()).contains("key 'stream' needs Redis 8.8", "--target redis-7");
        assertBothWays(start(Current.REDIS_8, "--dbfilename dump.rdb"), entries);
        succeed(export("--overwrite --target valkey"));
        assertBothWays(start(Current.VALKEY, "--dbfilename dump.rdb"), entries);
        succeed(export("--overwrite --target redis-7"));
        try (var redis7 = new RealRedis(directory)) {
            assertBothWays(redis7, entries);
        }
    }

    private void assertBothWays(RealRedis server, Object entries) {
        assertThat(loaded(server).client().call("XREVRANGE", "stream", "+", "-"))
                .isEqualTo(entries);
        run("DEL stream");
        try (var theirs = new EveryType(server.address());
                var ours = new EveryType(aitta.redisAddress())) {
            theirs.copyTo(ours);
        }
        assertThat(run("XRANGE stream - +")).isEqualTo(entries);
    }

    @Test
    void whatValkeyLacksFailsTheExportAndKeepsTheOldFile() throws IOException {
        run("SET plain 1");
        run("ARSET array 70000 x");
        Object id = run("XADD stream IDMP producer first * f v");
        run("XGROUP CREATE stream workers 0");
        run("XREADGROUP GROUP workers ann STREAMS stream >");
        assertThat(run("XNACK stream workers FAIL IDS 1 " + id)).isEqualTo(1L);
        succeed(export(""));
        var redis = load(Current.REDIS_8);
        assertThat(redis.call("ARGET", "array", "70000")).isEqualTo("x");
        assertThat(redis.call("XADD stream IDMP producer first * f v".split(" ")))
                .isEqualTo(id);
        assertThat(redis.call("XPENDING stream workers - + 9".split(" ")))
                .isEqualTo(run("XPENDING stream workers - + 9"));
        byte[] old = Files.readAllBytes(file());

        assertThat(errorOf(export("--target valkey"))).contains("--overwrite");
        assertThat(errorOf(export("--target valkey --overwrite"))).contains("key '", "--resume --on-error skip");
        assertThat(file()).hasBinaryContent(old);

        run("SET after-the-copy 1");
        var skipping = shell.runLine(export("--target valkey --overwrite --resume --on-error skip"));
        assertThat(skipping.status()).isEqualTo(ExitStatus.BAD_INPUT);
        assertThat(skipping.err()).contains("key 'array'", "key 'stream'");
        assertThat(header()).isEqualTo("REDIS0009");
        assertThat(load(Current.VALKEY).call("KEYS", "*")).isEqualTo(List.of("plain"));
    }

    @Test
    void theFileHasAllDatabasesOrTheChosenKeys() throws IOException {
        run("SET zero 0");
        run("SELECT 13");
        run("MSET a{t} 1 a{u} 2 b{t} 3");
        succeed(export(""));
        var redis = load(Current.REDIS_8);
        assertThat(redis.call("KEYS", "*")).isEqualTo(List.of("zero"));
        redis.call("SELECT", "13");
        assertThat(redis.call("DBSIZE")).isEqualTo(3L);

        Exposed.expose(file());
        succeed("-t 13 " + export("--overwrite --prefix a --tag t"));
        assertThat(Exposed.filesIn(file())).isEmpty();
        assertThat(load(Current.REDIS_8).call("KEYS", "*")).isEqualTo(List.of("a{t}"));

        run("FT.CREATE index SCHEMA name TAG");
        run("JSON.SET document $ [1]");
        assertThat(errorOf(export("--overwrite"))).contains("table '13' has search indexes");
        var result = succeed(export("--overwrite --skip-indexes"));
        assertThat(result.out()).contains("5 keys");
        assertThat(result.err()).contains("needs the JSON module");
    }

    @Test
    void anExportThatCannotWorkWritesNothing() {
        assertThat(errorOf("export - --format rdb")).contains("regular file");
        assertThat(errorOf(export("--target memcached"))).contains("redis, redis-7 or valkey");
        assertThat(errorOf(export("--consistency eventual"))).contains("not for an RDB file");
        assertThat(errorOf("-t missing " + export(""))).contains("no table");
        assertThat(errorOf("export - --format csv --target valkey")).contains("only for an RDB file");
        assertThat(directory).isEmptyDirectory();
        RdbExportMixin.requireSpace(100, 200);
        assertThatThrownBy(() -> RdbExportMixin.requireSpace(100, 199)).hasMessageContaining("--skip-space-check");
    }
}

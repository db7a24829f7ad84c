package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.ByteString;
import io.aitta.SingleNodeFixture;
import io.aitta.client.Change;
import io.aitta.client.ReadOutcome;
import io.aitta.client.WatchTarget;
import io.aitta.redis.port.RealRedis;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Takes a bitmap that exceeds every reply, and a list with rows for its runs, through the features that copy or show keys. */
@Tag("slow")
@Timeout(120)
class LargeBitmapTransferTest extends SingleNodeFixture {
    private static final long LAST_BIT = 800_000_000;
    private static final long LENGTH = LAST_BIT / 8 + 1;

    private final Shell shell = new Shell(endpoints());
    private final EveryType source = new EveryType(aitta.redisAddress());

    @TempDir
    private Path directory;

    @BeforeEach
    void fillSource() {
        createTable("source", 2);
        source.run("SELECT source");
        fill(source);
    }

    @AfterEach
    void close() {
        source.close();
    }

    private static void fill(EveryType server) {
        Stream.of(3L, LAST_BIT).forEach(bit -> server.run("SETBIT bits " + bit + " 1"));
        server.run("SETRANGE bits 50000000 " + "\u00ff\1".repeat(100_000));
        server.run("EXPIRE bits 3600");
        server.jedis()
                .eval(
                        "for i = 1, 999 do redis.call('rpush', KEYS[1], i) end"
                                + " for i = 200, 800, 10 do redis.call('lrem', KEYS[1], 1, i) end",
                        1,
                        "list");
    }

    private void assertCopied(String table) {
        try (var copy = new EveryType(aitta.redisAddress())) {
            copy.run("SELECT " + table);
            assertThat(copy.run("STRLEN bits")).isEqualTo(LENGTH);
            assertThat((Long) copy.run("TTL bits")).isBetween(3_000L, 3_602L);
            for (String read : List.of(
                    "BITCOUNT bits",
                    "BITPOS bits 1",
                    "BITPOS bits 1 60000000",
                    "GETRANGE bits 49999990 50200010",
                    "LRANGE list 0 -1",
                    "LINDEX list 700")) {
                assertThat(copy.run(read)).as(table + ": " + read).isEqualTo(source.run(read));
            }
        }
    }

    @Test
    void backupsAndFilesCopyOnlyTheChunks() throws IOException {
        run("backup create " + directory.resolve("backup") + " --table source");
        Stream.of("RENAME bits other", "RENAME other bits", "SETBIT bits 700000000 1", "LREM list 1 555")
                .forEach(source::run);
        run("backup create " + directory.resolve("backup") + " --table source");
        run("restore " + directory.resolve("backup") + " --table source --as restored");
        assertCopied("restored");

        for (String format : List.of("csv", "jsonl")) {
            var file = directory.resolve("all." + format);
            createTable(format, 2);
            run("-t source export " + file);
            run("-t " + format + " import " + (format.equals("csv") ? "--as-writes " : "") + file);
            assertCopied(format);
            assertThat(Files.size(file)).isLessThan(1_000_000);
        }
    }

    @Test
    void anRdbFileHasTheWholeBitmap() {
        createTable("imported", 1);
        run("-t source export " + directory.resolve("all.rdb"));
        run("-t imported import " + directory.resolve("all.rdb"));
        assertCopied("imported");
    }

    @Test
    void theBitmapIsImportedFromRedisAndFromItsCompressedFile() throws IOException {
        try (var server = new RealRedis(directory);
                var redis = new EveryType(server.address())) {
            fill(redis);
            redis.run("SAVE");
            createTable("live", 1);
            createTable("saved", 1);

            run("-t live import redis://127.0.0.1:" + server.address().getPort() + "/0");
            var saved = ((List<?>) redis.run("CONFIG GET dir")).get(1) + "/dump.rdb";
            run("-t saved import " + saved);
        }
        assertCopied("live");
        assertCopied("saved");
    }

    @Test
    void readsOfTheWholeBitmapAdviseRangesAndScansShowItsLength() throws IOException {
        var table = aitta.client().table("source");
        var key = ByteString.copyFromUtf8("bits");
        assertThatThrownBy(() -> table.get(key).await()).hasMessageContaining("GETRANGE");
        assertThat(table.multiGet(List.of(key)).await().get(0)).isInstanceOf(ReadOutcome.Failed.class);
        assertThatThrownBy(() -> source.run("GET bits")).hasMessageContaining("GETRANGE");
        // Later reads across partitions can use the watermarks that the first one has found.
        for (int i = 0; i < 3; i++) {
            assertThatThrownBy(() -> source.run("MGET a b c d bits")).hasMessageContaining("GETRANGE");
            assertThat(source.run("EXISTS a b c d bits")).isEqualTo(1L);
        }

        assertThat(run("-t source scan")).contains("bits\t(a bitmap, bytes: " + LENGTH + ")", "elements: 938)");
        var browsed = new ObjectMapper()
                .readTree(URI.create("http://127.0.0.1:" + aitta.httpAddress().getPort()
                                + "/aitta/v1/scan?table=source&prefix=bits")
                        .toURL());
        assertThat(browsed.findValue("value_size").asLong()).isEqualTo(LENGTH);

        try (var feed = table.watch(WatchTarget.table())) {
            feed.standing().toCompletableFuture().join();
            source.run("SETBIT bits 4294967295 1");
            assertThat(feed.take().kind()).isEqualTo(Change.Kind.PATCHED);
            source.run("LPUSH list a");
            assertThat(feed.take().fields()).hasSize(1);
        }
    }

    private String run(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as(line + ": " + result.err()).isZero();
        return result.out();
    }
}

package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.redis.port.RealRedis.Current;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.StandardCopyOption;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Provokes the errors of a live import from a real server, and does what they say. */
@Tag("slow")
@Timeout(180)
class ImportAdviceTest extends LiveImportFixture {
    /** Each element of a collection counts with its key, so with this key a few elements are a large change. */
    private static final String LONG_KEY = "k".repeat(1_000);

    @Test
    void aChangeThatIsTooLargeIsLoadedFromASnapshot() throws IOException {
        var server = start(Current.VALKEY, "");
        var redis = server.client();
        redis.call("EVAL", "for i = 1, 35000 do redis.call('sadd', 'new', i) end", "0");
        redis.call("SADD", LONG_KEY, "old");
        follow(server).close();
        redis.call("RENAME", "new", LONG_KEY);
        redis.call("SADD", LONG_KEY, "later");
        redis.call("SMOVE", LONG_KEY, "derived", "7");

        assertThat(succeed(importing(server, "--finish")).err()).contains("RENAME", "from a new snapshot");

        assertThat(table.call("SCARD", LONG_KEY)).isEqualTo(35_000L);
        assertThat(table.call("SMISMEMBER", LONG_KEY, "old", "later", "7")).hasToString("[0, 1, 0]");
        assertThat(table.call("SMEMBERS", "derived")).hasToString("[7]");
        assertThat(table.call("EXISTS", "new")).isEqualTo(0L);
    }

    @Test
    void aBitmapAboveTheSizeOfAValueIsLoadedAndFollowedWithoutAdvice() throws IOException {
        var server = start(Current.VALKEY, "");
        server.client().call("SETBIT", "bits", "600000000", "1");
        follow(server).close();
        server.client().call("SETBIT", "bits", "700000000", "1");
        server.client().call("RENAME", "bits", "renamed");

        succeed(importing(server, "--finish"));

        assertThat(table.call("BITCOUNT", "renamed")).isEqualTo(2L);
        assertThat(table.call("STRLEN", "renamed")).isEqualTo(87_500_001L);
    }

    @Test
    void aKeyThatDoesNotFitIsSkippedOnRequestAndDetachListsIt() throws IOException {
        var server = start(Current.VALKEY, "");
        follow(server).close();
        server.client().call("SET", LONG_KEY.repeat(9), "1");
        assertThat(errorOf(importing(server, "--finish"))).contains("'--resume --on-error skip' leaves out");
        var copy = Files.copy(progressFile(), directory.resolve("copy"));

        assertThat(shell.runLine(importing(server, "--finish --on-error skip")).out())
                .endsWith("failed 1\n");

        Files.move(copy, progressFile());
        assertThat(errorOf(importing(server, "--finish"))).contains("no longer follows this import");
        assertThat(succeed(importing(server, "--detach")).err()).contains(LONG_KEY + "': it is outdated");
    }

    @Test
    void onlyOneProcessWithTheNewestProgressFileContinues() throws IOException {
        var server = start(Current.VALKEY, "");
        assertThat(errorOf(importing(server, "--finish"))).contains("run --finish where --follow has loaded");
        var copy = directory.resolve("copy");
        try (var first = follow(server)) {
            assertThat(errorOf(importing(server, "--finish"))).contains("another import is using", "Ctrl-C");
            Files.copy(progressFile(), copy);
            String withCopy = importing(server, "--follow --resume").replace("" + progressFile(), "" + copy);
            try (var second = new RunningCommand(shell, withCopy)) {
                second.await("the second import is attached", () -> info(server).contains("connected_slaves:2"));
                awaitChange(second, server);
                assertThat(first.exit().err()).contains("use the progress file of that process");
            }
        }
        assertThat(errorOf(importing(server, "--finish"))).contains("is out of date");
        Files.move(copy, progressFile(), StandardCopyOption.REPLACE_EXISTING);
        assertThat(errorOf("-t other " + importing(server, "--finish"))).contains("give the same database and table");
        assertThat(errorOf(importing(server, "--follow"))).contains("continue its import with --resume");
        succeed(importing(server, "--finish"));
        assertThat(ExactContent.of(table)).isEqualTo(ExactContent.of(server.client()));
    }

    @Test
    void anImportWhoseHistoryIsLostStartsAgainAfterAFlush() throws IOException {
        follow(start(Current.VALKEY, "")).close();
        var restarted = start(Current.VALKEY, "");
        assertThat(errorOf(importing(restarted, "--follow --resume")))
                .contains("no longer has the changes", "flush the tables and start again without --resume");
        assertThat(errorOf(importing(restarted, "--follow"))).contains("'aitta -t default flush'");
        succeed("-t default flush --yes");

        Files.writeString(progressFile(), "{");
        assertThat(errorOf(importing(restarted, "--follow --resume"))).contains("delete it and start again");
        Files.delete(progressFile());

        try (var importer = follow(restarted)) {
            assertThat(importer.interrupt().err()).contains("CONFIG SET repl-backlog-size 256mb");
        }
        assertThat(restarted.client().call("CONFIG", "SET", "repl-backlog-size", "256mb"))
                .isEqualTo("OK");
        succeed(importing(restarted, "--finish"));
        assertThat(ExactContent.of(table)).isEqualTo(ExactContent.of(restarted.client()));
    }

    @Test
    void aPlainCopyStartsAgainAfterRedisHasRestarted() throws IOException {
        var server = start(Current.VALKEY, "");
        server.client().call("SET", LONG_KEY.repeat(9), "1");
        errorOf(importing(server, "--on-error stop"));
        var restarted = start(Current.VALKEY, "");
        restarted.client().call("SET", "k", "1");

        assertThat(errorOf(importing(restarted, "--follow --resume"))).contains("from an import without --follow");
        assertThat(errorOf(importing(restarted, "--resume"))).contains("start again without --resume");
        succeed(importing(restarted, "").trim());
        assertThat(table.call("GET", "k")).isEqualTo("1");
    }

    @Test
    void aTableThatDoesNotSuitIsRejectedBeforeTheSnapshot() throws IOException {
        var server = start(Current.VALKEY, "");
        server.client().call("SET", "k", "0");
        server.client().call("SELECT", "2");
        server.client().call("SET", "k", "2");
        assertThat(errorOf("-t 2 " + importing(server, "--follow"))).contains("give another --table");

        // A sharded table suits, because transactions may cross its partitions.
        createTable("3", 2);
        try (var importer = new RunningCommand(shell, "-t 3 " + importing(server, "--follow"))) {
            importer.await("the snapshot is loaded", () -> Files.exists(progressFile()));
        }
        succeed("-t 3 " + importing(server, "--finish"));
        succeed("-t 2 get k").prints("2\n");
        succeed("-t 3 get k").prints("0\n");
    }
}

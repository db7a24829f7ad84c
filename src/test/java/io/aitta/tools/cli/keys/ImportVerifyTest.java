package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The comparison of an import's two sides. {@link RedisExportTest} has the kinds of differences. */
@Tag("slow")
@Timeout(120)
class ImportVerifyTest extends SingleNodeFixture {
    private final Shell shell = new Shell(endpoints());

    @TempDir
    private Path directory;

    @Test
    void finishFailsOnAWriteToTheTableUntilTheDifferenceIsAccepted() throws IOException {
        try (var server = new RealRedis(directory);
                var redis = new EveryType(server.address());
                var table = new RespClient(aitta.redisAddress())) {
            redis.run("CONFIG SET repl-diskless-sync-delay 0 repl-backlog-size 64mb");
            redis.fill();
            server.client().call("SELECT", "2");
            server.client().call("SET", "other", "v");
            String command = "import redis://127.0.0.1:" + server.address().getPort() + " --progress-file "
                    + directory.resolve("progress");
            try (var running = new RunningCommand(shell, command + " --follow")) {
                running.await(
                        "the snapshot is loaded",
                        () -> directory.resolve("progress").toFile().exists());
                int keys = redis.content().size() + 1;
                shell.runLine(command + " --verify")
                        .prints("0 of " + keys + " keys differ between the table and Redis\n");
            }
            table.call("SELECT", "2");
            table.call("SET", "other", "w");

            var failed = shell.runLine(command + " --finish");

            assertThat(failed.status()).isEqualTo(3);
            assertThat(failed.err())
                    .contains("table '2': the key 'other' has different values", "'--finish --skip-verify'");
            assertThat(table.call("FOLLOW", "STATUS")).isNotNull();
            assertThat(shell.runLine(command + " --finish --skip-verify").status())
                    .isZero();
            assertThat(table.call("FOLLOW", "STATUS")).isNull();
        }
    }
}

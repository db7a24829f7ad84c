package io.aitta.tools.cli.keys;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.SingleNodeFixture;
import io.aitta.redis.port.RealRedis;
import io.aitta.redis.port.RealRedis.Current;
import io.aitta.redis.port.RespClient;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;

/** Real servers, and the commands that import them into the table {@code default}. */
abstract class LiveImportFixture extends SingleNodeFixture {
    static final Duration LIMIT = Duration.ofSeconds(60);

    final Shell shell = new Shell(endpoints());
    final RespClient table = new RespClient(aitta.redisAddress());

    @TempDir
    Path directory;

    private final List<RealRedis> servers = new ArrayList<>();

    @AfterEach
    final void stopServers() {
        table.close();
        servers.forEach(RealRedis::close);
    }

    final RealRedis start(Current kind, String options) throws IOException {
        String all = "--repl-diskless-sync-delay 0 --dbfilename " + servers.size() + ".rdb " + options;
        var server = kind.start(directory, all.trim().split(" "));
        servers.add(server);
        return server;
    }

    final RealRedis startReplica(Current kind, RealRedis primary) throws IOException {
        var replica = start(kind, "--replicaof 127.0.0.1 " + primary.address().getPort());
        Await.until("the replica is connected", LIMIT, () -> info(replica).contains("master_link_status:up"));
        return replica;
    }

    static String info(RealRedis server) {
        return (String) server.client().call("INFO", "replication");
    }

    final Path progressFile() {
        return directory.resolve("progress");
    }

    final String importing(RealRedis server, String options) {
        return "import redis://127.0.0.1:" + server.address().getPort() + " --progress-file " + progressFile() + " "
                + options;
    }

    /** Runs an import with these options until it has applied a change from after its snapshot. */
    final RunningCommand follow(RealRedis server, RealRedis primary, String options) {
        var importer = new RunningCommand(shell, importing(server, options));
        importer.await("the snapshot is loaded", () -> Files.exists(progressFile()));
        awaitChange(importer, primary);
        return importer;
    }

    final RunningCommand follow(RealRedis server) {
        return follow(server, server, "--follow");
    }

    final void awaitChange(RunningCommand importer, RealRedis primary) {
        String value = "" + System.nanoTime();
        importer.await("Redis takes a write", () -> "OK".equals(primary.client().call("SET", "mark", value)));
        importer.await("the change arrives", () -> value.equals(table.call("GET", "mark")));
    }

    /** Runs a command that must fail, and returns its messages. */
    final String errorOf(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as(result.err()).isNotZero();
        return result.err();
    }

    final Shell.Result succeed(String line) {
        var result = shell.runLine(line);
        assertThat(result.status()).as(result.err()).isZero();
        return result;
    }
}

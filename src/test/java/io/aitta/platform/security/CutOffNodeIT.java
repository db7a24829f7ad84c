package io.aitta.platform.security;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.testkit.AittaExtension;
import io.aitta.testkit.TestNode;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.exceptions.JedisDataException;

/** What a node does with the cluster's users while it cannot learn of a revocation. */
class CutOffNodeIT {
    private static final Duration LIMIT = Duration.ofMinutes(2);
    private static final Path TOKENS = tokenFile();

    @RegisterExtension
    static final AittaExtension aitta = AittaExtension.inProcessCluster(3)
            .withLinks()
            .set("aitta.meta.replicas", 1)
            .set("aitta.security.token-file", TOKENS)
            .set("aitta.security.max-user-staleness", "5s")
            .clientSettings(client -> client.token("root"));

    private static Path tokenFile() {
        try {
            return Files.writeString(
                    Files.createTempFile("aitta", ".tokens"), TokenFile.line("root", "root", Grant.parse("admin")));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @AfterAll
    static void deleteTokenFile() throws IOException {
        Files.delete(TOKENS);
    }

    @Test
    void onlyANodeWithoutAnyMajorityStopsAcceptingUsers(@TempDir Path dir) throws IOException {
        Path token = Files.writeString(dir.resolve("token"), "root");
        var meta = aitta.primaryOf("_meta", "head");
        var others = aitta.nodes().stream().filter(node -> node != meta).toList();
        var cutOff = others.getFirst();
        var shell = new Shell(meta.endpoint().toString()).withEnvironment(Map.of("AITTA_TOKEN_FILE", token.toString()));
        String revoked = run(shell, "user create old read-only");
        String valid = run(shell, "user create app read-only");
        awaitReply(cutOff, revoked, "OK");
        awaitReply(cutOff, valid, "OK");

        aitta.links().isolate(cutOff);
        run(shell, "user revoke old");
        awaitReply(cutOff, revoked, "LOADING");
        assertThat(authenticate(cutOff, "root")).isEqualTo("OK");

        aitta.links().heal();
        awaitReply(cutOff, revoked, "WRONGPASS");
        awaitReply(cutOff, valid, "OK");

        // The two other nodes are a majority, so they confirm each other although _meta is gone.
        meta.kill();
        aitta.links().isolate(cutOff);
        awaitReply(cutOff, valid, "LOADING");
        aitta.links().heal();
        awaitReply(cutOff, valid, "OK");
    }

    private static String run(Shell shell, String line) {
        var result = shell.runLine("--timeout 1m " + line);
        assertThat(result.status()).as(result.err()).isZero();
        return result.out().strip();
    }

    private static void awaitReply(TestNode node, String token, String reply) {
        Await.until(
                node + " replies " + reply,
                LIMIT,
                () -> authenticate(node, token).startsWith(reply));
    }

    private static String authenticate(TestNode node, String token) {
        var address = node.redisAddress();
        try (var redis = new Jedis(address.getHostString(), address.getPort(), (int) LIMIT.toMillis())) {
            return redis.auth(token);
        } catch (JedisDataException rejected) {
            return rejected.getMessage();
        }
    }
}

package io.aitta.redis.port;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.node.AittaNode;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ScriptCommandsTest extends RedisNodeFixture {
    /** A transaction is charged once for each script that it holds. A script that RESET had left behind would be free. */
    @Test
    void resetForgetsTheScriptsOfATransaction() {
        // A script is stored compressed, so its size must come from random bytes.
        byte[] noise = new byte[120_000];
        new Random(1).nextBytes(noise);
        String source = "return 1 -- " + HexFormat.of().formatHex(noise);
        String sha = (String) client.call("SCRIPT", "LOAD", source);
        assertThat(sha).matches("[0-9a-f]{40}");
        int before = valuesThatFitBeside(sha);
        client.call("MULTI");
        client.call("EVALSHA", sha, "0");
        client.call("RESET");
        assertThat(valuesThatFitBeside(sha)).isEqualTo(before);
    }

    /** Counts the values, each smaller than the script, that fit into a transaction with the script. */
    private int valuesThatFitBeside(String sha) {
        client.call("MULTI");
        assertThat(client.call("EVALSHA", sha, "0")).isEqualTo("QUEUED");
        String value = "x".repeat(100_000);
        int count = 0;
        Object reply;
        while ((reply = client.call("SET", "k", value)).equals("QUEUED")) {
            count++;
        }
        assertThat(reply).asString().startsWith("-ERR the transaction exceeds");
        client.call("DISCARD");
        return count;
    }

    @Test
    void aNewScriptKeepsItsPlaceInAPipeline() {
        send(client, "SET k a", "EVAL \"return redis.call('append', KEYS[1], 'b') -- " + table + "\" 1 k", "GET k");
        expect(client, "OK", "2", "ab");
    }

    @Test
    void aTransactionCarriesALargeScriptOnce() {
        byte[] noise = new byte[50_000];
        new Random(1).nextBytes(noise);
        var sha = client.call(
                "SCRIPT",
                "LOAD",
                "return redis.call('incr', KEYS[1]) -- " + HexFormat.of().formatHex(noise));
        client.call("MULTI");
        for (int i = 0; i < 50; i++) {
            client.call("EVALSHA", sha.toString(), "1", "k");
        }
        assertThat(client.call("EXEC")).asString().endsWith("49, 50]");
    }

    @Test
    void aScriptWakesStreamReadersAndSubscribers() {
        var subscriber = connect();
        subscriber.call("SUBSCRIBE", table);
        var reader = send(connect(), "XREAD BLOCK 0 STREAMS k 0");
        client.call(
                "EVAL", "redis.call('xadd', 'k', 1, 'f', 'v') redis.call('publish', ARGV[1], 'hi')", "1", "k", table);
        expect(reader, "[[k, [[1-0, [f, v]]]]]");
        expect(subscriber, "[message, " + table + ", hi]");
    }

    @Test
    void aLargeStreamIsReadWhole() {
        client.call("XGROUP", "CREATE", "k", "g", "0", "MKSTREAM");
        for (int i = 0; i < 8; i++) {
            client.call("XADD", "k", "*", "f", "x".repeat(200_000));
        }
        assertThat((List<?>) client.call("XREVRANGE", "k", "+", "-", "COUNT", "7"))
                .hasSize(7)
                .doesNotHaveDuplicates();
        client.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">");
        assertThat(client.call("XPENDING", "k", "g")).asString().startsWith("[8, ");
    }

    @Test
    void infoCountsTheCachedScripts() {
        client.call("SCRIPT", "LOAD", "return 1");
        assertThat(client.call("INFO", "memory")).asString().containsPattern("number_of_cached_scripts:[1-9]");
    }

    @Test
    @Tag("slow")
    void aLoadedScriptSurvivesARestart(@TempDir Path dir) throws Exception {
        String sha = (String) callNewNode(dir, "SCRIPT", "LOAD", "return 7");
        assertThat(callNewNode(dir, "EVALSHA", sha, "0")).isEqualTo(7L);
    }

    private static Object callNewNode(Path dir, String... command) throws Exception {
        try (var node = AittaNode.builder().dataDir(dir).start().awaitReady(Duration.ofMinutes(1));
                var redis = new RespClient(node.redisAddress())) {
            return redis.call(command);
        }
    }
}

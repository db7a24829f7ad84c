package io.aitta.node;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.LauncherOptions;
import io.aitta.redis.port.RespClient;
import io.aitta.testkit.AittaExtension;
import io.aitta.testkit.TestNode;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The one test whose nodes warm up, as those of {@code aitta serve} do. The test kit turns the warm-up off for all others. */
@Tag("forked")
@Timeout(300)
class WarmUpIT {
    @RegisterExtension
    final AittaExtension aitta = AittaExtension.cluster(2)
            .set("aitta.node.warm-up", "5 m")
            .jvmOptions(Stream.concat(LauncherOptions.NODE.stream(), Stream.of("-Xmx512m"))
                    .toArray(String[]::new));

    @Test
    void aWarmUpShowsInNoStatisticPausesForClientsAndLeavesNoFiles() throws IOException {
        var stopped = aitta.nodes().get(0);
        var killed = aitta.nodes().get(1);
        awaitRequests(stopped);
        awaitRequests(killed);

        assertThat(metricsOf(stopped)).contains("aitta_build_info").doesNotContain("warm-up", "operation=\"redis_");
        try (var redis = new RespClient(stopped.redisAddress())) {
            assertThat(redis.call("INFO", "stats").toString())
                    .contains("total_connections_received:1\r\n", "keyspace_hits:0\r\n", "keyspace_misses:0\r\n");
            assertThat(redis.call("CLIENT", "LIST").toString()).hasLineCount(1);
            assertThat(redis.call("KEYS", "*")).isEqualTo(List.of());

            // The other node has no client, and only applies these writes. From now on, a key expires in each second.
            for (int seconds = 1; seconds <= 300; seconds++) {
                assertThat(redis.call("SETEX", "key" + seconds, "" + seconds, "v"))
                        .isEqualTo("OK");
            }
            Await.until("both scratch clusters are closed", Duration.ofMinutes(1), () -> {
                assertThat(redis.call("SET", "key", "v")).isEqualTo("OK");
                return Files.notExists(directoryOf(stopped)) && Files.notExists(directoryOf(killed));
            });
        }
        // The removals of the expired keys are no traffic.
        awaitRequests(stopped);
        awaitRequests(killed);

        stopped.stop();
        assertThat(stopped.awaitExit()).isZero();
        assertThat(directoryOf(stopped)).doesNotExist();
        assertThat(stopped.log()).contains("The warm-up has ended").doesNotContain("warm-up-", "with 100 %");

        killed.kill();
        Path leftOver = Files.createDirectories(directoryOf(killed).resolve("left-over"));
        killed.start();
        Await.until("the files of the last warm-up are deleted", Duration.ofMinutes(1), () -> !Files.exists(leftOver));
    }

    private static Path directoryOf(TestNode node) {
        return node.dataDir().resolve(WarmUp.DIRECTORY);
    }

    private static void awaitRequests(TestNode node) {
        File journal = directoryOf(node).resolve("warm-up-1/journal").toFile();
        Await.pollingSlowly(
                () -> "the warm-up has written a key: " + node.logTail(),
                Duration.ofMinutes(2),
                () -> containsAKey(journal));
    }

    private static boolean containsAKey(File file) {
        File[] children = file.listFiles();
        if (children != null) {
            return Stream.of(children).anyMatch(WarmUpIT::containsAKey);
        }
        try {
            return file.getName().matches("\\d+\\.(seg|log)")
                    && Files.readString(file.toPath(), ISO_8859_1).contains("counter:");
        } catch (NoSuchFileException paused) {
            return false;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String metricsOf(TestNode node) throws IOException {
        var address = node.httpAddress();
        var url = URI.create("http://" + address.getHostString() + ":" + address.getPort() + "/metrics");
        try (var in = url.toURL().openStream()) {
            return new String(in.readAllBytes(), ISO_8859_1);
        }
    }
}

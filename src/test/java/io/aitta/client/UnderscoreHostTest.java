package io.aitta.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.SingleNodeFixture;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The client runs in a JVM of its own, because only a whole JVM can be given a hosts file. */
@Tag("slow")
@Timeout(120)
class UnderscoreHostTest extends SingleNodeFixture {
    @Test
    void aHostNameWithUnderscoresIsResolved(@TempDir Path directory) throws Exception {
        aitta.client().table("default").set("greeting", "hello").await();
        Path hosts = Files.writeString(directory.resolve("hosts"), "127.0.0.1 shop_aitta_1\n");
        Process get = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-Djdk.net.hosts.file=" + hosts,
                        "-cp",
                        System.getProperty("java.class.path"),
                        "io.aitta.tools.cli.Aitta",
                        "--endpoints=shop_aitta_1:" + aitta.endpoint().port(),
                        "--timeout=60s",
                        "get",
                        "greeting")
                .redirectErrorStream(true)
                .start();
        try {
            assertThat(new String(get.getInputStream().readAllBytes()).lines()).contains("hello");
        } finally {
            get.destroyForcibly();
        }
    }
}

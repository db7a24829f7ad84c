package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.tools.cli.QuickstartPorts;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code aitta quickstart} as new users do, with the launcher and the jar that Maven has built. */
@Tag("packaging")
@Timeout(360)
class QuickstartIT {
    private static final Pattern DATA = Pattern.compile("data in (\\S+)");

    /** Shared, so that the CDS archives are written only once. */
    private static Installation installation;

    @TempDir
    Path dir;

    @BeforeAll
    static void install(@TempDir Path home) throws IOException {
        installation = Installation.in(home.resolve("a home"));
    }

    @Test
    void theReadmeQuickstartPrintsHelloAndLeavesOnlyTheCdsArchivesBehind() {
        int port = QuickstartPorts.free(3);
        try (var quickstart = quickstart(port)) {
            Installation.awaitReady(quickstart);
            var processes = quickstart.descendants();
            assertThat(processes)
                    .as("the nodes, and perhaps a JVM that writes an archive")
                    .hasSizeBetween(3, 4);
            var result = quickstart.feed("set greeting hello\nget greeting\n").result();
            assertThat(result.out()).as(result.err()).isEqualTo("OK\nhello\n");
            assertThat(result.err())
                    .contains(
                            "n3: gRPC 127.0.0.1:%d, Redis 127.0.0.1:%d, Sentinel 127.0.0.1:%d, dashboard http://127.0.0.1:%d\n"
                                    .formatted(port + 20, port + 23, port + 25, port + 22));
            assertThat(result.status()).isZero();
            assertThat(processes).noneMatch(ProcessHandle::isAlive);
            assertThat(dataOf(result.err())).doesNotExist();
            assertThat(installation.archives()).containsExactlyInAnyOrder("aitta-commands.jsa", "aitta-node.jsa");
        }
    }

    @Test
    void theExitStatusIsThatOfTheLastCommandAndAKeptDirectoryIsReused() {
        var data = dir.resolve("data").toString();
        try (var first = quickstart(QuickstartPorts.free(1), "--nodes", "1", "--data-dir", data)) {
            var result = first.feed("set greeting hello\nfrobnicate\n").result();
            assertThat(result.out()).isEqualTo("OK\n");
            assertThat(result.err()).contains("unknown command 'frobnicate'");
            assertThat(result.status()).isEqualTo(2);
        }
        // On other ports than before, as if another program had taken the old ones.
        try (var second = quickstart(QuickstartPorts.free(1), "--nodes", "1", "--data-dir", data)) {
            var result = second.feed("get greeting\nget missing\n").result();
            assertThat(result.out()).as(result.err()).isEqualTo("hello\n");
            assertThat(result.err()).contains("key 'missing' not found");
            assertThat(result.status()).isEqualTo(1);
        }
    }

    @Test
    void terminatingTheQuickstartStopsItsNodes() {
        try (var quickstart = quickstart(QuickstartPorts.free(1), "--nodes", "1")) {
            Installation.awaitReady(quickstart);
            var processes = quickstart.descendants();
            assertThat(processes).hasSizeBetween(1, 2);
            // Process.destroy() would also close its input, which stops a quickstart too.
            processes.get(0).parent().orElseThrow().destroy();
            var result = quickstart.result();
            assertThat(result.status()).isEqualTo(128 + 15);
            assertThat(processes).noneMatch(ProcessHandle::isAlive);
            assertThat(dataOf(result.err())).doesNotExist();
        }
    }

    private Program quickstart(int basePort, String... arguments) {
        var words = new ArrayList<>(List.of("quickstart", "--base-port=" + basePort));
        words.addAll(List.of(arguments));
        return installation.start(
                dir, Map.of("AITTA_JAVA_OPTS", "-Xmx256m -XX:TieredStopAtLevel=1"), words.toArray(String[]::new));
    }

    private static Path dataOf(String errors) {
        var matcher = DATA.matcher(errors);
        assertThat(matcher.find()).as(errors).isTrue();
        return Path.of(matcher.group(1));
    }
}

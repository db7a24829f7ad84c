package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.Await;
import io.aitta.tools.cli.QuickstartPorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs the launcher with real JVMs: the life cycle of a CDS archive, and that the JVM adds nothing to the output. */
@Tag("packaging")
@Timeout(360)
class LauncherIT {
    private static final String ARCHIVE = "aitta-commands.jsa";
    private static final Duration LIMIT = Duration.ofSeconds(120);

    @TempDir
    Path dir;

    private final int port = QuickstartPorts.free(1);
    private final Map<String, String> environment = new HashMap<>();
    private Installation installation;

    @BeforeEach
    void install() throws IOException {
        installation = Installation.in(dir.resolve("aitta"));
        environment.put("AITTA_ENDPOINTS", "127.0.0.1:" + port);
        environment.put("AITTA_JAVA_OPTS", "-Xmx256m -XX:TieredStopAtLevel=1");
    }

    @Test
    void theCdsArchiveIsWrittenAlthoughTheEnvironmentSetsALargeHeap() throws IOException {
        Files.createFile(installation.home().resolve("aitta-node.jsa"));
        environment.remove("AITTA_JAVA_OPTS");
        environment.put("JAVA_TOOL_OPTIONS", "-Xms512m -Xmx1g");
        try (var quickstart = start("quickstart", "--nodes=1", "--base-port=" + port)) {
            var result = quickstart.feed("set greeting hello\n").result();
            assertThat(result.out()).as(result.err()).isEqualTo("OK\n");
            assertThat(installation.home().resolve(ARCHIVE)).as(result.err()).isNotEmptyFile();
        }
    }

    @Test
    void theCdsArchiveSurvivesAKilledWriterAndIsDroppedWhenItIsStale() throws IOException {
        // The marker of a failed dump saves the time of writing the nodes' archive, which QuickstartIT covers.
        Files.createFile(installation.home().resolve("aitta-node.jsa"));
        try (var quickstart =
                start("quickstart", "--nodes=1", "--base-port=" + port, "--data-dir=" + dir.resolve("data"))) {
            Installation.awaitReady(quickstart);
            // A command that has not connected to a node has loaded too few classes for a useful archive.
            try (var help = start("--help")) {
                assertThat(help.result().out()).contains("quickstart");
            }
            assertThat(installation.archives()).doesNotContain(ARCHIVE);

            try (var killed = start("set", "greeting", "hello")) {
                Await.until(
                        killed::errors,
                        LIMIT,
                        () -> !killed.descendants().isEmpty() && killed.output().equals("OK\n"));
            }
            assertThat(installation.archives()).doesNotContain(ARCHIVE);

            try (var one = start("get", "greeting");
                    var other = start("get", "greeting")) {
                assertPrintsOnly("hello\n", one);
                assertPrintsOnly("hello\n", other);
            }
            assertThat(installation.archives())
                    .filteredOn(name -> name.startsWith(ARCHIVE))
                    .containsExactly(ARCHIVE);
            assertThat(classesLoadedByGet())
                    .contains("picocli.CommandLine$Model$CommandSpec source: shared objects file")
                    .contains("io.aitta.client.AittaClient source: shared objects file")
                    .doesNotContain("org.slf4j.LoggerFactory", "ch.qos.logback", "org.apache.pekko");

            installation = copyWithArchive();
            assertPrintsOnly("hello\n", start("get", "greeting"));
            assertThat(installation.archives()).isEmpty();
        }
    }

    @Test
    void theJvmPrintsNoWarnings() throws IOException {
        environment.put("AITTA_LOG_FORMAT", "json");
        Path data = dir.resolve("n1");

        // The JDK's own archive stands in for those that another JDK has left.
        Path foreign = Path.of(System.getProperty("java.home"), "lib/server/classes.jsa");
        Files.copy(foreign, installation.home().resolve(ARCHIVE));
        Files.copy(foreign, installation.home().resolve("aitta-node.jsa"));

        try (var quickstart = start("quickstart", "--nodes=1", "--base-port=" + port, "--data-dir=" + dir)) {
            var result = quickstart.feed("set greeting hello\n").result();
            assertThat(result.out()).as(result.err()).isEqualTo("OK\n");
            assertThat(result.err().lines()).allMatch(line -> line.matches("starting .*|1 node ready .*|  n1: .*"));
        }
        assertIsJson(Files.readString(data.resolve("log/node.log")));

        try (var node = start(
                "serve",
                "--data-dir=" + data,
                "--grpc-port=" + port,
                "--cluster-port=" + (port + 1),
                "--http-port=0",
                "--redis-port=0",
                "--replication-port=0")) {
            assertPrintsOnly("hello\n", start("--timeout=2m", "get", "greeting"));
            assertPrintsOnly("hello\n", start("get", "greeting"));
            assertThat(installation.archives()).contains(ARCHIVE);
            node.terminate();
            assertIsJson(node.result().out());
            assertThat(node.errors()).isEmpty();
        }
    }

    private Program start(String... words) {
        return installation.start(dir, environment, words);
    }

    private static void assertPrintsOnly(String expected, Program command) {
        try (command) {
            var result = command.result();
            assertThat(result.err()).isEmpty();
            assertThat(result.out()).isEqualTo(expected);
            assertThat(result.status()).isZero();
        }
    }

    private static void assertIsJson(String log) throws IOException {
        var json = new ObjectMapper().enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);
        assertThat(log).isNotEmpty();
        for (String line : log.lines().toList()) {
            assertThat(json.readTree(line).isObject()).as(line).isTrue();
        }
    }

    private String classesLoadedByGet() throws IOException {
        Path log = dir.resolve("classes.log");
        var logging = new HashMap<>(environment);
        logging.put("_JAVA_OPTIONS", "-Xlog:class+load:file=" + log);
        try (var get = installation.start(dir, logging, "get", "greeting")) {
            assertThat(get.result().out()).isEqualTo("hello\n");
        }
        return Files.readString(log);
    }

    private Installation copyWithArchive() throws IOException {
        var copy = Installation.in(dir.resolve("copy"));
        Files.move(installation.home().resolve(ARCHIVE), copy.home().resolve(ARCHIVE));
        return copy;
    }
}

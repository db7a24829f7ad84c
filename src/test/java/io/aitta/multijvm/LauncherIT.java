package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.tools.cli.QuickstartPorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs the launcher with real JVMs: the life cycle of a CDS archive, and that no JDK adds anything to the output. */
@Tag("packaging")
@Timeout(360)
class LauncherIT {
    private static final String ARCHIVE = "aitta-commands.jsa";
    private static final Duration LIMIT = Duration.ofSeconds(120);
    /** The first JDK that warns about native access and sun.misc.Unsafe. */
    private static final int WARNING_JDK = 24;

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
    void aNewJdkPrintsNoWarnings() throws IOException {
        Optional<Path> jdk = newJdk();
        Prerequisites.require(
                jdk.isPresent(), "JDK " + WARNING_JDK + " or newer, in /usr/lib/jvm or at AITTA_TEST_JDK");
        environment.put("JAVA_HOME", jdk.orElseThrow().toString());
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

    private static Optional<Path> newJdk() throws IOException {
        String named = System.getenv("AITTA_TEST_JDK");
        if (named != null) {
            return Optional.of(Path.of(named));
        }
        Path jdks = Path.of("/usr/lib/jvm");
        try (Stream<Path> homes = Files.isDirectory(jdks) ? Files.list(jdks) : Stream.empty()) {
            for (Path release : homes.map(home -> home.resolve("release"))
                    .filter(Files::exists)
                    .toList()) {
                var version = Pattern.compile("JAVA_VERSION=\"(\\d+)").matcher(Files.readString(release));
                if (version.find() && Integer.parseInt(version.group(1)) >= WARNING_JDK) {
                    return Optional.of(release.getParent());
                }
            }
        }
        return Optional.empty();
    }
}

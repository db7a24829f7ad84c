package io.aitta.multijvm;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.tools.cli.QuickstartPorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the commands of the tutorial in two shells, as its reader does, and compares their output with the page. Only the
 * ports and the data directory are replaced, so that the test can run beside a developer's own cluster.
 */
@Tag("packaging")
@Timeout(900)
class TutorialIT {
    private static final Path PAGE = Path.of("docs/start/tutorial.md");
    private static final Path EXAMPLE = Path.of("examples/shop/Shop.java");
    private static final Pattern STEP = Pattern.compile("(?s)```sh\n(.*?)```\\s*(?:```text\n(.*?)```)?");
    private static final Pattern PORT = Pattern.compile("\\b74([0-3][0-5])\\b");
    private static final String END_OF_STEP = "end-of-step";
    private static final String EXIT_STATUS = "exit-status=";

    /** A block of commands, and lines that they must print in this order. In a line, "…" matches anything. */
    private record Step(String commands, String lines) {
        void check(String output) {
            System.out.println(commands + output);
            String pattern = lines.lines()
                    .map(line ->
                            Stream.of(line.split("…", -1)).map(Pattern::quote).collect(joining(".*", "^", "$")))
                    .collect(joining("(?s:.*)", "(?m)", ""));
            assertThat(output).as(commands).containsPattern(pattern);
        }
    }

    @TempDir
    Path dir;

    private final int basePort = QuickstartPorts.free(4);

    @Test
    void everyCommandSucceedsAndPrintsWhatThePageShows() throws IOException {
        install();
        var steps = STEP.matcher(relocated(PAGE))
                .results()
                .map(block -> new Step(block.group(1), Objects.toString(block.group(2), "")))
                .toList();
        assertThat(steps).hasSizeGreaterThan(1);
        var quickstart = steps.get(0);
        try (var first = shell(quickstart.commands().strip() + " --base-port " + basePort)) {
            Installation.awaitReady(first);
            quickstart.check(first.errors());
            runInSecondShell(steps.subList(1, steps.size()));
            assertThat(first.feed("exit\n").result().status())
                    .as(first.errors())
                    .isZero();
        }
    }

    private void runInSecondShell(List<Step> steps) throws IOException {
        // The shell stays alive after a failure, so that close() finds its background processes.
        String prologue = "exec 2>&1; trap 'echo " + EXIT_STATUS + "$?; read' EXIT\n";
        String script = steps.stream()
                .map(step -> step.commands() + "echo " + END_OF_STEP + "\n")
                .collect(joining("", prologue, "wait\n"));
        try (var second = shell(script)) {
            Await.pollingSlowly(
                    second::output,
                    Duration.ofMinutes(10),
                    () -> second.output().contains(EXIT_STATUS));
            assertThat(second.output()).contains(EXIT_STATUS + 0);
            String[] outputs = second.output().split(END_OF_STEP);
            for (int i = 0; i < steps.size(); i++) {
                steps.get(i).check(outputs[i]);
            }
        }
    }

    /** Puts the launcher, the jars and the example where they are in a clone. */
    private void install() throws IOException {
        for (String program : List.of("bash", "pgrep", "redis-cli")) {
            Prerequisites.require(Programs.find(program).isPresent(), program);
        }
        Path home = Installation.in(dir.resolve("installation")).home();
        Files.createSymbolicLink(dir.resolve("aitta"), home.resolve("bin/aitta"));
        Files.createSymbolicLink(dir.resolve("target"), home);
        Files.createDirectories(dir.resolve(EXAMPLE).getParent());
        Files.writeString(dir.resolve(EXAMPLE), relocated(EXAMPLE));
    }

    private String relocated(Path file) throws IOException {
        return PORT.matcher(Files.readString(file))
                .replaceAll(port -> Integer.toString(basePort + Integer.parseInt(port.group(1))))
                .replace("/tmp/aitta-tutorial", dir.resolve("data").toString());
    }

    /** The script is a file, because the tutorial's pgrep would find a shell that had the script as an argument. */
    private Program shell(String script) throws IOException {
        Path file = Files.writeString(Files.createTempFile(dir, "terminal", ".sh"), "cd \"${0%/*}\"\n" + script);
        String javaHome = System.getProperty("java.home");
        var environment = Map.of(
                "JAVA_HOME",
                javaHome,
                "PATH",
                javaHome + "/bin:" + System.getenv("PATH"),
                "AITTA_ENDPOINTS",
                "127.0.0.1:" + basePort);
        return Program.of(dir, List.of("bash", "-e", file.toString()), environment);
    }
}

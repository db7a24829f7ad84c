package io.aitta.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Prerequisites;
import io.aitta.Programs;
import io.aitta.platform.config.Settings;
import io.aitta.tools.cli.StartCommands;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Checks the scripts with their shell and with shellcheck, and checks the systemd unit. */
@Timeout(60)
class ScriptsTest {
    @TempDir
    Path dir;

    @Test
    void everyScriptHasValidShellSyntax() throws Exception {
        for (Path script : scripts()) {
            assertThat(script).isExecutable();
            String interpreter =
                    Files.readString(script).lines().findFirst().orElseThrow().substring(2);
            var command = new ArrayList<>(List.of(interpreter.split(" ")));
            command.addAll(List.of("-n", script.toString()));
            var process = new ProcessBuilder(command).inheritIO().start();
            assertThat(process.waitFor(10, TimeUnit.SECONDS)).isTrue();
            assertThat(process.exitValue()).as(script.toString()).isZero();
        }
    }

    @Test
    @Tag("slow")
    void everyScriptPassesShellcheck() throws Exception {
        Prerequisites.require(Programs.find("shellcheck").isPresent(), "shellcheck (Debian: shellcheck)");
        var command = new ArrayList<>(
                List.of("shellcheck", "--color=never", "src/main/resources/io/aitta/tools/cli/keys/watchdog.sh"));
        scripts().forEach(script -> command.add(script.toString()));
        var process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String told = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(told).isEmpty();
        assertThat(process.waitFor()).isZero();
    }

    @Test
    void theUnitStartsANodeNamedAfterTheInstanceAndInterpretsItsExitStatus() throws Exception {
        Map<String, String> unit = Files.readAllLines(DeployFiles.DEPLOY.resolve("systemd/aitta@.service")).stream()
                .filter(line -> line.contains("=") && !line.startsWith("#"))
                .collect(Collectors.toMap(
                        line -> line.substring(0, line.indexOf('=')),
                        line -> line.substring(line.indexOf('=') + 1),
                        (one, other) -> one + "\n" + other));
        Path config = Files.copy(DeployFiles.DEPLOY.resolve("node.conf"), dir.resolve("n1.conf"));
        var words = List.of(unit.get("ExecStart")
                .replace("/etc/aitta/%i.conf", config.toString())
                .replace("%i", "n1")
                .split(" "));
        assertThat(words.get(0)).isEqualTo("/opt/aitta/bin/aitta");
        var settings = Settings.load(StartCommands.serve(words.subList(1, words.size())));
        assertThat(settings.node().id()).hasToString("Optional[n1]");
        assertThat(settings.node().dataDir())
                .hasToString("/var/lib/" + unit.get("StateDirectory").replace("%i", "n1"));
        assertThat(unit)
                .containsEntry("KillSignal", "SIGTERM")
                .containsEntry("RestartPreventExitStatus", "2")
                .containsEntry("User", "aitta")
                .containsEntry("MemoryMax", "2G");
        assertThat(unit.values()).as("the memory limit alone sizes the heap").noneMatch(value -> value.contains("-Xm"));
    }

    @Test
    void theUnitOfTheContinuousBackupRunsAValidCommandAndRestartsIt() throws Exception {
        var unit = Files.readAllLines(DeployFiles.DEPLOY.resolve("systemd/aitta-backup-follow.service"));
        var words = unit.stream()
                .filter(line -> line.startsWith("ExecStart="))
                .flatMap(line -> Stream.of(
                        line.replace("${AITTA_BACKUP_RETENTION}", "7d").split(" ")))
                .skip(1)
                .toList();
        assertThat(words).contains("--follow");
        StartCommands.check(words);
        assertThat(unit).contains("Restart=always", "StartLimitIntervalSec=0");
    }

    @Test
    void aRollingRestartTakesAWholeZoneOnlyIfItsMaintenanceIsGranted() throws Exception {
        assertThat(rollingRestart("echo restart >> " + dir.resolve("steps"))).isZero();
        assertThat(dir.resolve("steps")).hasContent("""
                        --within 5s n1 n5
                        restart
                        restart
                        --within 5s n2 n6
                        --allow-downtime --within 5m n2
                        restart
                        --allow-downtime --within 5m n6
                        restart
                        --allow-downtime --within 5m n4
                        restart
                        """);
    }

    @Test
    void aRollingRestartStopsAfterTheZoneInWhichARestartFails() throws Exception {
        assertThat(rollingRestart("[ {} = n5 ]")).isEqualTo(3);
        assertThat(dir.resolve("steps")).hasContent("--within 5s n1 n5");
        assertThat(dir.resolve("output")).content().contains("the command that restarts n1 failed");
    }

    /**
     * Runs rolling-restart with a fake {@code aitta} that reports a healthy cluster, in which zone b may not stop as a
     * whole. The fake adds its requests for maintenance to the file "steps". Returns the exit code.
     */
    private int rollingRestart(String restart) throws Exception {
        var aitta = Files.writeString(dir.resolve("aitta"), """
                #!/bin/sh
                case $* in
                'node list --timeout 1m') cat <<END ;;
                NODE  STATE    ZONE     WEIGHT
                n1    up       a             1
                n2    down     b             1
                n3    removed  -             0
                n4    up       removed       1
                n5    up       a             1
                n6    up       b             1
                END
                'node maintenance --timeout 1m --for 30m --until-restart '*)
                    shift 7 && echo "$*" >> '%s' && [ "$*" != '--within 5s n2 n6' ] ;;
                wait-healthy*) ;;
                *) exit 9 ;;
                esac
                """.formatted(dir.resolve("steps")));
        assertThat(aitta.toFile().setExecutable(true)).isTrue();
        var builder = new ProcessBuilder(
                        DeployFiles.DEPLOY.resolve("rolling-restart").toString(), "--restart", restart)
                .redirectErrorStream(true)
                .redirectOutput(dir.resolve("output").toFile());
        builder.environment().put("AITTA", aitta.toString());
        var process = builder.start();
        assertThat(process.waitFor(30, TimeUnit.SECONDS)).isTrue();
        return process.exitValue();
    }

    private static List<Path> scripts() throws IOException {
        var scripts = new ArrayList<Path>();
        try (Stream<Path> deployed = Files.walk(DeployFiles.DEPLOY);
                Stream<Path> tools = Files.list(Path.of("tools"))) {
            var others = Stream.of("aitta", ".ci/run", ".ci/coverage", ".ci/packaging-tests")
                    .map(Path::of);
            var files = Stream.of(deployed, tools, others).flatMap(paths -> paths);
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                if (Files.readString(file).lines().findFirst().orElse("").matches("#!.*sh")) {
                    scripts.add(file);
                }
            }
        }
        assertThat(scripts).hasSizeGreaterThanOrEqualTo(5);
        return scripts;
    }
}

package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code deploy/rolling-restart} as operators do, while clients use the cluster. */
@Timeout(240)
@Tag("alone")
class RollingRestartIT {
    private static final Path SCRIPT = Path.of("deploy", "rolling-restart").toAbsolutePath();
    /** The default deadline of clients. */
    private static final Duration DEADLINE = Duration.ofSeconds(5);

    private static final Duration LIMIT = Duration.ofMinutes(3);

    @RegisterExtension
    final Stage stage = new Stage();

    @TempDir
    Path dir;

    @Test
    void everyNodeIsRestartedInTurnAndNoRequestFails() throws Exception {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random(), DEADLINE)) {
            var script = script(
                    "--endpoints",
                    cluster.nodes().stream()
                            .map(node -> node.endpoint().toString())
                            .collect(Collectors.joining(",")),
                    "--restart",
                    // This test restarts the nodes, instead of systemd.
                    "touch " + dir + "/{}.please; until [ -e " + dir + "/{}.done ]; do sleep 0.1; done",
                    "n1",
                    "n2",
                    "n3");
            for (var node : cluster.nodes()) {
                Await.until(
                        () -> node + " is to be restarted: " + output(),
                        LIMIT,
                        () -> Files.exists(dir.resolve(node.id + ".please")));
                load.beBusy(Duration.ofSeconds(2));
                int loggedBefore = node.log().length();
                long begin = System.nanoTime();
                cluster.stop(node);
                assertThat(Duration.ofNanos(System.nanoTime() - begin)).isLessThan(Duration.ofSeconds(15));
                assertThat(node.log().substring(loggedBefore))
                        .contains("Node " + node.id + " has transferred all its primaries.");
                Await.until(() -> "no primary is on " + node, LIMIT, () -> cluster.primariesOn(node) == 0);
                load.awaitProgress();
                cluster.begin(node);
                Files.createFile(dir.resolve(node.id + ".done"));
            }
            assertThat(script.waitFor()).as(output()).isZero();
            load.awaitProgress();
            stage.say("%s", load.summary());
            assertThat(load.failures()).isEmpty();
            load.verify();
        }
    }

    @Test
    void invalidArgumentsAreRejectedAndNothingIsRestarted() throws Exception {
        assertThat(script().waitFor()).isEqualTo(2);
        assertThat(output()).contains("--restart COMMAND is needed");
        assertThat(script("--restart", "touch " + dir + "/{}", "n1; rm").waitFor())
                .isEqualTo(2);
        assertThat(output()).contains("'n1; rm' is not a valid node id");
        assertThat(script(
                                "--restart",
                                "touch " + dir + "/restarted",
                                "--timeout",
                                "2s",
                                "--endpoints",
                                "127.0.0.1:1",
                                "n1")
                        .waitFor())
                .isEqualTo(3);
        assertThat(output()).contains("not healthy before n1 is restarted");
        assertThat(dir.resolve("restarted")).doesNotExist();
    }

    private Process script(String... words) throws IOException {
        var program = dir.resolve("aitta");
        Files.writeString(program, "#!/bin/sh\nexec '" + String.join("' '", Program.command()) + "' \"$@\"\n");
        var command = new java.util.ArrayList<>(List.of("sh", SCRIPT.toString()));
        command.addAll(List.of(words));
        var builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(dir.resolve("output").toFile());
        assertThat(program.toFile().setExecutable(true)).isTrue();
        builder.environment().put("AITTA", program.toString());
        return builder.start();
    }

    private String output() {
        try {
            return Files.readString(dir.resolve("output"));
        } catch (IOException none) {
            return "nothing was said";
        }
    }
}

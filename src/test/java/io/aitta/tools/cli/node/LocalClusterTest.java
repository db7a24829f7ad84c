package io.aitta.tools.cli.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Await;
import io.aitta.tools.cli.command.CommandException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests what happens when nodes fail, with shell scripts as nodes. {@code QuickstartIT} starts real ones. */
@Timeout(60)
class LocalClusterTest {
    private static final String HANGS = "exec sleep 60";
    private static final String FAILS = "echo 'the disk is full' >&2; exit 3";

    @TempDir
    Path dir;

    private final AtomicInteger cleanups = new AtomicInteger();

    @Test
    void whenANodeExitsItsLogIsShownAndTheOthersAreStopped() {
        List<ProcessHandle> running;
        try (var cluster = start(HANGS, "echo \"$1 $2 $3\"; " + FAILS)) {
            assertThatThrownBy(() -> cluster.awaitReady(Duration.ofSeconds(30)))
                    .isInstanceOf(CommandException.class)
                    .hasMessage(
                            "node n2 stopped with exit code 3; its log ends with:\n  serve --node-id n2\n  the disk is full");
            running = ProcessHandle.current()
                    .children()
                    .filter(child -> child.info().commandLine().orElse("").contains("sleep 60"))
                    .toList();
            assertThat(running).hasSize(1);
        }
        assertThat(running).noneMatch(ProcessHandle::isAlive);
        assertThat(cleanups).hasValue(1);
    }

    @Test
    void aNodeThatIsNotReadyInTimeIsNamed() {
        try (var cluster = start(HANGS)) {
            assertThatThrownBy(() -> cluster.awaitReady(Duration.ZERO))
                    .hasMessageStartingWith("node n1 is not ready after 0 s; its log ends with:");
        }
    }

    @Test
    void aNodeThatExitsByItselfCountsAsCrashedButAKilledNodeDoesNot() {
        try (var cluster = start("kill -9 $$", FAILS)) {
            Await.until("a node has crashed", () -> !cluster.crashes().isEmpty());
            assertThat(cluster.crashes())
                    .containsExactly("node n2 stopped with exit code 3; its log ends with:\n  the disk is full");
        }
    }

    private LocalCluster start(String... scripts) {
        // Nothing listens on these ports, which are reserved.
        var plans = NodePlan.of(scripts.length, 1, dir);
        var cluster = new LocalCluster(plans, cleanups::incrementAndGet);
        cluster.start(node -> List.of("/bin/sh", "-c", scripts[plans.indexOf(node)], "node"));
        return cluster;
    }
}

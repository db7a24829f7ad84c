package io.aitta.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The decisions of the chart's script for scaling down, with an {@code aitta} that prints its arguments. */
@Timeout(60)
class ScaleDownTest {
    private static final String NODES = """
            NODE     STATE
            db-0     up
            db-10    down
            db-2     up
            db-3     down
            db-4     removed
            db-x-7   up
            """;

    @TempDir
    Path dir;

    @Test
    void allNodesWithoutPodsAreDrainedTogetherAndThenRemoved() throws Exception {
        assertThat(run("drain", "nothing", false).succeeded().lines())
                .containsExactly(
                        "node drain db-10", "node drain db-3", "node drain db-10 --wait", "node drain db-3 --wait");
        assertThat(run("remove", "nothing", false).succeeded().lines())
                .containsExactly("node remove db-10 --drain", "node remove db-3 --drain");
    }

    @Test
    void aRejectedDrainStopsTheUpgradeAndCancelsTheOthers() throws Exception {
        var outcome = run("drain", "node drain db-3", true);
        assertThat(outcome.code()).isEqualTo(1);
        assertThat(outcome.out().lines())
                .containsExactly("node drain db-10", "node undrain db-10", "node undrain db-3");
    }

    @Test
    void aClusterThatDoesNotRespondOnlyStopsAnUpgradeThatDeletesPods() throws Exception {
        assertThat(run("drain", "node list", true).code()).isEqualTo(1);
        assertThat(run("drain", "node list", false).code()).isZero();
    }

    /** Scales the release "db" down to 3. */
    private Outcome run(String step, String failingCommand, boolean hasFourthPod) throws Exception {
        var hook = new HookScript(dir);
        hook.program(
                "aitta",
                "shift 2; case \"$*\" in '" + failingCommand + "') exit 3 ;; 'node list') echo '" + NODES
                        + "' ;; *) echo \"$*\" ;; esac");
        hook.program("getent", hasFourthPod ? "[ \"$2\" = db-3.nodes ]" : "exit 2");
        return hook.run("scale-down", step, "db", "3", "nodes");
    }
}

package io.aitta.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The decisions of the chart's check before pods are replaced, with an {@code aitta} that prints the nodes it is asked about. */
@Timeout(60)
class CheckRestartTest {
    @TempDir
    Path dir;

    @Test
    void aHealthyClusterNeedsNoFurtherCheck() throws Exception {
        assertThat(run("'wait-healthy --timeout 30s') ;;", true).succeeded()).isEmpty();
    }

    @Test
    void anUpgradeStopsIfAPodAboveOneThatIsDownMayNotStop() throws Exception {
        var outcome = run(cluster("db-3", "down", "up", "up", "up", "up"), true);
        assertThat(outcome.code()).isEqualTo(1);
        assertThat(outcome.out().lines()).containsExactly("db-4", "db-3");
        assertThat(outcome.err()).contains("would restart db-3", "No pod was replaced", "--no-hooks");
    }

    @Test
    void podsBelowAllThatAreDownAreNotChecked() throws Exception {
        assertThat(run(cluster("db-0", "up", "up", "up", "up", "down"), true)
                        .succeeded()
                        .lines())
                .containsExactly("db-4");
        assertThat(run(cluster("db-0", "up", "up", "unreachable", "up", "down"), true)
                        .succeeded()
                        .lines())
                .containsExactly("db-4", "db-3", "db-2");
    }

    @Test
    void ifNoNodeIsDownAllMembersThatKeepTheirPodsAreChecked() throws Exception {
        String cluster = cluster("none", "up", "draining", "up", "removed", "joining", "down");
        assertThat(run(cluster, true).succeeded().lines()).containsExactly("db-2", "db-1", "db-0");
    }

    @Test
    void aClusterThatDoesNotRespondStopsTheUpgradeUnlessItHasNoPod() throws Exception {
        var outcome = run("", true);
        assertThat(outcome.code()).isEqualTo(1);
        assertThat(outcome.err()).contains("does not respond", "--no-hooks");
        assertThat(run("", false).code()).isZero();
    }

    /** The responses of a cluster that is not healthy, whose nodes db-0, db-1, ... have these states. */
    private static String cluster(String mayNotStop, String... states) {
        String nodes = IntStream.range(0, states.length)
                .mapToObj(i -> "db-" + i + " " + states[i])
                .collect(Collectors.joining("\n"));
        return """
                '--timeout 1m node list') echo 'NODE STATE
                %s' ;;
                '--timeout 1m node can-stop --allow-downtime '*) echo "$6"; [ "$6" != %s ] ;;
                """.formatted(nodes, mayNotStop);
    }

    /**
     * Checks the release "db" with 5 replicas.
     *
     * @param responses the branches of a shell's {@code case} for the arguments of {@code aitta}; other commands fail
     */
    private Outcome run(String responses, boolean hasPod) throws Exception {
        var hook = new HookScript(dir);
        hook.program("aitta", "case \"$*\" in " + responses + " *) exit 3 ;; esac");
        hook.program("getent", hasPod ? "[ \"$2\" = db-1.nodes ]" : "exit 2");
        return hook.run("check-restart", "db", "5", "nodes");
    }
}

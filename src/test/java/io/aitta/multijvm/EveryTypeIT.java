package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.tools.cli.Shell;
import io.aitta.tools.cli.keys.EveryType;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The part of {@code EveryTypeTest} that needs several nodes, or a stopped one. */
@Timeout(360)
class EveryTypeIT {
    @RegisterExtension
    final Stage stage = new Stage();

    private Shell shell;

    @Test
    void aSnapshotBringsEveryTypeToANewReplica() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var n3 = cluster.node(3);
        shell = new Shell(cluster.node(1).endpoint().toString());
        run("table create types --single-partition --replicas 3");
        run("remove-replica types 0 n3 --wait");
        try (var table = new EveryType(cluster.node(1).redisAddress())) {
            table.run("SELECT types");
            table.fill();
            var written = table.content();

            run("add-replica types 0 n3 --wait");
            run("transfer-primary types 0 n3");

            assertThat(table.content()).isEqualTo(written);
        }
        assertThat(run("-t types check --deep")).contains("1 equal, 0 different");
        cluster.stop(n3);
        assertThat(run("inspect store " + n3.dataDir())).contains("types");
        cluster.restart(n3);
        cluster.awaitWhole();
        run("table drop types --yes");
    }

    private String run(String line) {
        var result = shell.runLine("--timeout 30s " + line);
        assertThat(result.status())
                .as("%s: %s%s", line, result.out(), result.err())
                .isZero();
        return result.out();
    }
}

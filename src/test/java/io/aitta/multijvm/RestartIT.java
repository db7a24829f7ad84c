package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.proto.v1.CreateTableRequest;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Nodes are stopped or killed, and started again. */
@Timeout(360)
class RestartIT {
    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aNodeRestartedOnOtherPortsIsFoundAgain() {
        var cluster = stage.shared(Cluster.Plan.of(3));
        var table = stage.ownTable();
        try (var load = Load.on(cluster, table, stage.random())) {
            var moved = cluster.withMostPrimaries();
            cluster.kill(moved);
            cluster.restartElsewhere(moved);
            cluster.awaitWhole();
            load.awaitProgress();
            cluster.kill(cluster.allBut(moved).get(0));
            load.awaitProgress();
            load.verify();
            stage.say(load.summary());
        }
    }

    @Test
    @Tag("nightly")
    void aSingleNodeKeepsItsDataOverRestartsAndLaterIsJoinedByOthers() {
        var cluster = stage.cluster(Cluster.Plan.of(1)).start();
        var first = cluster.node(1);
        var keys = cluster.client(Duration.ofSeconds(40)).table("default");
        keys.set(Load.bytes("a"), Load.bytes("1")).await();
        cluster.kill(first);
        cluster.restart(first);
        assertThat(keys.get(Load.bytes("a")).await().orElseThrow().utf8()).isEqualTo("1");
        stage.say("the single node has kept its data");

        cluster.grow(2);
        cluster.awaitWhole();
        stage.say("the others have joined");
        assertThat(keys.get(Load.bytes("a")).await().orElseThrow().utf8()).isEqualTo("1");
        var admin = cluster.client(Duration.ofSeconds(40)).admin();
        admin.createTable(CreateTableRequest.newBuilder()
                .setName("wide")
                .setPartitions(8)
                .setReplicas(3)
                .build());
        var wide = cluster.client(Duration.ofSeconds(40)).table("wide");
        wide.set(Load.bytes("b"), Load.bytes("2")).await();
        // Until the first table has its third replica, it may have only two, and needs both.
        new AdminCommands(cluster).awaitSettled();
        cluster.stop(cluster.node(3));
        assertThat(wide.get(Load.bytes("b")).await().orElseThrow().utf8()).isEqualTo("2");
        wide.set(Load.bytes("b"), Load.bytes("3")).await();
        keys.set(Load.bytes("a"), Load.bytes("2")).await();
    }
}

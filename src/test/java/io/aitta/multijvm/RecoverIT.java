package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.client.AittaTable;
import io.aitta.client.Consistency;
import io.aitta.client.VersionedValue;
import io.aitta.common.NewTables;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.KvGrpc;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SetRequest;
import io.aitta.tools.cli.Shell;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * A partition loses its majority for good, and with it some acknowledged writes. The test recovers the partition as
 * docs/operating/recovery.md describes. After that, one of the lost nodes comes back after all, with the lost writes.
 */
@Timeout(360)
class RecoverIT {
    private static final String TABLE = "t";
    private static final int PARTITIONS = 4;
    private static final int KEYS = 64;
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(30);

    /**
     * The roles of the nodes in this test.
     *
     * @param survivor the only one of three nodes with a replica that is not lost
     * @param spare has no replica; it and the survivor are a majority of {@code _meta}
     * @param back had the primary, is lost, and comes back after the recovery
     * @param gone is lost and does not come back
     */
    private record Cast(int partition, ClusterNode survivor, ClusterNode spare, ClusterNode back, ClusterNode gone) {
        boolean hasKey(ByteString key) {
            return NewTables.partitionOf(key.toByteArray(), PARTITIONS) == partition;
        }
    }

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void aForcedRecoveryFromTheSurvivorIsNotUndoneByReturningNodes() {
        var cluster = stage.cluster(Cluster.Plan.of(4).withCuttableLinks()).start();
        cluster.awaitWhole();
        var client = cluster.client(LONG_TIMEOUT);
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(TABLE)
                        .setPartitions(PARTITIONS)
                        .setReplicas(3)
                        .build());
        var table = client.table(TABLE);
        var keys = keys("key");
        keys.forEach(key -> table.set(key, key).await());
        var commands = new AdminCommands(cluster);
        commands.awaitSettled();
        awaitAllAgree(new Shell(cluster.node(1).endpoint().toString()));
        var cast = cast(cluster, commands);
        var here = keys.stream().filter(cast::hasKey).toList();
        var late = keys("late").stream().filter(cast::hasKey).toList();
        assertThat(here).isNotEmpty();
        assertThat(late).isNotEmpty();
        stage.say("%s, %d keys", cast, here.size());

        loseTheMajority(cluster, cast, late);
        var hasty = cluster.client(Duration.ofSeconds(1)).table(TABLE);
        var response = new AtomicReference<>("");
        Await.until(() -> "writes are rejected: " + response.get(), LIMIT, () -> {
            response.set(writeRejection(hasty, here.get(0)));
            return response.get().equals("NO_QUORUM");
        });
        var eventual = table.withConsistency(Consistency.eventual());
        here.forEach(key -> assertThat(valueOf(eventual, key)).contains(key));
        awaitTheyAreMissed(cluster, cast);

        long epoch = cluster.topology().getEpoch();
        var shell = new Shell(cast.survivor.endpoint() + "," + cast.spare.endpoint());
        var recovered = shell.run(
                "--timeout",
                "30s",
                "partition",
                "recover",
                TABLE,
                "" + cast.partition,
                "--unsafe",
                "--yes-i-accept-loss");
        assertThat(recovered.status()).as(recovered.err()).isZero();
        stage.say("%s", recovered.out().strip());
        table.set(here.get(0), here.get(0)).await();
        here.forEach(key -> assertThat(valueOf(table, key)).contains(key));
        late.forEach(key -> assertThat(valueOf(table, key)).isEmpty());
        awaitItIsRecorded(shell, epoch, cast);

        cluster.restart(cast.back);
        stage.say("%s is back", cast.back);
        var removed = shell.run("--timeout", "30s", "node", "remove", cast.gone.id, "--force", "--yes");
        assertThat(removed.status()).as(removed.err()).isZero();
        cluster.forget(cast.gone);
        commands.awaitSettled();
        awaitAllAgree(shell);
        assertThat(nodesOf(commands.describe(TABLE, cast.partition)))
                .containsExactlyInAnyOrder(cast.survivor.id, cast.spare.id, cast.back.id);
        here.forEach(key -> assertThat(valueOf(table, key)).contains(key));
        late.forEach(key -> assertThat(valueOf(table, key)).isEmpty());
    }

    private static List<ByteString> keys(String prefix) {
        return IntStream.range(0, KEYS)
                .mapToObj(i -> Load.bytes(prefix + " " + i))
                .toList();
    }

    private static Cast cast(Cluster cluster, AdminCommands commands) {
        var meta = nodesOf(commands.describe("_meta", 0));
        for (int partition = 0; partition < PARTITIONS; partition++) {
            var holders = nodesOf(commands.describe(TABLE, partition));
            var spare = cluster.nodes().stream()
                    .filter(node -> !holders.contains(node.id) && meta.contains(node.id))
                    .findFirst();
            if (spare.isPresent()) {
                var survivor =
                        holders.stream().filter(meta::contains).findFirst().orElseThrow();
                var lost =
                        holders.stream().filter(node -> !node.equals(survivor)).toList();
                commands.transferPrimary(TABLE, partition, lost.get(0));
                return new Cast(
                        partition,
                        cluster.node(survivor),
                        spare.get(),
                        cluster.node(lost.get(0)),
                        cluster.node(lost.get(1)));
            }
        }
        throw new AssertionError("every partition is on all of " + meta + ", who keep _meta");
    }

    /**
     * Has the majority acknowledge writes that never reach the survivor, and kills it. The connections to the survivor are
     * reset, so that it does not receive data that is already on its way either.
     */
    private static void loseTheMajority(Cluster cluster, Cast cast, List<ByteString> late) {
        var lost = List.of(cast.back, cast.gone);
        lost.forEach(node -> cluster.cut(cast.survivor, node));
        var primary = KvGrpc.newBlockingStub(cast.back.channel());
        late.forEach(key -> primary.withDeadlineAfter(LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .set(SetRequest.newBuilder()
                        .setTable(TABLE)
                        .setKey(key)
                        .setValue(key)
                        .build()));
        lost.forEach(cluster::kill);
        lost.forEach(node -> cluster.resetConnections(cast.survivor, node));
        cluster.heal();
    }

    private static void awaitTheyAreMissed(Cluster cluster, Cast cast) {
        Await.until(
                "the orchestrator knows that two nodes are away",
                LIMIT,
                () -> cluster.topologyOf(cluster.orchestrator())
                        .filter(seen -> seen.getNodesList().stream()
                                .filter(node -> node.getState() != NodeState.NODE_STATE_UP)
                                .map(node -> node.getId())
                                .toList()
                                .containsAll(List.of(cast.back.id, cast.gone.id)))
                        .isPresent());
    }

    private static void awaitItIsRecorded(Shell shell, long epoch, Cast cast) {
        var name = TABLE + "/" + cast.partition;
        var history = new AtomicReference<>("");
        Await.pollingSlowly(() -> "it is recorded: " + history.get(), LIMIT, () -> {
            history.set(shell.run("query", "--diff", "" + epoch).out());
            return history.get()
                            .contains(name + " continues with node " + cast.survivor
                                    + " alone: data that only its other replicas had is lost\n")
                    && history.get().contains(name + " has recovered\n");
        });
    }

    private static void awaitAllAgree(Shell shell) {
        var told = new AtomicReference<>("");
        Await.pollingSlowly(() -> "all replicas agree: " + told.get(), LIMIT, () -> {
            var result = shell.run("-t", TABLE, "check", "--deep");
            told.set(result.out() + result.err());
            return result.status() == 0 && told.get().contains(" equal, 0 different, 0 not compared\n");
        });
    }

    /** The reason why a write is rejected; empty if it succeeds. */
    private static String writeRejection(AittaTable table, ByteString key) {
        try {
            table.set(key, key).await();
            return "";
        } catch (AittaException rejected) {
            return rejected.reason().name();
        }
    }

    private static Optional<ByteString> valueOf(AittaTable table, ByteString key) {
        return table.get(key).await().map(VersionedValue::bytes);
    }

    /** The nodes that have a replica, the node of the primary first. */
    private static List<String> nodesOf(Partition partition) {
        return partition.getReplicasList().stream()
                .sorted((a, b) -> Boolean.compare(b.getRole() == Role.ROLE_PRIMARY, a.getRole() == Role.ROLE_PRIMARY))
                .map(Replica::getNode)
                .toList();
    }
}

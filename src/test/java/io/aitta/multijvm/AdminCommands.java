package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.proto.v1.AddReplicaRequest;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.AdminGrpc.AdminBlockingStub;
import io.aitta.proto.v1.CancelMigrationRequest;
import io.aitta.proto.v1.DescribeNodeRequest;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.proto.v1.DrainNodeRequest;
import io.aitta.proto.v1.ListMigrationsRequest;
import io.aitta.proto.v1.ListMigrationsResponse;
import io.aitta.proto.v1.MigrateRequest;
import io.aitta.proto.v1.Migration;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.RemoveNodeRequest;
import io.aitta.proto.v1.RemoveReplicaRequest;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.SetTableReplicasRequest;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import io.aitta.proto.v1.TransferPrimaryRequest;
import io.aitta.tools.cli.Shell;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.stream.Stream;

/** Sends administrative requests to a {@link Cluster}, through any node that is ready. */
final class AdminCommands {
    private static final Duration SETTLING = Duration.ofSeconds(120);
    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    private final Cluster cluster;

    AdminCommands(Cluster cluster) {
        this.cluster = cluster;
    }

    private <T> T ask(Function<AdminBlockingStub, T> request) {
        var ready = new ArrayList<ClusterNode>();
        Await.until("some node is ready", TIMEOUT, () -> {
            cluster.nodes().stream()
                    .filter(node -> node.isAlive() && node.isReady())
                    .findFirst()
                    .ifPresent(ready::add);
            return !ready.isEmpty();
        });
        var node = ready.get(0);
        return request.apply(AdminGrpc.newBlockingStub(node.channel()).withDeadlineAfter(20, TimeUnit.SECONDS));
    }

    void drain(ClusterNode node) {
        ask(admin ->
                admin.drainNode(DrainNodeRequest.newBuilder().setNode(node.id).build()));
    }

    void remove(ClusterNode node) {
        ask(admin ->
                admin.removeNode(RemoveNodeRequest.newBuilder().setNode(node.id).build()));
    }

    void declareLost(ClusterNode node) {
        ask(admin -> admin.removeNode(
                RemoveNodeRequest.newBuilder().setNode(node.id).setForce(true).build()));
    }

    void setReplicas(String table, int replicas) {
        ask(admin -> admin.setTableReplicas(SetTableReplicasRequest.newBuilder()
                .setTable(table)
                .setReplicas(replicas)
                .build()));
    }

    Migration migrate(String table, int partition, String from, String to) {
        return ask(admin -> admin.migrate(MigrateRequest.newBuilder()
                        .setTable(table)
                        .setPartition(partition)
                        .setFrom(from)
                        .setTo(to)
                        .build()))
                .getMigration();
    }

    Migration addReplica(String table, int partition, String node) {
        return ask(admin -> admin.addReplica(AddReplicaRequest.newBuilder()
                        .setTable(table)
                        .setPartition(partition)
                        .setNode(node)
                        .build()))
                .getMigration();
    }

    Migration removeReplica(String table, int partition, String node) {
        return ask(admin -> admin.removeReplica(RemoveReplicaRequest.newBuilder()
                        .setTable(table)
                        .setPartition(partition)
                        .setNode(node)
                        .build()))
                .getMigration();
    }

    void cancel(long migration) {
        ask(admin -> admin.cancelMigration(
                CancelMigrationRequest.newBuilder().setId(migration).build()));
    }

    /** Returns when {@code node} is primary. */
    void transferPrimary(String table, int partition, String node) {
        var response = ask(admin -> admin.transferPrimary(TransferPrimaryRequest.newBuilder()
                .setTable(table)
                .setPartition(partition)
                .setNode(node)
                .build()));
        assertThat(response.getDone())
                .as("%s leads %s/%d", node, table, partition)
                .isTrue();
    }

    Partition describe(String table, int partition) {
        return ask(admin -> admin.describePartition(DescribePartitionRequest.newBuilder()
                        .setTable(table)
                        .setPartition(partition)
                        .build()))
                .getPartition();
    }

    ListMigrationsResponse migrations() {
        return ask(admin -> admin.listMigrations(
                ListMigrationsRequest.newBuilder().setEnded(true).build()));
    }

    Optional<Migration> migration(long id) {
        return migrations().getMigrationsList().stream()
                .filter(one -> one.getId() == id)
                .findFirst();
    }

    /** Returns when no replica is moving or waiting to move, and every partition has a primary and all its replicas. */
    void awaitSettled() {
        Await.until(
                () -> "nothing is left to be moved: " + unsettled(),
                SETTLING,
                () -> unsettled().isEmpty());
    }

    /** Repeats {@code aitta check --deep} until it has compared all replicas, and asserts that they are equal. */
    static void awaitEqualReplicas(Shell shell, Duration limit) {
        var output = new AtomicReference<String>();
        Await.pollingSlowly(() -> "all replicas are compared: " + output, limit, () -> {
            var compared = shell.run("--timeout", "30s", "check", "--deep");
            output.set(compared.out() + compared.err());
            assertThat(output.get()).doesNotContainPattern(" equal, [1-9]\\d* different");
            return output.get().contains(" equal, 0 different, 0 not compared");
        });
    }

    private List<String> unsettled() {
        var topology = cluster.topology();
        try {
            var migrations = migrations();
            var open = new ArrayList<String>();
            migrations.getMigrationsList().stream()
                    .filter(one -> one.getEndedMillis() == 0)
                    .map(one -> one.toString().replace('\n', ' '))
                    .forEach(open::add);
            if (migrations.getPlanned() > 0) {
                open.add(migrations.getPlanned() + " planned");
            }
            groupsOf(topology)
                    .filter(one -> one.getReplicasWanted() != voters(one))
                    .map(one -> one.getTable() + "/" + one.getPartition() + " has " + voters(one) + " of "
                            + one.getReplicasWanted() + " replicas")
                    .forEach(open::add);
            groupsOf(topology)
                    .filter(one ->
                            one.getReplicasList().stream().noneMatch(replica -> replica.getRole() == Role.ROLE_PRIMARY))
                    .map(one -> one.getTable() + "/" + one.getPartition() + " has no primary")
                    .forEach(open::add);
            return open;
        } catch (StatusRuntimeException notNow) {
            return List.of(notNow.toString());
        }
    }

    /** All Raft groups: the partitions, and the coordinators of the tables. */
    static Stream<Partition> groupsOf(Topology topology) {
        return Stream.concat(
                topology.getPartitionsList().stream(),
                topology.getTablesList().stream().filter(Table::hasCoordinator).map(Table::getCoordinator));
    }

    private static long voters(Partition partition) {
        return partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                .count();
    }

    /** How long requests waited during each primary transfer that began on a node that still runs, in milliseconds, sorted. */
    List<Double> transferMillis() {
        return cluster.nodes().stream()
                .flatMap(node -> ask(admin -> admin.describeNode(DescribeNodeRequest.newBuilder()
                                .setNode(node.id)
                                .build()))
                        .getNode()
                        .getLoad()
                        .getPrimaryTransferMillisList()
                        .stream())
                .sorted()
                .toList();
    }

    /** How many replicas, of all tables, the node has according to the topology. */
    long replicasOn(ClusterNode node) {
        return groupsOf(cluster.topology())
                .flatMap(partition -> partition.getReplicasList().stream())
                .map(Replica::getNode)
                .filter(node.id::equals)
                .count();
    }
}

package io.aitta.integrations.compare;

import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.client.AittaTable;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.AdminGrpc;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.TableOptions;
import io.aitta.tools.cli.node.NodePlan;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Nodes of Aitta on this machine, whose processes can be measured and killed one by one, and a client. */
final class TableCluster implements AutoCloseable {
    private static final int REPLICAS = 3;

    final Servers servers;
    private final List<Process> processes = new ArrayList<>();
    private final AittaClient client;

    /** Closes the servers in the end, also if the start fails. */
    TableCluster(Servers servers, Path launcher, String javaOptions) throws IOException {
        this.servers = servers;
        try {
            Path jdk = Path.of(System.getProperty("java.home"));
            for (int node = 0; node < servers.nodes(); node++) {
                processes.add(servers.start(servers.aittaCommand(node, servers.nodes(), launcher, jdk, javaOptions)));
            }
            IntStream.range(0, servers.nodes()).forEach(servers::awaitAitta);
            var endpoints = IntStream.range(0, servers.nodes())
                    .mapToObj(node -> NodePlan.HOST + ":" + servers.port(node, "grpc"))
                    .collect(Collectors.joining(","));
            client = AittaClient.builder()
                    .endpoints(endpoints)
                    .deadline(Trial.TIMEOUT)
                    .build();
        } catch (IOException | RuntimeException | AssertionError failure) {
            servers.close();
            throw failure;
        }
    }

    /** The user's options for the JVMs, or else the given ones. */
    static String javaOptions(String usual) {
        return System.getenv().getOrDefault("AITTA_JAVA_OPTS", usual);
    }

    /** Returns when the table has served a transfer. */
    AittaTable create(String name, int partitions) {
        var request = CreateTableRequest.newBuilder()
                .setName(name)
                .setPartitions(partitions)
                .setReplicas(REPLICAS);
        client.admin().createTable(request.build());
        var table = client.table(name);
        Accounts.transfer(table, Accounts.HOT).toCompletableFuture().join();
        return table;
    }

    /** Creates a table as the guide advises for a cache: a single Redis, of which every node is a master. */
    AittaTable createStandalone(String name, int partitions) {
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(name)
                        .setPartitions(partitions)
                        .setSinglePartition(true)
                        .setReplicas(REPLICAS)
                        .setOptions(TableOptions.newBuilder().setRedisMode(RedisMode.REDIS_MODE_STANDALONE))
                        .build());
        return client.table(name);
    }

    /** The node that has the primary of a table's coordinator. */
    int coordinatorOf(String table) {
        var request = DescribeTableRequest.newBuilder().setName(table).build();
        var primaries = new ArrayList<String>();
        Await.until("the coordinator has a primary", Trial.TIMEOUT, () -> {
            client.admin().describeTable(request).getTable().getCoordinator().getReplicasList().stream()
                    .filter(replica -> replica.getRole() == Role.ROLE_PRIMARY)
                    .forEach(replica -> primaries.add(replica.getNode()));
            return !primaries.isEmpty();
        });
        return Integer.parseInt(primaries.get(0).substring("n".length()));
    }

    SlotMap slotsOf(String table) {
        var request = DescribeTableRequest.newBuilder().setName(table).build();
        return new SlotMap(client.admin().describeTable(request).getPartitionsList().stream()
                .collect(Collectors.toMap(
                        Partition::getPartition, owner -> new SlotRange(owner.getFirstSlot(), owner.getLastSlot()))));
    }

    AdminGrpc.AdminBlockingStub admin() {
        return client.admin();
    }

    CpuQuota limitCpu(int node, int percent) throws IOException {
        return CpuQuota.of(processes.get(node), percent);
    }

    void kill(int node) {
        servers.kill(processes.get(node));
    }

    /** By node, the CPU time of its process so far. */
    List<Duration> cpuTimes() {
        return processes.stream()
                .map(process -> process.info().totalCpuDuration().orElseThrow())
                .toList();
    }

    @Override
    public void close() {
        try (servers) {
            client.close();
        }
    }
}

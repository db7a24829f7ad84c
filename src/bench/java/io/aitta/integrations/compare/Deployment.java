package io.aitta.integrations.compare;

import com.google.common.io.Closer;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribePartitionRequest;
import io.aitta.tools.bench.BenchStore;
import io.aitta.tools.cli.node.NodePlan;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.regex.Pattern;

/**
 * A running system with its clients.
 *
 * @param name with the version
 * @param settings what else decides its speed or its durability
 */
record Deployment(String name, String settings, Stores stores) {
    /** Those of the systemd unit in {@code deploy/}. The collector and the compilers are the JVM's defaults. */
    static final String JAVA_OPTIONS = "-Xms1g -Xmx1g";

    interface Stores {
        BenchStore of(int partitions, Scenario scenario) throws IOException;
    }

    /** @param clients gets what must be closed before the servers */
    static Deployment etcd(Servers servers, Closer clients) throws IOException {
        var store = clients.register(new EtcdStore(servers.startEtcd()));
        return new Deployment("etcd " + version("etcd"), "defaults", (partitions, scenario) -> store);
    }

    /**
     * A replica with {@code appendfsync always} fsyncs before it writes to its sockets, so WAIT implies the fsync. WAITAOF
     * would promise it, but can take until the replica's next periodic acknowledgement, a second later.
     */
    static Deployment redis(Servers servers, Closer clients) throws IOException {
        List<String> wait = servers.nodes() == 1 ? List.of() : List.of("WAIT", "1", "0");
        var store = clients.register(new RedisStore(servers.startRedis(), "0", wait));
        return new Deployment(
                "Redis " + version("redis-server"),
                settingsOfRedis(servers),
                (partitions, scenario) -> store.sending(scenario.command));
    }

    /**
     * It does not wait for its replicas. In 2.14, WAIT can miss the acknowledgement and hang (apache/kvrocks#3244), and it
     * also hung with a timeout.
     */
    static Deployment kvrocks(Servers servers, Closer clients) throws IOException {
        var store = clients.register(new RedisStore(servers.startKvrocks(), "0", List.of()));
        return new Deployment(
                "Kvrocks " + version("kvrocks"),
                settingsOfKvrocks(servers),
                (partitions, scenario) -> store.sending(scenario.command));
    }

    /** @param tables the number of partitions of each */
    static Deployment aitta(Servers servers, Closer clients, Path launcher, Path jdk, List<Integer> tables)
            throws IOException {
        String javaOptions = System.getenv().getOrDefault("AITTA_JAVA_OPTS", JAVA_OPTIONS);
        String settings = "JDK " + version(jdk.resolve("bin/java").toString()) + ", `" + javaOptions + "`";
        var builder = AittaClient.builder()
                .endpoints(NodePlan.HOST + ":" + servers.startAitta(launcher, jdk, javaOptions))
                .callbackExecutor(Runnable::run)
                .deadline(Trial.TIMEOUT);
        AittaClient streaming = builder.build();
        clients.register(streaming::close);
        AittaClient unary = builder.pipelining(false).build();
        clients.register(unary::close);
        for (int partitions : tables) {
            var request = CreateTableRequest.newBuilder().setName("bench" + partitions);
            streaming
                    .admin()
                    .createTable(request.setPartitions(partitions)
                            .setReplicas(servers.nodes())
                            .build());
        }
        var redisStores = new HashMap<String, RedisStore>();
        return new Deployment("Aitta " + version(launcher.toString()), settings, (partitions, scenario) -> {
            String table = "bench" + partitions;
            return switch (scenario.api) {
                case STREAMING -> BenchStore.of(streaming.table(table));
                case UNARY -> BenchStore.of(unary.table(table));
                case REDIS -> {
                    // Looked up for each load, because the balancer may have moved the primary.
                    int port = servers.aittaRedisPort(table);
                    String address = table + "@" + port;
                    if (!redisStores.containsKey(address)) {
                        redisStores.put(address, clients.register(new RedisStore(port, table, List.of())));
                    }
                    yield redisStores.get(address).sending(scenario.command);
                }
            };
        });
    }

    /** Returns the Redis port of the primary, as soon as the default table has all its replicas. */
    static int startAitta(Servers servers, Path launcher, String javaOptions) throws IOException {
        int port = servers.startAitta(launcher, Path.of(System.getProperty("java.home")), javaOptions);
        try (var client = AittaClient.builder()
                .endpoints(NodePlan.HOST + ":" + port)
                .deadline(Trial.TIMEOUT)
                .build()) {
            var request =
                    DescribePartitionRequest.newBuilder().setTable("default").build();
            Await.until("each node has a replica", () -> {
                try {
                    var described = client.admin().describePartition(request);
                    return !described.hasMigration() && described.getPartition().getReplicasCount() == servers.nodes();
                } catch (StatusRuntimeException notCreatedYet) {
                    return false;
                }
            });
        }
        return servers.aittaPrimaryRedisPort();
    }

    static String nameOfAitta(Path launcher) throws IOException {
        return "Aitta " + version(launcher.toAbsolutePath().toString());
    }

    static String settingsOfRedis(Servers servers) {
        return "`appendfsync always`" + (servers.nodes() == 1 ? "" : "; `WAIT 1 0` with each write or pipeline");
    }

    static String settingsOfKvrocks(Servers servers) {
        return "`" + String.join("`, `", Servers.KVROCKS_SETTINGS) + "`"
                + (servers.nodes() == 1 ? "" : "; **does not wait for a replica**");
    }

    /** For nodes that run on the JDK of this program. */
    static String settingsOfAitta(String javaOptions) {
        return "JDK " + System.getProperty("java.version") + ", "
                + (javaOptions.isBlank() ? "default settings" : "`" + javaOptions + "`");
    }

    static String version(String program) throws IOException {
        try (var printed = new ProcessBuilder(program, "--version").start().getInputStream()) {
            var version = Pattern.compile("\\d+(\\.\\d+)+|\\d+(?= )")
                    .matcher(new String(printed.readAllBytes(), StandardCharsets.UTF_8));
            return version.find() ? version.group() : "(unknown version)";
        }
    }
}

package io.aitta.multijvm;

import io.aitta.platform.config.Directories;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.Table;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Running clusters that tests share, one test at a time, because starting a cluster takes longer than most tests. Tests
 * with the tag {@code shared} use one cluster of three forked nodes until their JVM exits. Any other cluster stops with
 * its test class, because an idle cluster uses a tenth of a core.
 */
final class SharedClusters implements ExtensionContext.Store.CloseableResource {
    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    /**
     * The clusters of the tests with the tag {@code shared}; null until the first of them. JUnit's root store cannot
     * hold them, because Failsafe closes that store after every test class if it uses several forks.
     */
    private static SharedClusters ofJvm;

    private final Map<Cluster.Plan, Shared> clusters = new HashMap<>();
    private final String name;

    private int made;
    private int tables;

    private record Shared(Cluster cluster, Path data) {}

    private SharedClusters(String name) {
        this.name = name;
    }

    /** The clusters among which a test finds the one with this plan. */
    static SharedClusters of(ExtensionContext test, Cluster.Plan plan) {
        if (test.getTags().contains("shared") && plan.equals(Cluster.Plan.forked(3))) {
            return ofJvm();
        }
        var owner = test;
        while (owner.getTestMethod().isPresent()) {
            owner = owner.getParent().orElseThrow();
        }
        String name = test.getRequiredTestClass().getSimpleName();
        return owner.getStore(ExtensionContext.Namespace.create(SharedClusters.class))
                .getOrComputeIfAbsent(name, SharedClusters::new, SharedClusters.class);
    }

    private static synchronized SharedClusters ofJvm() {
        if (ofJvm == null) {
            // The name is that of the logs, and several JVMs run tests at a time.
            ofJvm = new SharedClusters("shared-" + ProcessHandle.current().pid());
            Runtime.getRuntime().addShutdownHook(new Thread(ofJvm::close, "stop-shared-clusters"));
        }
        return ofJvm;
    }

    /** A running cluster. Restarts the nodes that earlier tests have killed, and removes their clients and tables. */
    Cluster take(Cluster.Plan plan) {
        var shared = clusters.get(plan);
        if (shared == null) {
            shared = create(plan);
            // Before the start, so that a cluster that fails to start is discarded too.
            clusters.put(plan, shared);
            shared.cluster.start().awaitWhole();
            return shared.cluster;
        }
        var cluster = shared.cluster;
        cluster.closeClients();
        cluster.nodes().stream().filter(node -> !node.isAlive()).forEach(cluster::begin);
        cluster.awaitWhole();
        var admin = cluster.client(TIMEOUT).admin();
        cluster.topology().getTablesList().stream()
                .map(Table::getName)
                .filter(name -> !name.equals("default") && !name.startsWith("_"))
                .forEach(name -> admin.dropTable(
                        DropTableRequest.newBuilder().setName(name).build()));
        return cluster;
    }

    private Shared create(Cluster.Plan plan) {
        try {
            var data = Files.createTempDirectory("aitta-multijvm-");
            var logs = Path.of("target", "multijvm", name + "-" + ++made);
            Directories.delete(logs);
            return new Shared(new Cluster(plan, data, logs), data);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Creates a table for a single test, with a primary on each node. */
    String ownTable(Cluster.Plan plan) {
        String table = "test-" + ++tables;
        clusters.get(plan)
                .cluster
                .client(TIMEOUT)
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(table)
                        .setPartitions(plan.nodes())
                        .build());
        return table;
    }

    /** Stops a cluster after a failed test, so that the next test gets a new one. */
    void discard(Cluster.Plan plan) {
        var shared = clusters.remove(plan);
        if (shared != null) {
            System.out.println(shared.cluster.logTails());
            end(shared);
        }
    }

    private static void end(Shared shared) {
        try {
            shared.cluster.close();
            Directories.delete(shared.data);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        clusters.values().forEach(SharedClusters::end);
        clusters.clear();
    }
}

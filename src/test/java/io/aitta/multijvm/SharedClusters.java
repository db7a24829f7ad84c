package io.aitta.multijvm;

import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.Table;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Running clusters that the tests of all classes share, one test at a time. There is one for each of the last plans, because
 * starting a cluster takes longer than most tests. They end after the last test.
 */
final class SharedClusters implements ExtensionContext.Store.CloseableResource {
    private static final Duration PATIENCE = Duration.ofSeconds(20);

    /** Maximum number of running clusters, because even idle nodes use CPU time and memory. */
    private static final int MAX = 2;

    /** In the order of their last use: the most recent one is last. */
    private final Map<Cluster.Plan, Shared> clusters = new LinkedHashMap<>(MAX, 1, true);

    private int made;
    private int tables;

    private record Shared(Cluster cluster, Path data) {}

    static SharedClusters of(ExtensionContext context) {
        return context.getRoot()
                .getStore(ExtensionContext.Namespace.create(SharedClusters.class))
                .getOrComputeIfAbsent(SharedClusters.class, type -> new SharedClusters(), SharedClusters.class);
    }

    /** A running cluster. Restarts the nodes that earlier tests have killed, and removes their clients and tables. */
    Cluster take(Cluster.Plan plan) {
        var shared = clusters.get(plan);
        if (shared == null) {
            if (clusters.size() == MAX) {
                end(clusters.remove(clusters.keySet().iterator().next()));
            }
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
        var admin = cluster.client(PATIENCE).admin();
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
            var logs = Path.of("target", "multijvm", "shared-" + ++made);
            Stage.removeAll(logs);
            return new Shared(new Cluster(plan, data, logs), data);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Creates a table for a single test. */
    String ownTable(Cluster.Plan plan) {
        String table = "test-" + ++tables;
        clusters.get(plan)
                .cluster
                .client(PATIENCE)
                .admin()
                .createTable(CreateTableRequest.newBuilder().setName(table).build());
        return table;
    }

    /** Ends a cluster after a failed test, so that the next test gets a new one. */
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
            Stage.removeAll(shared.data);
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

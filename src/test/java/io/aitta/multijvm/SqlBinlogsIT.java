package io.aitta.multijvm;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.typesafe.config.ConfigFactory;
import io.aitta.Await;
import io.aitta.client.AittaClient;
import io.aitta.client.VersionedValue;
import io.aitta.platform.internals.H2File;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.Replica;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.storage.journal.PostgresServer;
import io.aitta.tools.cli.Shell;
import java.io.File;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * A cluster whose binlogs are in H2 or PostgreSQL goes through a snapshot transfer, a move, a split, a failover and a crash of
 * all nodes. Until then the nodes are forked, because a node that is aborted in this JVM still closes its database.
 */
@Timeout(900)
@Tag("forked")
class SqlBinlogsIT {
    private static final Duration LIMIT = Duration.ofSeconds(120);

    /** The table that a replica lags in. {@link Load} has another one, so that its watch cannot fall out of the binlog. */
    private static final String LAGGING = "default";

    private static final String BUSY = "busy";
    private static final int RETAINED_BYTES = 4 << 20;
    private static final int VALUE_BYTES = 128 << 10;
    private static final String LAST_VALUE = "the last write before the crash";

    private interface Database {
        /** Connects to the database with the binlogs of a node that is not running. */
        Connection of(ClusterNode node) throws SQLException;
    }

    @RegisterExtension
    final Stage stage = new Stage();

    /** The acknowledged writes to {@link #LAGGING}. */
    private final Map<String, ByteString> written = new HashMap<>();

    private Cluster cluster;
    private AdminCommands commands;
    private AittaClient client;

    @Test
    void aClusterWithItsBinlogsInH2LosesNoAcknowledgedWrite() throws Exception {
        H2File.registerFileSystem();
        cluster = stage.cluster(planFrom("deploy/node-h2.conf"));
        run(node -> {
            String url = H2File.jdbcUrl(0, node.dataDir() + "/journal/journal");
            return DriverManager.getConnection(url + ";ACCESS_MODE_DATA=r;IFEXISTS=TRUE", "sa", "");
        });
    }

    @Test
    void aClusterWithItsBinlogsInPostgresLosesNoAcknowledgedWrite() throws Exception {
        try (var postgres = PostgresServer.create()) {
            String url = postgres.url();
            cluster = stage.cluster(planFrom("deploy/node-postgres.conf").with("aitta.journal.postgres.url=" + url));
            try {
                run(node -> DriverManager.getConnection(url, "aitta", ""));
            } finally {
                // Otherwise the nodes' logs would end with the loss of their database.
                cluster.killAll();
            }
        }
    }

    /** Four nodes with the settings of a configuration file. The cluster replaces the file's addresses and ports. */
    private static Cluster.Plan planFrom(String file) {
        return Cluster.Plan.forked(4)
                .with(ConfigFactory.parseFile(new File(file)).resolve().entrySet().stream()
                        .map(entry -> entry.getKey() + "=" + entry.getValue().unwrapped())
                        .toArray(String[]::new))
                .with(
                        "aitta.table.default-partitions=1",
                        "aitta.store.checkpoint-interval=2 s",
                        "aitta.replication.retention-size=" + RETAINED_BYTES + " B",
                        // Only the test moves replicas.
                        "aitta.orchestrator.auto-balance=off",
                        "aitta.orchestrator.repair-after=1h");
    }

    private void run(Database database) throws SQLException {
        cluster.start();
        commands = new AdminCommands(cluster);
        client = cluster.client(LIMIT);
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(BUSY)
                        .setPartitions(1)
                        .setReplicas(3)
                        .build());
        commands.awaitSettled();
        catchUpFromASnapshot();
        try (var load =
                Load.on(cluster, BUSY, stage.random(), Duration.ofSeconds(10)).withTransactions(stage.random())) {
            moveThePrimary();
            load.awaitProgress();
            split();
            load.awaitProgress();
            cluster.kill(cluster.primaryOfTable(BUSY));
            load.awaitProgress();
            stage.say("the clients continue after a failover");

            write("last", Load.bytes(LAST_VALUE));
            cluster.killAll();
            assertThat(binlogsWithTheLastWrite(database))
                    .as("the binlogs in the database that have the last write")
                    .hasSizeGreaterThanOrEqualTo(2);
            cluster.stopForking();
            cluster.start();
            load.awaitProgress();
            load.verify();
            stage.say("%s", load.summary());
        }
        written.forEach((key, value) -> assertThat(
                        client.table(LAGGING).get(key).await().map(VersionedValue::bytes))
                .as("the acknowledged write of %s", key)
                .contains(value));
        AdminCommands.awaitEqualReplicas(new Shell(cluster.endpoints()), LIMIT);
    }

    /** A replica misses three times as much as the binlogs retain. */
    private void catchUpFromASnapshot() {
        var lagging = cluster.primaryOfTable(LAGGING);
        cluster.kill(lagging);
        for (int i = 0; i < 3 * RETAINED_BYTES / VALUE_BYTES; i++) {
            var value = new byte[VALUE_BYTES];
            stage.random().nextBytes(value);
            write("missed-" + i, ByteString.copyFrom(value));
        }
        Await.until(
                "the entries that the replica needs are removed",
                LIMIT,
                () -> cluster.allBut(lagging).stream()
                        .anyMatch(node -> node.metric("aitta_binlog_readers_lost_total") > 0));
        cluster.restart(lagging);
        Await.until(
                lagging + " has installed a snapshot with the values that it has missed",
                LIMIT,
                () -> lagging.metric("aitta_snapshots_received_bytes_total") >= 3 * RETAINED_BYTES
                        && lagging.metric("aitta_snapshots_in_progress") == 0
                        && lagging.metric("aitta_snapshots_installed_total") > 0);
        cluster.awaitWhole();
        stage.say("%s has caught up from a snapshot", lagging);
    }

    private void moveThePrimary() {
        var before = nodesOfBusyTable();
        var from = cluster.primaryOfTable(BUSY);
        var to = cluster.nodes().stream()
                .filter(node -> !before.contains(node.id))
                .findFirst()
                .orElseThrow();
        commands.migrate(BUSY, 0, from.id, to.id);
        Await.until("the replica has moved", LIMIT, () -> {
            var now = nodesOfBusyTable();
            return now.contains(to.id) && !now.contains(from.id);
        });
        commands.awaitSettled();
        stage.say("a replica has moved from %s to %s", from, to);
    }

    private List<String> nodesOfBusyTable() {
        return cluster.topology().getPartitionsList().stream()
                .filter(partition -> partition.getTable().equals(BUSY))
                .flatMap(partition -> partition.getReplicasList().stream())
                .map(Replica::getNode)
                .toList();
    }

    private void split() {
        client.admin()
                .splitTable(SplitTableRequest.newBuilder()
                        .setName(BUSY)
                        .setPartitions(2)
                        .build());
        Await.until("the table is split", LIMIT, () -> cluster.partitionsOf(BUSY) == 2);
        commands.awaitSettled();
        stage.say("the table is split");
    }

    private void write(String key, ByteString value) {
        client.table(LAGGING).set(Load.bytes(key), value).await();
        written.put(key, value);
    }

    /** Returns their persistence ids, each of which names a node and a partition. */
    private Set<String> binlogsWithTheLastWrite(Database database) throws SQLException {
        var found = new HashSet<String>();
        for (var node : cluster.nodes()) {
            try (var connection = database.of(node);
                    var rows = connection
                            .createStatement()
                            .executeQuery("SELECT \"persistence_id\", \"event_payload\" FROM \"event_journal\"")) {
                while (rows.next()) {
                    if (new String(rows.getBytes(2), ISO_8859_1).contains(LAST_VALUE)) {
                        found.add(rows.getString(1));
                    }
                }
            }
        }
        return found;
    }
}

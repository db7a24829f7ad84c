package io.aitta;

import io.aitta.client.AittaTable;
import io.aitta.common.RecoveryEpochs;
import io.aitta.proto.v1.AlterTableRequest;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DescribeTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import io.aitta.proto.v1.GetTopologyRequest;
import io.aitta.proto.v1.ListTablesRequest;
import io.aitta.proto.v1.LoadRequest;
import io.aitta.proto.v1.SplitTableRequest;
import io.aitta.proto.v1.TableOptions;
import io.aitta.testkit.AittaExtension;
import io.aitta.tools.transfer.ToolServices;
import java.util.Set;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Base class of tests that need a real node. Before each test, its only user table is "default", which is empty and has one
 * partition, so scans are sorted. All subclasses share one node, named n1. They may write to "default" and create other
 * tables, but change nothing else.
 */
public abstract class SingleNodeFixture {
    @RegisterExtension
    protected static final AittaExtension aitta = AittaExtension.inProcess()
            .set("aitta.node.id", "n1")
            .set("aitta.table.default-replicas", "1")
            .set("aitta.meta.replicas", "1")
            .set("aitta.orchestrator.report-window", "1ms")
            .set("aitta.expiry.interval", "100ms")
            .set("aitta.replication.retention-size", "32 MiB")
            .shared();

    private static long versionBase;

    @BeforeEach
    final void resetNode() {
        var tables = aitta.client().admin().listTables(ListTablesRequest.getDefaultInstance());
        for (var load : tables.getLoadsList()) {
            ToolServices.loads(aitta.client())
                    .cancelLoad(LoadRequest.newBuilder()
                            .setTable(load.getName())
                            .setGeneration(load.getCreatedEpoch())
                            .build());
        }
        for (var table : tables.getTablesList()) {
            if (!Set.of("_meta", "default").contains(table.getName())) {
                dropTable(table.getName());
            }
        }
        aitta.client().table("default").flush().await();
    }

    /** Recreates the table "default", so that the next write gets {@code version(1)}. That takes 0.2 s, longer than most tests. */
    protected static void restartVersions() {
        dropTable("default");
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("default")
                        .setSinglePartition(true)
                        .build());
        versionBase = firstVersionOf("default") - 1;
    }

    /** The version of the first write to each partition of a table. It is above those of earlier tests' tables of that name. */
    protected static long firstVersionOf(String table) {
        var request = DescribeTableRequest.newBuilder().setName(table).build();
        int recoveryEpoch =
                aitta.client().admin().describeTable(request).getTable().getInitialRecoveries();
        return RecoveryEpochs.firstRevisionOf(recoveryEpoch) + 1;
    }

    /** The version of the n-th write since {@link #restartVersions}. */
    protected static long version(long n) {
        return versionBase + n;
    }

    /** Replaces each n that follows the word "version" in a text, or in the command line's JSON, with {@link #version}. */
    protected static String versioned(String text) {
        return Pattern.compile("(version(?:(['\"]):| ))([1-9]\\d*)")
                .matcher(text)
                .replaceAll(found -> {
                    long version = version(Long.parseLong(found.group(3)));
                    String quote = found.group(2) != null && version >= 1L << 53 ? found.group(2) : "";
                    return found.group(1) + quote + version + quote;
                });
    }

    protected static String endpoints() {
        return aitta.endpoint().toString();
    }

    /** Returns the current epoch of the topology. */
    protected static long epoch() {
        return aitta.client()
                .admin()
                .getTopology(GetTopologyRequest.getDefaultInstance())
                .getEpoch();
    }

    protected static AittaTable createTable(String name, int partitions) {
        aitta.client()
                .admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName(name)
                        .setPartitions(partitions)
                        .build());
        return aitta.client().table(name);
    }

    /** Returns when all partitions have a primary. */
    protected static void splitTable(String name, int partitions) {
        var admin = aitta.client().admin();
        admin.splitTable(SplitTableRequest.newBuilder()
                .setName(name)
                .setPartitions(partitions)
                .build());
        Await.until(
                "the splits are done",
                () -> partitions
                        == admin.getTopology(GetTopologyRequest.getDefaultInstance()).getPartitionsList().stream()
                                .filter(partition -> partition.getTable().equals(name) && partition.getTerm() > 0)
                                .count());
    }

    protected static void dropTable(String name) {
        aitta.client()
                .admin()
                .dropTable(DropTableRequest.newBuilder().setName(name).build());
    }

    protected static void alterTable(String name, TableOptions.Builder options) {
        aitta.client()
                .admin()
                .alterTable(AlterTableRequest.newBuilder()
                        .setName(name)
                        .setOptions(options)
                        .build());
    }
}

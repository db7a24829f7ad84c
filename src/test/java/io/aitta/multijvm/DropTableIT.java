package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.Await;
import io.aitta.LiveFiles;
import io.aitta.Tier;
import io.aitta.client.WriteOutcome;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.proto.v1.DropTableRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Dropping a table frees its disk space, in the store and in the binlog. */
@Timeout(360)
class DropTableIT {
    private static final int NODES = Tier.amount(2, 3);
    private static final int VALUE_BYTES = 64 << 10;
    private static final int ENTRIES_AT_ONCE = 32;
    private static final int REQUESTS = 30;
    private static final long DATA_BYTES = (long) VALUE_BYTES * ENTRIES_AT_ONCE * REQUESTS;
    private static final long MIB = 1 << 20;

    @RegisterExtension
    final Stage stage = new Stage();

    @Test
    void theSpaceOfADroppedTableIsReclaimedOnEveryNode() {
        var cluster = stage.cluster(Cluster.Plan.of(NODES).with("aitta.journal.compact-above=4 MiB"))
                .start();
        var client = cluster.client(Duration.ofSeconds(30));
        client.admin()
                .createTable(CreateTableRequest.newBuilder()
                        .setName("large")
                        .setPartitions(8)
                        .setReplicas(NODES)
                        .build());
        var before = cluster.nodes().stream().map(ClusterNode::diskBytes).toList();
        var table = client.table("large");
        for (int request = 0; request < REQUESTS; request++) {
            var entries = new ArrayList<Map.Entry<ByteString, ByteString>>();
            for (int i = 0; i < ENTRIES_AT_ONCE; i++) {
                var value = new byte[VALUE_BYTES];
                stage.random().nextBytes(value);
                entries.add(Map.entry(Load.bytes(request + "-" + i), ByteString.copyFrom(value)));
            }
            assertThat(table.multiSet(entries).await()).allMatch(WriteOutcome.Written.class::isInstance);
        }
        Await.until(
                () -> "all nodes hold the data: " + sizes(cluster),
                Duration.ofSeconds(60),
                () -> cluster.nodes().stream().allMatch(node -> node.diskBytes() >= DATA_BYTES));
        stage.say("with the table: %s", sizes(cluster));
        client.admin().dropTable(DropTableRequest.newBuilder().setName("large").build());
        Await.until(
                () -> "the space is back; before: " + before + ", now: " + sizes(cluster),
                Duration.ofSeconds(90),
                () -> {
                    boolean all = true;
                    for (int i = 0; i < before.size(); i++) {
                        all &= cluster.nodes().get(i).diskBytes() < before.get(i) + 8 * MIB;
                    }
                    return all;
                });
        stage.say("without it: %s", sizes(cluster));
        client.table("default").set(Load.bytes("still"), Load.bytes("here")).await();
    }

    /** The size of each node's store and binlog, in MiB. */
    private static String sizes(Cluster cluster) {
        var sizes = new ArrayList<String>();
        for (var node : cluster.nodes()) {
            sizes.add(String.format(
                    "%s: store %.1f, journal %.1f MiB",
                    node,
                    LiveFiles.bytesIn(node.dataDir().resolve("store")) / (double) MIB,
                    LiveFiles.bytesIn(node.dataDir().resolve("journal")) / (double) MIB));
        }
        return sizes.toString();
    }
}

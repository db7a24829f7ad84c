package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.client.AittaClient;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.ClusterFile;
import io.aitta.partition.replica.ReplicaLog;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Membership;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.OfflineJournal;
import io.aitta.storage.rocksdb.RocksStore;
import io.aitta.tools.cli.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What {@code --force-new-cluster} does to a table's coordinator. The keys a and b are in different partitions. */
@Timeout(180)
@Tag("slow")
class ForcedCoordinatorTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(40);
    private static final NodeId SURVIVOR = new NodeId("n1");
    private static final String ADVICE = "restore LOCATION --table t --overwrite";

    @TempDir
    Path dir;

    @TempDir
    Path backups;

    @Test
    void aCoordinatorIsReplacedIfTheSurvivorKnowsItsMembersButHasNoneOfItsEntries() throws IOException {
        var builder = AittaNode.builder().dataDir(dir).set("aitta.node.id", SURVIVOR.value());
        try (var node = builder.start().awaitReady(TIMEOUT);
                var client = clientOf(node)) {
            client.admin()
                    .createTable(CreateTableRequest.newBuilder()
                            .setName("t")
                            .setPartitions(2)
                            .build());
            client.table("t").execute("MSET", "a", "1", "b", "1").await();
            succeeds(node, "backup create " + backups);
        }
        leaveOnlyTheBootstrapOf(new ClusterFile(dir)
                .cachedTopology()
                .flatMap(topology -> topology.coordinatorOf("t"))
                .orElseThrow()
                .id());

        try (var node = builder.set("aitta.node.force-new-cluster", "on")
                        .start()
                        .awaitReady(TIMEOUT);
                var client = clientOf(node)) {
            assertThat(client.table("t").execute("DEL", "a", "b").await().getInteger())
                    .isEqualTo(2);

            String report = Files.readString(dir.resolve("force-new-cluster.txt"));
            assertThat(report).contains("t/coordinator: replaced", "parts of transactions", "aitta " + ADVICE);
            assertThat(report).containsPattern("those of turn \\d+\\.\\d+ and of later turns");
            client.table("t").set("a", "half of a transaction").await();
            succeeds(node, ADVICE.replace("LOCATION", backups.toString()));
            assertThat(client.table("t").execute("MGET", "a", "b").await().getElementsList())
                    .extracting(value -> value.getText().toStringUtf8())
                    .containsExactly("1", "1");
        }
    }

    private static void succeeds(AittaNode node, String line) {
        var result = new Shell(node.endpoint().toString()).runLine("--timeout 40s " + line);
        assertThat(result.status()).as("%s: %s", line, result.err()).isZero();
    }

    /** As if the other voters had been lost before the first election. */
    private void leaveOnlyTheBootstrapOf(PartitionId coordinator) {
        try (var store = RocksStore.open(dir.resolve("store"), 8 << 20, 4 << 20)) {
            store.drop(coordinator);
            store.flush();
        }
        String binlog = ReplicaLog.persistenceId(SURVIVOR, coordinator);
        var bootstrap = new BinlogEvent.Bootstrapped(Membership.ofVoters(SURVIVOR, new NodeId("n2"), new NodeId("n3")));
        OfflineJournal.drop(dir.resolve("journal"), binlog);
        OfflineJournal.write(dir.resolve("journal"), binlog, 1, List.of(BinlogCodec.encode(bootstrap)));
    }

    private static AittaClient clientOf(AittaNode node) {
        return AittaClient.builder()
                .endpoints(node.endpoint())
                .deadline(TIMEOUT)
                .build();
    }
}

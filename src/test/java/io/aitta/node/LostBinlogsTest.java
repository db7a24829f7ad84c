package io.aitta.node;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.platform.config.DataDirectory;
import io.aitta.platform.config.Settings;
import io.aitta.storage.journal.PostgresServer;
import io.aitta.storage.rocksdb.Entries;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.RocksStore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A replica without its binlog would serve what its store has, and miss the writes and votes since the last checkpoint. */
@Tag("slow")
class LostBinlogsTest {
    @TempDir
    Path dir;

    @Test
    void aNodeWithDataIsRejectedWithAnEmptyPostgresDatabase() throws Exception {
        try (var postgres = PostgresServer.create()) {
            changeStore(LostBinlogsTest::write);
            var settings = Map.of(
                    "aitta.journal.backend",
                    "postgres",
                    "aitta.journal.postgres.url",
                    postgres.url(),
                    "aitta.journal.postgres.user",
                    "aitta");
            assertThatThrownBy(() -> start(settings))
                    .hasMessageContainingAll("the binlogs of this node are missing", "aitta.journal.postgres.url");
            // A replica that is being removed needs no binlog.
            changeStore(ReplicaStore::leave);
            start(settings);
        }
    }

    private static void write(ReplicaStore replica) {
        var set = Operations.set(ByteString.copyFromUtf8("k"), ByteString.copyFromUtf8("v"), null);
        Entries.apply(replica, 1, List.of(set));
    }

    private void changeStore(Consumer<ReplicaStore> change) throws IOException {
        try (var directory = directory();
                var store = RocksStore.open(directory.path().resolve("store"), 8 << 20, 4 << 20)) {
            change.accept(store.replica(new PartitionId("p", 3, 0)));
        }
    }

    private void start(Map<String, String> settings) throws IOException {
        try (var directory = directory()) {
            Node.start(Settings.of(settings).with(Ports.FREE.asSettings()), directory)
                    .close();
        }
    }

    private DataDirectory directory() {
        return DataDirectory.open(dir.resolve("n1"), Optional.of(new NodeId("n1")));
    }
}

package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.common.PartitionId;
import io.aitta.kv.TestOperations;
import io.aitta.partition.replica.FakeStore;
import io.aitta.redis.DataCommands;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Whichever operation finds a corrupt block, it is reported in the same place. */
class CorruptionTest {
    private static final PartitionId PARTITION = new PartitionId("t", 1, 0);

    @TempDir
    Path directory;

    private final Corruption corruption = new Corruption();
    private final CompletableFuture<String> reported = new CompletableFuture<>();
    private RocksStore store;

    /** Evaluated while the store was intact. Applying it reads nothing. */
    private byte[] nextEntry;

    @BeforeEach
    void corruptAnOpenStore() throws IOException {
        corruption.whenFound(reported::complete);
        store = RocksStore.open(directory, 8 << 20, 4 << 20, 0, Duration.ofSeconds(5)::toNanos, corruption);
        for (int i = 0; i < 100; i++) {
            Writes.apply(store.replica(PARTITION), Writes.set("key " + i, BitRot.value(i)));
        }
        nextEntry = Entries.evaluate(store.replica(PARTITION), 1, List.of(Writes.set("key 50", "new")))
                .entry();
        store.flush();
        BitRot.strike(directory);
    }

    @Test
    void corruptionIsDetectedByARead() {
        assertFoundBy(replica -> replica.get(FakeStore.gets("key 50", "key 70"), DataCommands.TABLE, 0));
    }

    @Test
    void corruptionIsDetectedByAWriteThatReadsTheOldValue() {
        assertFoundBy(replica -> Writes.apply(replica, TestOperations.increment(Writes.utf8("key 50"), 1, 0, null)));
    }

    @Test
    void corruptionIsDetectedByASnapshot() {
        assertFoundBy(replica -> {
            try (var view = replica.view()) {
                view.next(null, 1 << 20);
            }
        });
    }

    @Test
    void corruptionIsDetectedByACompactionAndRequestsNoRestart() {
        try (var watch = new DiskMonitor(store, List.of(directory), 0, 0, space -> {})) {
            // Files that do not overlap would be moved to the last level without being read.
            store.replica(PARTITION).apply(101, 1, nextEntry);
            store.compact();
            // The failed compaction fails the next write.
            assertThatThrownBy(() -> {
                        long deadline = System.nanoTime() + 30_000_000_000L;
                        while (System.nanoTime() - deadline < 0) {
                            store.tryWriting();
                            LockSupport.parkNanos(1_000_000);
                        }
                    })
                    .isInstanceOf(StoreException.class);
            assertReported();
            assertThat(watch.needsReopening()).isFalse();
        } finally {
            assertThatThrownBy(store::close).isInstanceOf(StoreException.class);
        }
    }

    @Test
    void otherFailuresAreNotReportedAsCorruption() {
        store.close();
        assertThatThrownBy(store::flush).isInstanceOf(StoreException.class);
        assertThat(corruption.isFound()).isFalse();
    }

    private void assertFoundBy(Consumer<ReplicaStore> operation) {
        try (var open = store) {
            assertThat(corruption.isFound()).isFalse();
            assertThatThrownBy(() -> operation.accept(open.replica(PARTITION))).isInstanceOf(StoreException.class);
            assertReported();
        }
    }

    private void assertReported() {
        assertThat(reported.getNow("nothing")).contains("the store is corrupt", "checksum mismatch", ".sst");
    }
}

package io.aitta.storage.rocksdb;

import static io.aitta.storage.rocksdb.Writes.apply;
import static io.aitta.storage.rocksdb.Writes.read;
import static io.aitta.storage.rocksdb.Writes.set;
import static io.aitta.storage.rocksdb.Writes.stamp;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The store has no write-ahead log, so a power cut loses unflushed data. The rest of each replica must be consistent.
 */
@Tag("slow")
class PowerCutTest {
    @TempDir
    Path directory;

    @TempDir
    Path copies;

    @Test
    void applyStatesAndDataAgreeAfterAnyPowerCut() {
        var random = new Random(11);
        // Small buffers are flushed often, at times that the test does not choose.
        try (var store = RocksStore.open(directory, 1 << 20, 256 << 10)) {
            int cutsThatLostSomething = 0;
            for (int step = 1; step <= 3000; step++) {
                var partition = new PartitionId("t", 1, random.nextInt(5));
                var replica = store.replica(partition);
                // Every entry writes the same index to two keys far apart and to the session.
                var index = Long.toString(replica.applyState().getAppliedIndex() + 1);
                apply(
                        replica,
                        set(
                                "a",
                                index + "-" + "x".repeat(random.nextInt(10) == 0 ? 60_000 : random.nextInt(400)),
                                stamp("client", Long.parseLong(index))),
                        set("key-" + index, index),
                        set("z", index));
                if (step % 997 == 0) {
                    store.drop(partition);
                }
                if (step % 300 == 0) {
                    cutsThatLostSomething += checkAfterCut(store);
                }
            }
            assertThat(cutsThatLostSomething).isPositive();
        }
    }

    private int checkAfterCut(RocksStore live) {
        int lost = 0;
        try (var cut = Writes.open(Writes.afterPowerCut(directory, copies))) {
            for (PartitionId partition : cut.partitions()) {
                var replica = cut.replica(partition);
                long index = replica.applyState().getAppliedIndex();
                if (!live.partitions().contains(partition)
                        || index < live.replica(partition).applyState().getAppliedIndex()) {
                    lost++;
                }
                checkAgrees(replica, index);
            }
        }
        return lost;
    }

    private static void checkAgrees(ReplicaStore replica, long index) {
        var expected = new HashMap<String, String>();
        for (long i = 1; i <= index; i++) {
            expected.put("key-" + i, Long.toString(i));
        }
        expected.forEach((key, value) -> assertThat(read(replica, key)).isEqualTo(value));
        assertThat(read(replica, "key-" + (index + 1))).isNull();
        assertThat(replica.applyState().getRevision()).isEqualTo(3 * index);
        if (index > 0) {
            assertThat(read(replica, "z")).isEqualTo(Long.toString(index));
            assertThat(read(replica, "a")).startsWith(index + "-");
            // The replica still recognizes a retry of the last entry. It does not know the next one.
            assertThat(apply(replica, set("a", "retry", stamp("client", index)))
                            .get(0)
                            .getSet()
                            .getVersion())
                    .isEqualTo(3 * index - 2);
        }
    }
}

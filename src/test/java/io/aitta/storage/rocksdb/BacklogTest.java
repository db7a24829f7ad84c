package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.WriteBatch;

class BacklogTest {

    private static final long MIB = 1 << 20;
    private static final long GIB = 1 << 30;

    @TempDir
    Path directory;

    @Test
    void theBacklogRisesWithUncompactedFilesAndEndsWithACompaction() throws Exception {
        var engine = Engine.open(directory, MIB, 4 * MIB, new Corruption());
        try (var row = new WriteBatch()) {
            row.put(new byte[] {1}, new byte[] {1});
            engine.db()
                    .setOptions(MutableColumnFamilyOptions.builder()
                            .setDisableAutoCompactions(true)
                            .build());
            var backlogs = new ArrayList<Double>();
            for (int files = 1; files <= 50; files++) {
                engine.write(row);
                engine.flush();
                backlogs.add(engine.backlog());
            }

            assertThat(backlogs).isSorted().contains(0.0, 0.5, 1.0);
            engine.db().compactRange();
            assertThat(engine.backlog()).isZero();
        } finally {
            engine.close(() -> {});
        }
    }

    @Test
    void theStoreGrowsWithTheMachine() {
        var container = new StoreSizing(GIB, GIB / 2);
        var server = new StoreSizing(72 * GIB, 8 * GIB);

        assertThat(container.blockCacheBytes() + container.writeBufferBytes()).isEqualTo(128 * MIB);
        assertThat(server.blockCacheBytes()).isEqualTo(8 * GIB);
        assertThat(server.writeBufferBytes()).isEqualTo(256 * MIB);
        assertThat(new StoreSizing(16 * GIB, 8 * GIB).blockCacheBytes()).isEqualTo(3840 * MIB);
        assertThat(new StoreSizing(17 * GIB, GIB).blockCacheBytes())
                .as("on a machine that it may share")
                .isEqualTo(2 * GIB);
    }
}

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
        var container = new StoreSizing(GIB, GIB / 2, 2);
        var server = new StoreSizing(72 * GIB, 8 * GIB, 32);

        assertThat(container.blockCacheBytes() + container.writeBufferBytes()).isEqualTo(128 * MIB);
        assertThat(container.compactions()).isEqualTo(1);
        assertThat(server.blockCacheBytes()).isEqualTo(8 * GIB);
        assertThat(server.writeBufferBytes()).isEqualTo(256 * MIB);
        assertThat(server.compactions()).isEqualTo(4);
    }
}

package io.aitta.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.FlushOptions;
import org.rocksdb.RocksDBException;

class LargeRowsTest {
    /** The cache is that of a node with 2 GiB of memory. */
    @Test
    void aLargeRowThatASeekHasReadStaysInTheBlockCache(@TempDir Path directory) throws RocksDBException {
        int rowBytes = 20 << 20;
        var writer = open(directory);
        try (var flush = new FlushOptions().setWaitForFlush(true)) {
            writer.db().put(new byte[] {2}, new byte[rowBytes]);
            writer.db().flush(flush);
        } finally {
            writer.close(() -> {});
        }
        // The cache's usage includes the write buffer, which a flush releases in the background.
        var engine = open(directory);
        try {
            long before = engine.db().getLongProperty("rocksdb.block-cache-usage");
            try (var rows = engine.db().newIterator()) {
                rows.seek(new byte[] {1});
            }
            assertThat(engine.db().getLongProperty("rocksdb.block-cache-usage") - before)
                    .isGreaterThanOrEqualTo(rowBytes);
        } finally {
            engine.close(() -> {});
        }
    }

    private static Engine open(Path directory) {
        return Engine.open(directory, 256 << 20, 64 << 20, new Corruption());
    }
}

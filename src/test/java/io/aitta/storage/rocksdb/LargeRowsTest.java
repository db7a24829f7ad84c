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
        var engine = Engine.open(directory, 256 << 20, 64 << 20, new Corruption());
        try (var flush = new FlushOptions().setWaitForFlush(true)) {
            engine.db().put(new byte[] {2}, new byte[rowBytes]);
            engine.db().flush(flush);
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
}

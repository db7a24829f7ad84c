package io.aitta.storage.rocksdb;

import static org.junit.jupiter.api.Assertions.assertTimeout;

import io.aitta.Await;
import io.aitta.platform.config.RocksDbLibrary;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.FlushOptions;
import org.rocksdb.Options;
import org.rocksdb.RateLimiter;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

class ReclaimerTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(15);

    /** A manual compaction waits for the automatic one that has its files. With 5 GB, that kept a node from exiting. */
    @Test
    void stoppingDoesNotWaitForAnAutomaticCompaction(@TempDir Path directory) throws Exception {
        RocksDbLibrary.load(directory);
        try (var options = new Options().setCreateIfMissing(true).setDisableAutoCompactions(true);
                var db = RocksDB.open(options, directory.toString())) {
            writeOverlappingFiles(db);
        }
        // The compaction of these files takes 40 s.
        try (var disk = new RateLimiter(100_000);
                var options =
                        new Options().setWritableFileMaxBufferSize(64 << 10).setRateLimiter(disk);
                var db = RocksDB.open(options, directory.toString())) {
            Await.until("a compaction runs", TIMEOUT, () -> runningCompactions(db) > 0);

            var reclaimer = new Reclaimer(db);
            reclaimer.reclaim(new byte[] {0}, new byte[] {-1});
            Await.until("the manual compaction has begun", TIMEOUT, ReclaimerTest::isInManualCompaction);
            assertTimeout(TIMEOUT, reclaimer::stop);
        }
    }

    private static void writeOverlappingFiles(RocksDB db) throws RocksDBException {
        var random = new Random(1);
        byte[] key = new byte[8];
        byte[] value = new byte[1_000];
        try (var flush = new FlushOptions()) {
            for (int row = 1; row <= 4_000; row++) {
                random.nextBytes(key);
                random.nextBytes(value);
                db.put(key, value);
                if (row % 1_000 == 0) {
                    db.flush(flush);
                }
            }
        }
    }

    private static long runningCompactions(RocksDB db) {
        try {
            return db.getLongProperty("rocksdb.num-running-compactions");
        } catch (RocksDBException e) {
            throw new AssertionError(e);
        }
    }

    private static boolean isInManualCompaction() {
        return Thread.getAllStackTraces().values().stream()
                .anyMatch(stack -> stack.length > 0 && stack[0].getMethodName().equals("compactRange"));
    }
}

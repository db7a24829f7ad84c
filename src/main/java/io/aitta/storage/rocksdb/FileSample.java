package io.aitta.storage.rocksdb;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalDouble;
import org.rocksdb.LiveFileMetaData;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileReader;

/**
 * Estimates how well the store compresses, from a few of its files. RocksDB's own aggregate reads every file while it
 * blocks all writers, which takes many seconds in a store of a terabyte.
 */
final class FileSample {
    private static final int FILES = 8;

    private FileSample() {}

    /** The ratio of file size to raw row size; empty if no file with rows was read. Blocks on the disk. */
    static OptionalDouble filesToRows(RocksDB db) throws RocksDBException {
        List<LiveFileMetaData> files = db.getLiveFilesMetaData();
        double bytesPerPick = files.stream().mapToLong(LiveFileMetaData::size).sum() / (double) FILES;
        long bytesPassed = 0;
        long picked = 0;
        double sampledBytes = 0;
        double sampledRowBytes = 0;
        for (var file : files) {
            // The picks are evenly spaced over all bytes, so a large file may be picked several times.
            bytesPassed += file.size();
            long picks = Math.round(bytesPassed / bytesPerPick) - picked;
            picked += picks;
            double rowsToFile = picks == 0 ? 0 : rowsToFile(Path.of(file.path(), file.fileName()));
            if (rowsToFile > 0) {
                sampledBytes += picks;
                sampledRowBytes += picks * rowsToFile;
            }
        }
        return sampledBytes == 0 ? OptionalDouble.empty() : OptionalDouble.of(sampledBytes / sampledRowBytes);
    }

    /**
     * The ratio of raw row size to file size for one file; 0 if the file has no rows, or if a compaction has removed it
     * meanwhile.
     */
    private static double rowsToFile(Path file) throws RocksDBException {
        try (var options = new Options();
                var reader = new SstFileReader(options)) {
            reader.open(file.toString());
            var table = reader.getTableProperties();
            double bytes = table.getDataSize() + table.getIndexSize() + table.getFilterSize();
            return bytes == 0 ? 0 : (table.getRawKeySize() + table.getRawValueSize()) / bytes;
        } catch (RocksDBException e) {
            if (Files.exists(file)) {
                throw e;
            }
            return 0;
        }
    }
}

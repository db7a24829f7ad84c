package io.aitta.storage.rocksdb;

import java.util.Objects;
import java.util.Properties;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.DBOptions;
import org.rocksdb.InfoLogLevel;
import org.rocksdb.Options;

/** Creates RocksDB's base options, including one that its Java API cannot set directly. */
final class RocksOptions {
    private RocksOptions() {}

    /**
     * Creates options, which the caller must close.
     *
     * @param prefixBytes the length of the key prefix that adjacent rows share. RocksDB keeps a memtable insert hint
     *     for each prefix
     */
    static Options create(int prefixBytes) {
        // The Java API has no setter for this option. Combining it with range deletions needs RocksDB 9.2 or newer.
        var hints = new Properties();
        hints.put("memtable_insert_with_hint_prefix_extractor", "rocksdb.CappedPrefix." + prefixBytes);
        try (var database = new DBOptions();
                var family = Objects.requireNonNull(
                        ColumnFamilyOptions.getColumnFamilyOptionsFromProps(hints), "RocksDB has rejected an option")) {
            return new Options(database, family)
                    .setCompressionType(CompressionType.LZ4_COMPRESSION)
                    .setInfoLogLevel(InfoLogLevel.WARN_LEVEL)
                    .setKeepLogFileNum(2)
                    .setStatsDumpPeriodSec(0)
                    .setStatsPersistPeriodSec(0);
        }
    }
}

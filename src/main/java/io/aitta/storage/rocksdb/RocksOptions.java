package io.aitta.storage.rocksdb;

import java.util.Objects;
import java.util.Properties;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompressionType;
import org.rocksdb.DBOptions;
import org.rocksdb.InfoLogLevel;
import org.rocksdb.Options;

/** Creates RocksDB's base options, including those for which its Java API has no setter. */
final class RocksOptions {
    private RocksOptions() {}

    /**
     * Creates options, which the caller must close.
     *
     * @param prefixBytes the length of the key prefix that adjacent rows share. RocksDB keeps a memtable insert hint
     *     for each prefix
     */
    static Options create(int prefixBytes) {
        var named = new Properties();
        // Combining insert hints with range deletions needs RocksDB 9.2 or newer.
        named.put("memtable_insert_with_hint_prefix_extractor", "rocksdb.CappedPrefix." + prefixBytes);
        // Drop the blocks of compacted files from the block cache. Otherwise they fill it, however small the store is.
        // A higher value makes RocksDB search longer for the blocks of a file of which few are cached.
        named.put("uncache_aggressiveness", "1000");
        try (var database = new DBOptions();
                var family = Objects.requireNonNull(
                        ColumnFamilyOptions.getColumnFamilyOptionsFromProps(named), "RocksDB has rejected an option")) {
            return new Options(database, family)
                    .setCompressionType(CompressionType.LZ4_COMPRESSION)
                    .setInfoLogLevel(InfoLogLevel.WARN_LEVEL)
                    .setKeepLogFileNum(2)
                    .setStatsDumpPeriodSec(0)
                    .setStatsPersistPeriodSec(0);
        }
    }
}

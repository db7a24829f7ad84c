package io.aitta.storage.rocksdb;

import io.aitta.kv.RowReader;
import java.util.function.BiPredicate;
import org.rocksdb.ReadOptions;

/** Reads the rows of one data id. Must only be used while the read options are open. */
final class RocksRows implements RowReader {

    private final Engine engine;
    private final ReadOptions options;
    private final int dataId;

    RocksRows(Engine engine, ReadOptions options, int dataId) {
        this.engine = engine;
        this.options = options;
        this.dataId = dataId;
    }

    @Override
    public byte[] get(byte[] key) {
        return engine.guard().inside("read a row", () -> engine.get(options, RowKeys.row(dataId, key)));
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        Engine.Visitor withoutPrefix = row -> visitor.test(RowKeys.withoutDataId(row.key()), row.value());
        return engine.guard()
                .inside(
                        "read rows",
                        () -> engine.visit(
                                options, RowKeys.row(dataId, from), RowKeys.row(dataId, to), reverse, withoutPrefix));
    }

    @Override
    public Failure corrupt(String evidence) {
        return engine.guard().reported(StoreException.corrupt(evidence));
    }
}

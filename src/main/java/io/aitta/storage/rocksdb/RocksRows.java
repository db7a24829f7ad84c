package io.aitta.storage.rocksdb;

import io.aitta.kv.RowReader;
import java.util.Arrays;
import java.util.function.BiPredicate;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksIterator;

/** Reads the rows of one data id. Must only be used while the read options are open. */
final class RocksRows implements RowReader {

    /** Small keys and rows pass through a buffer, because allocating an array in native code costs more than a copy. */
    private static final int BUFFER_BYTES = 512;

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
        byte[] buffer = new byte[BUFFER_BYTES];
        Engine.Visitor withoutPrefix = row -> visitor.test(key(row, buffer), value(row, buffer));
        return engine.guard()
                .inside(
                        "read rows",
                        () -> engine.visit(
                                options, RowKeys.row(dataId, from), RowKeys.row(dataId, to), reverse, withoutPrefix));
    }

    private static byte[] key(RocksIterator row, byte[] buffer) {
        int length = row.key(buffer);
        return length <= buffer.length
                ? Arrays.copyOfRange(buffer, RowKeys.DATA_ID_BYTES, length)
                : RowKeys.withoutDataId(row.key());
    }

    private static byte[] value(RocksIterator row, byte[] buffer) {
        int length = row.value(buffer);
        return length <= buffer.length ? Arrays.copyOf(buffer, length) : row.value();
    }

    @Override
    public Failure corrupt(String evidence) {
        return engine.guard().reported(StoreException.corrupt(evidence));
    }
}

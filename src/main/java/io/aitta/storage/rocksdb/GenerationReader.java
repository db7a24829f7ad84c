package io.aitta.storage.rocksdb;

import io.aitta.kv.RowReader;
import java.util.Arrays;
import java.util.function.BiPredicate;
import org.rocksdb.ReadOptions;

/** Reads the rows of one generation of a replica. Must only be used while the read options are open. */
class GenerationReader implements RowReader {

    private final Engine engine;
    private final ReadOptions options;
    private final byte[] prefix;

    GenerationReader(Engine engine, ReadOptions options, byte[] prefix) {
        this.engine = engine;
        this.options = options;
        this.prefix = prefix;
    }

    @Override
    public byte[] get(byte[] key) {
        return engine.guard().inside("read a row", () -> engine.get(options, RowKeys.join(prefix, key)));
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        Engine.Visitor withoutPrefix = row -> {
            byte[] key = row.key();
            return visitor.test(Arrays.copyOfRange(key, prefix.length, key.length), row.value());
        };
        return engine.guard()
                .inside(
                        "read rows",
                        () -> engine.visit(
                                options, RowKeys.join(prefix, from), RowKeys.join(prefix, to), reverse, withoutPrefix));
    }

    @Override
    public Failure corrupt(String evidence) {
        return engine.guard().reported(StoreException.corrupt(evidence));
    }
}

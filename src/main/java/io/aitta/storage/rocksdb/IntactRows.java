package io.aitta.storage.rocksdb;

import io.aitta.kv.rows.RowReader;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads at a RocksDB snapshot, and fails once a split, a drop or an installed snapshot has taken the replica's rows away.
 * {@link Engine#reclaim} then removes whole files, and a RocksDB snapshot does not protect their rows. The check follows each
 * read and precedes the use of its result, so no caller ever sees a part of a value.
 *
 * @param isIntact turns false before any file with the replica's rows is removed
 */
record IntactRows(RowReader rows, BooleanSupplier isIntact) implements RowReader {
    @Override
    public byte @Nullable [] get(byte[] key) {
        byte[] row = rows.get(key);
        requireIntact();
        return row;
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        boolean isStopped = rows.visit(from, to, reverse, (key, row) -> {
            requireIntact();
            return visitor.test(key, row);
        });
        requireIntact();
        return isStopped;
    }

    @Override
    public Failure corrupt(String evidence) {
        requireIntact();
        return rows.corrupt(evidence);
    }

    private void requireIntact() {
        if (!isIntact.getAsBoolean()) {
            throw new Failure("the rows of the replica were replaced during a read", null);
        }
    }
}

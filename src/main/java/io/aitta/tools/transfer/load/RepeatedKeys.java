package io.aitta.tools.transfer.load;

import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.common.OutsideText;
import io.aitta.kv.rows.RowLayout;
import io.aitta.tools.transfer.FileRows;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;

/**
 * Finds the records of a file that have the same key, by sorting the keys in bounded memory. With a column that is not unique as
 * their key, records would silently replace each other. Not thread-safe.
 */
public final class RepeatedKeys implements FileRows.KeyCheck, AutoCloseable {
    private static final long MEMORY_BYTES = 16 << 20;

    private final RowSorter lines;

    /** @param directory for temporary files */
    public RepeatedKeys(Path directory) {
        lines = new RowSorter(directory, MEMORY_BYTES);
    }

    @Override
    public void add(ByteString key, long line) {
        lines.put(RowLayout.value(key), Longs.toByteArray(line));
    }

    @Override
    public Optional<String> problem() {
        long repeats = 0;
        String example = "";
        for (int bucket = 0; bucket < KeyHash.BUCKETS; bucket++) {
            RowSorter.Row previous = null;
            for (var sorted = lines.read(bucket); sorted.hasNext(); ) {
                var row = sorted.next();
                if (previous != null && Arrays.equals(previous.key(), row.key()) && repeats++ == 0) {
                    example = "lines " + Longs.fromByteArray(previous.content()) + " and "
                            + Longs.fromByteArray(row.content()) + " have the key "
                            + OutsideText.quoted(RowLayout.keyIn(row.key()).toStringUtf8());
                }
                previous = row;
            }
        }
        return repeats == 0
                ? Optional.empty()
                : Optional.of(example + "; in all, " + repeats
                        + " of the records repeat a key. Choose a --key that is unique, "
                        + "or keep the last record of each key with --on-error skip, or the first with --if-absent");
    }

    @Override
    public void close() {
        lines.close();
    }
}

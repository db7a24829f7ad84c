package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Iterables;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.RowBatch;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/** A primary does not decode its own entries. The models use this check to see that it cannot diverge from its secondaries. */
public final class OwnEntries {
    private OwnEntries() {}

    /** @param entry the oldest pending entry of the evaluator */
    public static void checkEqualsDecoded(Evaluator primary, byte[] entry) {
        var own = primary.decode(entry);
        assertThat(primary.decode(entry))
                .as("the entry that the primary has kept")
                .isSameAs(own);
        var decoded = DecodedEntry.decode(entry);
        assertThat(own.effects()).isEqualTo(decoded.effects());
        checkEqual(own.changedRows().rows(), decoded.changedRows().rows());
        checkEqual(own.changedRows().deletedRanges(), decoded.changedRows().deletedRanges());
    }

    /** Every entry of every simulator passes here, so the rows are copied only to describe a difference. */
    private static void checkEqual(Map<byte[], byte[]> own, Map<byte[], byte[]> decoded) {
        var others = decoded.entrySet().iterator();
        if (own.size() != decoded.size() || !Iterables.all(own.entrySet(), row -> isSame(row, others.next()))) {
            throw new AssertionError("the primary has " + contentOf(own) + ", but its entry has " + contentOf(decoded));
        }
    }

    private static boolean isSame(Map.Entry<byte[], byte[]> a, Map.Entry<byte[], byte[]> b) {
        return Arrays.equals(a.getKey(), b.getKey())
                && Arrays.equals(a.getValue(), b.getValue())
                && (a.getValue() == RowBatch.TOMBSTONE) == (b.getValue() == RowBatch.TOMBSTONE);
    }

    private static List<List<Object>> contentOf(Map<byte[], byte[]> rows) {
        return rows.entrySet().stream()
                .map(row -> List.<Object>of(
                        ByteString.copyFrom(row.getKey()),
                        row.getValue() == RowBatch.TOMBSTONE ? "deleted" : ByteString.copyFrom(row.getValue())))
                .toList();
    }
}

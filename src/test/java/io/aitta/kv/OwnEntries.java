package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.RowBatch;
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
        assertThat(contentOf(own.changedRows().rows()))
                .isEqualTo(contentOf(decoded.changedRows().rows()));
        assertThat(contentOf(own.changedRows().deletedRanges()))
                .isEqualTo(contentOf(decoded.changedRows().deletedRanges()));
    }

    private static List<List<Object>> contentOf(Map<byte[], byte[]> rows) {
        return rows.entrySet().stream()
                .map(row -> List.<Object>of(
                        ByteString.copyFrom(row.getKey()),
                        row.getValue() == RowBatch.TOMBSTONE ? "deleted" : ByteString.copyFrom(row.getValue())))
                .toList();
    }
}

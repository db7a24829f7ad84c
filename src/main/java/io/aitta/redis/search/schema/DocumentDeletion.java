package io.aitta.redis.search.schema;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import java.util.ArrayList;
import java.util.List;

/**
 * Deletes the documents of an index, bucket by bucket and in key order, so that another write can continue where one has
 * stopped. As in Redis, a key that could not be indexed is no document, and stays.
 */
final class DocumentDeletion {
    /** Keys are listed before they are deleted, because a visitor of rows must not write. This bounds the rows of one list. */
    private static final int LISTED_BYTES = 256 << 10;

    /** Other writes of the table wait for a step. A full log entry has about 10,000 short keys, and takes 0.3 s. */
    private static final int STEP_KEYS = 500;

    /** The keys of earlier buckets, and those of this bucket before {@code from}, have been examined. */
    record Position(int bucket, ByteString from) {
        static final Position START = new Position(0, ByteString.EMPTY);

        boolean isEnd() {
            return bucket == KeyHash.BUCKETS;
        }
    }

    private final KeySpace keys;
    private final DocumentReader reader;
    private final List<KeySpan> spans;
    private final boolean mayStop;
    private final long rowBytesAtStart;
    private int examinedKeys;

    /** @param mayStop whether to stop well within the limits of one write */
    DocumentDeletion(KeySpace keys, Schema schema, boolean mayStop) {
        this.keys = keys;
        this.mayStop = mayStop;
        reader = new DocumentReader(schema);
        spans = schema.prefixes().stream()
                .sorted(ByteString.unsignedLexicographicalComparator())
                .map(KeySpan::ofPrefix)
                .toList();
        rowBytesAtStart = keys.rows().rowBytes();
    }

    /** Returns where to continue, which is always after {@code start}. */
    Position run(Position start) {
        var at = start;
        do {
            int bucket = at.bucket();
            for (var span : spans) {
                var rest = span.intersection(new KeySpan(at.from(), ByteString.EMPTY));
                while (at.bucket() == bucket && !rest.isEmpty()) {
                    at = deleteFirst(bucket, rest);
                    if (shouldStop()) {
                        return at;
                    }
                    rest = new KeySpan(at.from(), span.to());
                }
            }
            at = new Position(bucket + 1, ByteString.EMPTY);
        } while (!at.isEnd());
        return at;
    }

    /** Examines at least the first key of a span, and returns the position after the examined keys. */
    private Position deleteFirst(int bucket, KeySpan span) {
        var listed = new ArrayList<ByteString>();
        long[] bytes = {0};
        boolean hasMore = keys.rows()
                .visit(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span), (key, row) -> {
                    listed.add(RowLayout.keyIn(key));
                    bytes[0] += key.length + row.length + MeteredRows.ROW_OVERHEAD;
                    return bytes[0] < LISTED_BYTES && listed.size() < STEP_KEYS;
                });
        for (var rest = listed.iterator(); rest.hasNext(); ) {
            var key = rest.next();
            examinedKeys++;
            if (reader.read(keys, key, keys.nowMillis(), heap -> {}) instanceof Source.Values) {
                keys.delete(key);
            }
            if (rest.hasNext() ? shouldStop() : hasMore) {
                return new Position(bucket, span.after(key).from());
            }
        }
        return new Position(span.to().isEmpty() ? bucket + 1 : bucket, span.to());
    }

    private boolean shouldStop() {
        keys.checkTime();
        var rows = keys.rows();
        return mayStop
                && (examinedKeys >= STEP_KEYS
                        || keys.shouldYield()
                        || rows.rowBytes() - rowBytesAtStart > rows.maxBytes() / 4);
    }
}

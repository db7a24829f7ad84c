package io.aitta.redis.search.indexer;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyHash;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.redis.search.schema.Schema;
import java.util.ArrayList;
import java.util.List;

/**
 * How far the build of an index has scanned the store, which it does bucket by bucket.
 *
 * @param from the first key of the bucket that has not been scanned; empty at the beginning of the bucket
 */
public record BuildPosition(int bucket, ByteString from) {

    public static final BuildPosition START = new BuildPosition(0, ByteString.EMPTY);
    public static final BuildPosition DONE = new BuildPosition(KeyHash.BUCKETS, ByteString.EMPTY);

    public boolean isDone() {
        return bucket == KeyHash.BUCKETS;
    }

    /** From 0 to 1. Keys are hashed, so the buckets are about equally large, unless keys share a hash tag. */
    public double progress() {
        return (double) bucket / KeyHash.BUCKETS;
    }

    /** The next keys in this bucket that a schema covers, in order. Fewer than {@code limit} only at the bucket's end. */
    List<ByteString> nextKeys(RowReader rows, Schema schema, int limit) {
        var keys = new ArrayList<ByteString>();
        for (var prefix : PrefixMap.outermost(schema.prefixes())) {
            var span = KeySpan.ofPrefix(prefix).intersection(new KeySpan(from, ByteString.EMPTY));
            if (!span.isEmpty() && keys.size() < limit) {
                rows.visit(
                        RowLayout.valuesStart(bucket, span),
                        RowLayout.valuesEnd(bucket, span),
                        (rowKey, row) -> keys.add(RowLayout.keyIn(rowKey)) && keys.size() < limit);
            }
        }
        return keys;
    }

    BuildPosition after(ByteString key) {
        return new BuildPosition(bucket, KeySpan.ofKey(key).to());
    }

    BuildPosition nextBucket() {
        return new BuildPosition(bucket + 1, ByteString.EMPTY);
    }
}

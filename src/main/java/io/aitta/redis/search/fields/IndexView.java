package io.aitta.redis.search.fields;

import io.aitta.kv.space.KeySpace;
import io.aitta.redis.search.schema.Schema;
import java.util.Optional;
import org.apache.lucene.index.IndexReader;
import org.apache.lucene.search.Query;

/**
 * What one query reads: an index and the keys, both as of the same log entry. Valid only while the query runs, or its cursor is open.
 *
 * @param name the name of the index, also if the query has used an alias
 * @param keys read-only. Every hit that passes {@link #liveFilter} exists there, with the contents that were indexed
 * @param mayExpire false if no document has an expiry time
 */
public record IndexView(String name, Schema schema, IndexReader reader, KeySpace keys, boolean mayExpire) {

    /** The filter that every query must apply, so that it counts no expired key; empty if all documents pass. */
    public Optional<Query> liveFilter() {
        return mayExpire ? Optional.of(Fields.unexpired(keys.clockMillis())) : Optional.empty();
    }
}

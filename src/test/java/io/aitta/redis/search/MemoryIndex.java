package io.aitta.redis.search;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.MemoryRedis;
import io.aitta.kv.Queries;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.redis.search.fields.DocumentMapper;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.lucene.SchemaCodec;
import io.aitta.redis.search.schema.DocumentReader;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.Source;
import java.io.IOException;
import java.io.UncheckedIOException;
import org.apache.lucene.index.DirectoryReader;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.index.IndexWriterConfig;
import org.apache.lucene.index.NoMergePolicy;
import org.apache.lucene.store.ByteBuffersDirectory;

/** Builds an index in memory from the keys of a {@link MemoryRedis}, for tests of queries. Nothing needs closing. */
public final class MemoryIndex {

    private MemoryIndex() {}

    /**
     * Indexes the keys as they are now, at {@link MemoryRedis#nowMillis}. The view is valid until the next write.
     *
     * @param documentsPerSegment at least 2
     */
    public static IndexView of(String name, Schema schema, MemoryRedis redis, int documentsPerSegment) {
        var directory = new ByteBuffersDirectory();
        var config = new IndexWriterConfig(null)
                .setCodec(new SchemaCodec(schema))
                .setMergePolicy(NoMergePolicy.INSTANCE)
                .setMaxBufferedDocs(documentsPerSegment);
        var sources = new DocumentReader(schema);
        var all = keys(redis, 0);
        try {
            try (var writer = new IndexWriter(directory, config)) {
                for (ByteString key : redis.state.values().keySet()) {
                    if (schema.covers(key)
                            && sources.read(all, key, redis.nowMillis, bytes -> {}) instanceof Source.Values values) {
                        writer.addDocument(
                                DocumentMapper.map(schema, key, all.get(key).orElseThrow(), values));
                    }
                }
            }
            return view(name, schema, DirectoryReader.open(directory), redis);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public static IndexView view(String name, Schema schema, DirectoryReader reader, MemoryRedis redis) {
        return new IndexView(name, schema, reader, keys(redis, redis.nowMillis), true);
    }

    /** A budget without a deadline, and with a gibibyte of heap. */
    public static QueryBudget ampleBudget() {
        return new QueryBudget(() -> 0, Long.MAX_VALUE, bytes -> {}, 1 << 30, 64 << 20);
    }

    private static KeySpace keys(MemoryRedis redis, long nowMillis) {
        var memory = new WorkMemory(Long.MAX_VALUE).claim();
        var rows = MeteredRows.ofRead(redis.state, SlotRange.ALL, new TimeLimit(Long.MAX_VALUE, () -> 0), memory);
        return Queries.keys(rows, redis.state.revision, nowMillis);
    }
}

package io.aitta.redis.search.service;

import static io.aitta.redis.commands.Replies.bulk;
import static io.aitta.redis.commands.Replies.integer;
import static io.aitta.redis.commands.Replies.number;
import static io.aitta.redis.commands.Replies.status;

import io.aitta.proto.record.v1.IndexCommit;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.indexer.Definition;
import io.aitta.redis.search.indexer.Index;
import io.aitta.redis.search.lucene.LuceneDocuments;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.SchemaField;
import io.aitta.redis.search.schema.VectorOptions;
import java.io.IOException;
import java.util.List;
import org.apache.lucene.search.IndexSearcher;
import org.apache.lucene.search.MatchAllDocsQuery;

/** The reply to FT.INFO, from the state of an index at one time. */
record IndexInfo(
        Definition definition,
        IndexCommit state,
        boolean isBuilt,
        double progress,
        int pendingKeys,
        long diskBytes,
        int documents) {

    /**
     * Statistics of Redis's own data structures, which Aitta reports as 0. Some clients fail without them, and some read
     * the reply by position, so the order is that of Redis.
     */
    private static final List<String> COUNTS = List.of("max_doc_id", "num_terms", "num_records");

    private static final List<String> SIZES = List.of(
            "vector_index_sz_mb",
            "total_inverted_index_blocks",
            "offset_vectors_sz_mb",
            "doc_table_size_mb",
            "sortable_values_size_mb",
            "key_table_size_mb",
            "records_per_doc_avg",
            "bytes_per_record_avg",
            "offsets_per_term_avg",
            "offset_bits_per_record_avg");

    static IndexInfo of(Index<LuceneDocuments> index, int documents) {
        return new IndexInfo(
                index.definition(),
                index.documents().state(),
                index.phase() == Index.Phase.BUILT,
                index.progress(),
                index.pendingKeys(),
                index.documents().diskBytes(),
                documents);
    }

    static IndexInfo ofIncomplete(Index<LuceneDocuments> index) {
        return of(index, index.documents().count());
    }

    /** With the exact number of documents that have not expired. */
    IndexInfo countedIn(IndexView view) throws IOException {
        var searcher = new IndexSearcher(view.reader());
        searcher.setQueryCache(null);
        int count = searcher.count(view.liveFilter().orElseGet(MatchAllDocsQuery::new));
        return new IndexInfo(definition, state, isBuilt, progress, pendingKeys, diskBytes, count);
    }

    RedisReply reply(boolean isResp3) {
        var schema = definition.schema();
        var attributes = Replies.array();
        schema.fields().forEach(field -> attributes.addElements(attribute(field, isResp3)));
        var info = Replies.map();
        put(info, "index_name", bulk(definition.name()));
        put(info, "index_options", Replies.array().build());
        put(info, "index_definition", definition(schema));
        put(info, "attributes", attributes.build());
        put(info, "num_docs", integer(documents));
        COUNTS.forEach(name -> put(info, name, integer(0)));
        put(info, "inverted_sz_mb", number(diskBytes / (double) (1 << 20)));
        SIZES.forEach(name -> put(info, name, number(0)));
        put(info, "hash_indexing_failures", integer(state.getFailures()));
        put(info, "indexing", Replies.flag(!isBuilt || pendingKeys > 0));
        put(info, "percent_indexed", number(progress));
        put(info, "gc_stats", Replies.map().build());
        put(info, "cursor_stats", Replies.map().build());
        if (!schema.stopWords().equals(Schema.DEFAULT_STOP_WORDS)) {
            var words = Replies.array();
            schema.stopWords().stream().sorted().forEach(word -> words.addElements(bulk(word)));
            put(info, "stopwords_list", words.build());
        }
        put(info, "total_indexing_time", number(0));
        put(info, "number_of_uses", integer(0));
        put(info, "Index Errors", errors());
        put(info, "pending_keys", integer(pendingKeys));
        put(info, "invalid_keys", Replies.bulks(state.getInvalidKeysList()));
        return info.build();
    }

    private static RedisReply definition(Schema schema) {
        var definition = Replies.map();
        put(definition, "key_type", status(schema.keyType().name()));
        put(definition, "prefixes", Replies.bulks(schema.prefixes()));
        if (!schema.language().equals("english")) {
            put(definition, "default_language", status(schema.language()));
        }
        put(definition, "default_score", number(schema.score()));
        return definition.build();
    }

    private RedisReply errors() {
        boolean hasFailed = state.getFailures() > 0;
        var errors = Replies.map();
        put(errors, "indexing failures", integer(state.getFailures()));
        put(errors, "last indexing error", bulk(hasFailed ? state.getError() : "N/A"));
        put(errors, "last indexing error key", hasFailed ? bulk(state.getFailedKey()) : bulk("N/A"));
        return errors.build();
    }

    /** In RESP2, the flags follow the pairs as single words. */
    private static RedisReply attribute(SchemaField field, boolean isResp3) {
        var attribute = isResp3 ? Replies.map() : Replies.array();
        put(attribute, "identifier", bulk(field.identifier()));
        put(attribute, "attribute", bulk(field.name()));
        put(attribute, "type", status(field.type().name()));
        switch (field.type()) {
            case TEXT -> put(attribute, "WEIGHT", number(field.weight()));
            case TAG -> {
                boolean divides = field.separator() != SchemaField.NO_SEPARATOR;
                put(attribute, "SEPARATOR", bulk(divides ? String.valueOf(field.separator()) : ""));
            }
            case VECTOR -> putVector(attribute, field.vector());
            case NUMERIC, GEO -> {}
        }
        var flags = isResp3 ? Replies.array() : attribute;
        field.flags().stream().sorted().forEach(flag -> flags.addElements(status(flag.name())));
        if (isResp3) {
            put(attribute, "flags", flags.build());
        }
        return attribute.build();
    }

    private static void putVector(RedisReply.Builder attribute, VectorOptions vector) {
        put(attribute, "algorithm", status(vector.algorithm().name()));
        put(attribute, "data_type", status(vector.elementType().name()));
        put(attribute, "dim", integer(vector.dimensions()));
        put(attribute, "distance_metric", status(vector.metric().name()));
        if (vector.algorithm() == VectorOptions.Algorithm.HNSW) {
            put(attribute, "M", integer(vector.maxConnections()));
            put(attribute, "ef_construction", integer(vector.efConstruction()));
        }
    }

    private static void put(RedisReply.Builder map, String name, RedisReply value) {
        map.addElements(status(name)).addElements(value);
    }
}

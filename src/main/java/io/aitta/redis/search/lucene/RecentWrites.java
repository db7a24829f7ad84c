package io.aitta.redis.search.lucene;

import com.google.common.hash.HashCode;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.aitta.kv.rows.KeySpan;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.redis.search.fields.DocumentMapper;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.schema.Schema;
import io.aitta.redis.search.schema.Source;
import java.io.Closeable;
import java.io.IOException;
import java.util.HashSet;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import org.apache.lucene.document.Document;
import org.apache.lucene.document.NumericDocValuesField;
import org.apache.lucene.index.IndexWriter;
import org.apache.lucene.util.BytesRef;
import org.jspecify.annotations.Nullable;

/**
 * Passes changes to Lucene's writer, so that a key that is written often does not fill the index with deleted versions
 * of its document. Not thread-safe.
 *
 * <p>If the indexed values of a recent key have not changed, only its version and expiry time are updated. Lucene
 * rewrites these columns for the whole segment, so an older key, whose segment may be large, is indexed again instead.
 *
 * <p>With an HNSW field, no segment gets two versions of a key. A deleted version would stay in the segment's graph,
 * where many versions with similar vectors trap searches. So the newest version waits here for the next segment.
 */
final class RecentWrites implements Closeable {

    /** The heap of a remembered key, besides its bytes. */
    private static final int KEY_BYTES = 224;

    private record Deferred(Document document, long heapBytes) {}

    private final IndexWriter writer;
    private final Schema schema;
    private final VectorCopies copies;
    private final long maxBytes;

    /** Invariant: the newest document of each of these keys exists, and its values have this digest. */
    private final NavigableMap<ByteString, HashCode> digests = byKey();

    /** The keys that may be in the graph that Lucene is building, even if they have been deleted. */
    private final Set<ByteString> inGraph = new HashSet<>();

    /** Invariant: all these keys are {@link #inGraph}. */
    private final NavigableMap<ByteString, Deferred> deferred = byKey();

    private long keyBytes;
    private long deferredBytes;

    RecentWrites(IndexWriter writer, Schema schema, long maxBytes) {
        this.writer = writer;
        this.schema = schema;
        this.copies = new VectorCopies(writer, schema);
        this.maxBytes = maxBytes;
    }

    private static <V> NavigableMap<ByteString, V> byKey() {
        return new TreeMap<>(ByteString.unsignedLexicographicalComparator());
    }

    /** @param heapBytes an estimate for the document */
    void update(ByteString key, StoredValue header, Source.Values values, long heapBytes) throws IOException {
        var digest = digestOf(values);
        var before = digests.put(key, digest);
        keyBytes += before == null ? KEY_BYTES + key.size() : 0;
        if (digest.equals(before)) {
            setNumber(key, Fields.VERSION, header.getVersion());
            setNumber(key, Fields.EXPIRES, DocumentMapper.expiresAt(header));
            return;
        }
        var document = DocumentMapper.map(schema, key, header, values);
        if (copies.hasGraph() && !inGraph.add(key)) {
            deferredBytes += heapBytes;
            release(deferred.put(key, new Deferred(document, heapBytes)));
        } else {
            add(key, document);
        }
        if (heapBytes() > maxBytes) {
            flushAndForget();
        }
    }

    private void add(ByteString key, Document document) throws IOException {
        copies.place(document);
        writer.updateDocument(Fields.keyTerm(key), document);
    }

    /** Changes a numeric doc value that every document has. */
    void setNumber(ByteString key, String field, long value) throws IOException {
        var waiting = deferred.get(key);
        if (waiting == null) {
            writer.updateNumericDocValue(Fields.keyTerm(key), field, value);
        } else {
            ((NumericDocValuesField) waiting.document().getField(field)).setLongValue(value);
        }
    }

    void delete(ByteString key) throws IOException {
        digests.remove(key);
        release(deferred.remove(key));
        writer.deleteDocuments(Fields.keyTerm(key));
    }

    void delete(KeySpan span) throws IOException {
        if (span.isEmpty()) {
            return;
        }
        within(span, digests).clear();
        within(span, deferred).values().forEach(this::release);
        within(span, deferred).clear();
        var from = new BytesRef(span.from().toByteArray());
        var to = span.to().isEmpty() ? null : new BytesRef(span.to().toByteArray());
        writer.deleteDocuments(new KeyRangeQuery(from, to));
    }

    private static <V> Map<ByteString, V> within(KeySpan span, NavigableMap<ByteString, V> map) {
        return span.to().isEmpty() ? map.tailMap(span.from()) : map.subMap(span.from(), span.to());
    }

    private void release(@Nullable Deferred dropped) {
        deferredBytes -= dropped == null ? 0 : dropped.heapBytes();
    }

    /** Gives the writer all changes. Must precede every refresh and commit. */
    void flush() throws IOException {
        if (!inGraph.isEmpty()) {
            writer.flush();
            inGraph.clear();
        }
        if (!deferred.isEmpty()) {
            for (var entry : deferred.entrySet()) {
                add(entry.getKey(), entry.getValue().document());
            }
            deferred.clear();
            deferredBytes = 0;
            writer.flush();
        }
        copies.close();
    }

    /** Like {@link #flush}. Afterwards, no key counts as recent. */
    void flushAndForget() throws IOException {
        flush();
        digests.clear();
        keyBytes = 0;
    }

    long heapBytes() {
        return keyBytes + deferredBytes + copies.heapBytes();
    }

    @Override
    public void close() throws IOException {
        copies.close();
    }

    private static HashCode digestOf(Source.Values values) {
        var hasher = Hashing.murmur3_128().newHasher().putLong(values.staleMillis());
        for (var field : values.fields()) {
            hasher.putInt(field.definition().position())
                    .putInt(field.texts().size())
                    .putInt(field.numbers().length);
            for (var text : field.texts()) {
                hasher.putInt(text.size()).putBytes(text.asReadOnlyByteBuffer());
            }
            for (double number : field.numbers()) {
                hasher.putDouble(number);
            }
        }
        return hasher.hash();
    }
}

package io.aitta.redis.search.query;

import static org.apache.lucene.search.DocIdSetIterator.NO_MORE_DOCS;

import com.google.protobuf.ByteString;
import io.aitta.proto.v1.RedisReply;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.commands.Replies;
import io.aitta.redis.search.fields.Fields;
import io.aitta.redis.search.fields.IndexView;
import io.aitta.redis.search.fields.QueryBudget;
import io.aitta.redis.search.schema.SchemaField;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.SortedMap;
import java.util.TreeMap;
import org.apache.lucene.index.DocValues;
import org.apache.lucene.index.LeafReader;
import org.apache.lucene.index.PostingsEnum;
import org.apache.lucene.index.Terms;

/**
 * One call of FT.TAGVALS: the distinct tags of a field, in ascending order. Lucene keeps the terms of deleted documents
 * until a merge, so a term counts only if one of its documents is neither deleted nor expired.
 */
final class TagValues {

    /** The heap size of an entry of {@link #found}, without its tag and its reply. */
    private static final int ENTRY_BYTES = 64;

    private final IndexView view;
    private final QueryBudget budget;
    private final Results.Meter meter;
    private final SortedMap<ByteString, RedisReply> found =
            new TreeMap<>(ByteString.unsignedLexicographicalComparator());

    TagValues(IndexView view, QueryBudget budget) {
        this.view = view;
        this.budget = budget;
        this.meter = new Results.Meter(budget);
    }

    RedisReply run(String fieldName) {
        var field = view.schema().field(fieldName).orElseThrow(() -> new RedisException("No such field"));
        if (field.type() != SchemaField.Type.TAG) {
            throw new RedisException("Not a tag field");
        } else if (field.has(SchemaField.Flag.NOINDEX)) {
            throw Options.unsupported("FT.TAGVALS of a field with NOINDEX", "use FT.AGGREGATE with GROUPBY");
        }
        try {
            for (var segment : view.reader().leaves()) {
                collect(segment.reader(), field);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return Replies.set().addAllElements(found.values()).build();
    }

    private void collect(LeafReader segment, SchemaField field) throws IOException {
        var terms = Terms.getTerms(segment, Fields.value(field)).iterator();
        PostingsEnum documents = null;
        for (var term = terms.next(); term != null; term = terms.next()) {
            budget.checkTime();
            var tag = ByteString.copyFrom(term.bytes, term.offset, term.length);
            if (!found.containsKey(tag)) {
                documents = terms.postings(documents, PostingsEnum.NONE);
                if (hasLiveDocument(segment, documents)) {
                    add(tag);
                }
            }
        }
    }

    private boolean hasLiveDocument(LeafReader segment, PostingsEnum documents) throws IOException {
        var undeleted = segment.getLiveDocs();
        var expiry = view.mayExpire() ? DocValues.getNumeric(segment, Fields.EXPIRES) : DocValues.emptyNumeric();
        long nowMillis = view.keys().clockMillis();
        for (int doc = documents.nextDoc(); doc != NO_MORE_DOCS; doc = documents.nextDoc()) {
            if ((undeleted == null || undeleted.get(doc))
                    && (!expiry.advanceExact(doc) || expiry.longValue() > nowMillis)) {
                return true;
            }
        }
        return false;
    }

    private void add(ByteString tag) {
        if (Fields.isShortened(tag)) {
            throw RedisException.limit("FT.TAGVALS cannot list a tag of " + tag.size()
                    + " bytes or more; use FT.AGGREGATE with LOAD and GROUPBY");
        }
        budget.hold(ENTRY_BYTES);
        found.put(tag, meter.charge(Replies.bulk(tag)));
    }
}

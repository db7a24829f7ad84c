package io.aitta.redis.search.lucene;

import io.aitta.redis.search.fields.Fields;
import java.io.IOException;
import java.util.Objects;
import org.apache.lucene.index.FilteredTermsEnum;
import org.apache.lucene.index.Terms;
import org.apache.lucene.index.TermsEnum;
import org.apache.lucene.search.MultiTermQuery;
import org.apache.lucene.search.QueryVisitor;
import org.apache.lucene.util.AttributeSource;
import org.apache.lucene.util.BytesRef;
import org.jspecify.annotations.Nullable;

/** Matches the documents whose keys are in a range. Lucene's own range query rejects bounds of over 1,000 bytes. */
final class KeyRangeQuery extends MultiTermQuery {

    private final BytesRef from;
    private final @Nullable BytesRef to;

    /** @param to exclusive; null for no limit */
    KeyRangeQuery(BytesRef from, @Nullable BytesRef to) {
        super(Fields.KEY, CONSTANT_SCORE_REWRITE);
        this.from = from;
        this.to = to;
    }

    @Override
    protected TermsEnum getTermsEnum(Terms terms, AttributeSource attributes) throws IOException {
        return new FilteredTermsEnum(terms.iterator()) {
            {
                setInitialSeekTerm(from);
            }

            @Override
            protected AcceptStatus accept(BytesRef term) {
                return to == null || term.compareTo(to) < 0 ? AcceptStatus.YES : AcceptStatus.END;
            }
        };
    }

    @Override
    public void visit(QueryVisitor visitor) {
        visitor.visitLeaf(this);
    }

    @Override
    public String toString(String defaultField) {
        return "keys from " + from + " to " + to;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof KeyRangeQuery range && from.equals(range.from) && Objects.equals(to, range.to);
    }

    @Override
    public int hashCode() {
        return Objects.hash(from, to);
    }
}

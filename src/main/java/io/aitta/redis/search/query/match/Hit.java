package io.aitta.redis.search.query.match;

import com.google.protobuf.ByteString;
import io.aitta.redis.search.schema.SchemaField;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Comparator;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * A document that matches a query. Its values in the index can be read only while it {@linkplain #isCurrent is current}.
 * A stage that keeps a hit must have asked for its {@link #key}.
 */
public final class Hit {

    /** The order of the keys' latest writes, which Redis uses for hits of equal rank. It is the same on all replicas. */
    public static final Comparator<Hit> WRITE_ORDER = (one, other) -> one.version != other.version
            ? Long.compare(one.version, other.version)
            : ByteString.unsignedLexicographicalComparator().compare(one.key(), other.key());

    private final int doc;
    private final long version;
    private final double score;
    private final double[] distances;

    /** Null once the next hit has been requested. */
    private @Nullable SegmentValues values;

    /** Null until it is first needed. */
    private @Nullable ByteString key;

    Hit(SegmentValues values, int doc, double score, double[] distances) throws IOException {
        this.values = values;
        this.doc = doc;
        this.version = values.version(doc);
        this.score = score;
        this.distances = distances;
    }

    void leave() {
        values = null;
    }

    /** Whether this hit is being visited. */
    public boolean isCurrent() {
        return values != null;
    }

    /** 0 if scores were not asked for. */
    public double score() {
        return score;
    }

    /**
     * @param index into {@link Matches#distanceNames}
     * @return NaN if the hit is not within that vector range
     */
    public double distance(int index) {
        return distances[index];
    }

    public ByteString key() {
        try {
            if (key == null) {
                key = current().key(doc);
            }
            return key;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The values of a NUMERIC field, in ascending order. */
    public double[] numbers(SchemaField field) {
        try {
            return current().numbers(field, doc);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The value by which a SORTABLE TAG or TEXT field is sorted; null if the document lacks the field. */
    public @Nullable ByteString sortKey(SchemaField field) {
        try {
            return current().sortKey(field, doc);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private SegmentValues current() {
        return Objects.requireNonNull(values, "the hit is no longer current");
    }
}

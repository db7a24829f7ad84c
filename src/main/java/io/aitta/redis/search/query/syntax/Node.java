package io.aitta.redis.search.query.syntax;

import com.google.protobuf.ByteString;
import io.aitta.redis.search.schema.SchemaField;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A part of a parsed query. */
public sealed interface Node {

    /** How a word or a tag in a query is compared with those of a document. */
    enum Form {
        EXACT,
        /** Words with the same stem match too. */
        STEMMED,
        PREFIX,
        SUFFIX,
        INFIX,
        /** A pattern with {@code *} and {@code ?}, which a backslash escapes. */
        WILDCARD,
        /** A Levenshtein distance of at most 1. */
        FUZZY_1,
        FUZZY_2,
        FUZZY_3
    }

    enum Constant implements Node {
        ALL,
        NONE
    }

    /**
     * @param text in lower case
     * @param fields the TEXT fields in which the word is searched
     */
    record Word(String text, Form form, List<SchemaField> fields) implements Node {}

    record Tag(SchemaField field, ByteString text, Form form) implements Node {}

    /** Both bounds are inclusive. */
    record Range(SchemaField field, double min, double max) implements Node {}

    record Circle(SchemaField field, double longitude, double latitude, double meters) implements Node {}

    record Missing(SchemaField field) implements Node {}

    /** @param distanceName the name under which hits get their distance; null if they do not */
    record VectorRange(
            SchemaField field,
            ByteString vector,
            double radius,
            @Nullable String distanceName) implements Node {}

    /**
     * The nearest neighbors among the documents that match a filter. Only the root of a query can be this node.
     *
     * @param candidates EF_RUNTIME
     * @param isExact whether the query has asked for a scan instead of a search in the graph
     */
    record Nearest(
            Node filter,
            SchemaField field,
            ByteString vector,
            int count,
            int candidates,
            boolean isExact,
            String distanceName)
            implements Node {

        public Nearest withFilter(Node other) {
            return new Nearest(other, field, vector, count, candidates, isExact, distanceName);
        }
    }

    /** @param proximity null unless the query itself sets one for these children, as a phrase does */
    record And(List<Node> children, @Nullable Proximity proximity) implements Node {}

    record Or(List<Node> children) implements Node {}

    record Not(Node child) implements Node {}

    /** Matches every document, and adds to the scores of those that match the child. */
    record Preferred(Node child) implements Node {}

    record Weighted(Node child, double weight) implements Node {}

    /** @param slop the number of other words that may stand between the matching words, in total */
    record Proximity(int slop, boolean inOrder) {
        public static final int ANY_SLOP = Integer.MAX_VALUE;
        public static final Proximity NONE = new Proximity(ANY_SLOP, false);
        public static final Proximity PHRASE = new Proximity(0, true);
    }
}

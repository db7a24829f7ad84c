package io.aitta.redis.search.schema;

import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * One attribute of a {@link Schema}.
 *
 * @param position the field's place in the schema, from 0. FT.ALTER only appends, so the position never changes
 * @param identifier the name of a hash field, or a JSON path
 * @param name the name that queries use: the argument of AS, or else the identifier
 * @param weight for TEXT: the factor for the field's terms in scores. Otherwise 1
 * @param separator for TAG: the character that separates tags, or {@link #NO_SEPARATOR}
 * @param vectorOptions null unless the type is VECTOR
 */
public record SchemaField(
        int position,
        String identifier,
        String name,
        Type type,
        Set<Flag> flags,
        double weight,
        char separator,
        @Nullable VectorOptions vectorOptions) {

    public static final char NO_SEPARATOR = 0;

    public enum Type {
        TAG,
        NUMERIC,
        TEXT,
        GEO,
        VECTOR
    }

    /** The options without a value, under their names in FT.CREATE. */
    public enum Flag {
        CASESENSITIVE,
        SORTABLE,
        /** The value is sorted as it is, and not in lower case. */
        UNF,
        NOSTEM,
        /** The field can be sorted and returned, but not searched. */
        NOINDEX,
        /** Only a hint: suffix queries work without it. */
        WITHSUFFIXTRIE,
        /** The empty string can be searched. */
        INDEXEMPTY,
        /** Documents without the field can be searched. */
        INDEXMISSING
    }

    public boolean has(Flag flag) {
        return flags.contains(flag);
    }

    /** The options of a field whose type is VECTOR. */
    public VectorOptions vector() {
        return Objects.requireNonNull(vectorOptions, "the field is not a vector");
    }
}

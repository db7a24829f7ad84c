package io.aitta.search.query.rows;

import org.jspecify.annotations.Nullable;

/** A property of rows. */
public interface Column {

    /** The value for sorting and computing; null if the row lacks the property. */
    @Nullable
    Value get(Row row);

    /** The value for the reply. It differs for JSON in dialect 3, where a reply lists all values of a path. */
    default @Nullable Value shown(Row row) {
        return get(row);
    }
}

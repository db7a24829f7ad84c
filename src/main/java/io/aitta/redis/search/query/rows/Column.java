package io.aitta.redis.search.query.rows;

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

    /** A column of which steps use one value, while the reply shows another. */
    record Shown(Column used, Column inReply) implements Column {
        @Override
        public @Nullable Value get(Row row) {
            return used.get(row);
        }

        @Override
        public @Nullable Value shown(Row row) {
            return inReply.get(row);
        }
    }
}

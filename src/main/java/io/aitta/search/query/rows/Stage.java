package io.aitta.search.query.rows;

import java.util.function.Consumer;

/** A step of a pipeline. */
public interface Stage {

    /** Takes a row, and passes it on now, in {@link #finish}, or never. */
    void accept(Row row, Consumer<Row> next);

    /** Is called after the last row. */
    default void finish(Consumer<Row> next) {}

    /** The number of results that a reply reports after this stage, given that number before it. LIMIT leaves it. */
    default long total(long before) {
        return before;
    }
}

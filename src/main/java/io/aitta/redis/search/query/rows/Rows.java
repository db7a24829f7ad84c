package io.aitta.redis.search.query.rows;

import org.jspecify.annotations.Nullable;

/** A position in the output of a {@link Stage}. Rows are computed when they are requested. Not thread-safe. */
public interface Rows {
    /** Returns null after the last row. */
    @Nullable
    Row next();

    /** Starts again, with the same rows. Allowed only after {@link #next} has returned null. */
    void rewind();

    /** The number of results that a reply reports, which LIMIT does not lower. It is final after the last row. */
    long total();

    /** Keeps at most this many bytes of the coming rows. The others are computed again when they are requested. */
    void shrinkTo(long bytes);
}

package io.aitta.tools.transfer;

import java.io.IOException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Reads rows, one at a time. Not thread-safe. */
interface RowReader {
    String TRUNCATED = "the input ends within a row: it is truncated, or its export has not completed";

    /**
     * Returns the next row; null at the end.
     *
     * @throws Row.InvalidRowException if the row is invalid; the next call reads the row after it
     * @throws IOException if nothing more can be read
     */
    @Nullable
    Row next() throws IOException;

    /** The one-based line number at which the last row started. */
    long line();

    /** After the last row, what the file lacks: see {@link RowNumbers}. */
    Optional<String> missingRows();
}

package io.aitta.tools.transfer;

import java.io.IOException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Splits a text file into records, without knowing what their fields mean. Not thread-safe. */
interface RecordReader {
    String TRUNCATED = "the input ends within a row: it is truncated, or its export has not completed";
    String EMPTY = "the input is empty, so the program that wrote it may have failed. If that is expected, as for an "
            + "empty table that release 0.7.0 or earlier has exported, pass --allow-empty";

    /** Reading cannot continue, because of what is in a known line. */
    final class LineException extends IOException {
        private static final long serialVersionUID = 1L;

        LineException(long line, String problem) {
            super("line " + line + ": " + problem);
        }
    }

    /**
     * Returns the next record; null at the end.
     *
     * @throws Row.InvalidRowException if the record is invalid; the next call reads the record after it
     * @throws IOException if nothing more can be read
     */
    @Nullable
    Field next() throws IOException;

    /** The one-based line number at which the last record started. */
    long line();

    /** The last record's name in a JSON object, or else its index from 0; null in CSV. */
    default @Nullable String name() {
        return null;
    }

    /** Whether the last record is a JSON value that is in no array or object. */
    default boolean isAtTop() {
        return false;
    }

    /** After the last record, says what the file admits to lack. */
    default Optional<String> missingRecords() {
        return Optional.empty();
    }
}

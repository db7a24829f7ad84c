package io.aitta.tools.transfer;

import java.io.IOException;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Splits a text file into records, without knowing what their fields mean. Not thread-safe. */
interface RecordReader {
    String TRUNCATED = "the input ends within a row: it is truncated, or its export has not completed";

    enum Kind {
        STRING,
        /** A number, true or false. */
        LITERAL,
        NULL,
        ARRAY,
        OBJECT
    }

    /** @param text the content of a string, and JSON for all other kinds. Numbers are spelled as in the file */
    record Field(Kind kind, String text) {
        boolean isScalar() {
            return kind == Kind.STRING || kind == Kind.LITERAL;
        }
    }

    /**
     * Returns the fields of the next record by their names, in the order of the file; null at the end.
     *
     * @throws Row.InvalidRowException if the record is invalid; the next call reads the record after it
     * @throws IOException if nothing more can be read
     */
    @Nullable
    Map<String, Field> next() throws IOException;

    /** The one-based line number at which the last record started. */
    long line();
}

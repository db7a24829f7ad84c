package io.aitta.tools.transfer;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads the rows of a text file, one at a time. Whatever the file has is in a row, or is an error, or is named in a notice.
 * Not thread-safe.
 */
final class RowReader {
    /** A notice names a field, and each record of a JSON file may have other fields. */
    private static final int MAX_NOTICES = 100;

    private final ReadOptions options;
    private final ObjLongConsumer<String> listener;
    private final Set<String> notices = new HashSet<>();
    private final KeyValueMapping keyValues;
    private final RecordReader records;

    /** @param listener gets each notice once, with the first line that it applies to */
    RowReader(InputStream in, ReadOptions options, ObjLongConsumer<String> listener) throws IOException {
        this.options = options;
        this.listener = listener;
        keyValues = new KeyValueMapping();
        // Without a decoder, Java would silently replace invalid bytes.
        var text =
                new BufferedReader(new InputStreamReader(in, options.charset().newDecoder()));
        records = options.format() == RowFormat.JSONL
                ? new JsonReader(text)
                : new CsvReader(text, options, this::noticeAt);
    }

    /**
     * Returns the next row; null at the end.
     *
     * @throws Row.InvalidRowException if the row is invalid; the next call reads the row after it
     * @throws IOException if nothing more can be read
     */
    @Nullable
    Row next() throws IOException {
        var fields = records.next();
        if (fields == null) {
            return null;
        }
        return options.records() == null
                ? keyValues.rowOf(fields, options::ignores, this::notice)
                : options.records().rowOf(fields, options::ignores, this::notice);
    }

    private void notice(String text) {
        noticeAt(text, line());
    }

    private void noticeAt(String text, long line) {
        if (notices.size() <= MAX_NOTICES && notices.add(text)) {
            listener.accept(notices.size() <= MAX_NOTICES ? text : "further notices are left out", line);
        }
    }

    /** The one-based line number at which the last row started. */
    long line() {
        return records.line();
    }

    /** After the last row, what the file lacks: see {@link RowNumbers}. */
    Optional<String> missingRows() {
        return keyValues.missingRows();
    }
}

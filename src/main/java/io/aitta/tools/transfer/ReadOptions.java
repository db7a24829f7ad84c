package io.aitta.tools.transfer;

import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * How to read a text file, as far as the file does not show that. Fields are named by a {@link FieldPath}.
 *
 * @param csv null for JSON
 * @param recordsPath the JSON array or object that has the records; null if they are at the top
 * @param ignored the fields to leave out
 * @param base64 the fields to decode; null if the user has not said which
 * @param records how to store ordinary records; null if the file has the fields key and value
 * @param allowsEmpty whether an input without any text has no records. Otherwise it is an error
 */
public record ReadOptions(
        Charset charset,
        @Nullable CsvDialect csv,
        @Nullable String recordsPath,
        List<String> ignored,
        @Nullable List<String> base64,
        @Nullable RecordMapping records,
        boolean allowsEmpty) {
    public static ReadOptions of(RowFormat format) {
        var csv = format == RowFormat.JSONL ? null : CsvDialect.DEFAULT;
        return new ReadOptions(StandardCharsets.UTF_8, csv, null, List.of(), null, null, false);
    }

    /** The columns by which a CSV header is recognized. */
    List<String> requiredColumns() {
        return records == null
                ? List.of(RowFormat.KEY, RowFormat.VALUE)
                : records.key().fields();
    }
}

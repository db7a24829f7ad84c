package io.aitta.tools.transfer;

import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * How to read a text file, as far as the file does not show that.
 *
 * @param headerLine the line of the CSV header, from 1; 0 to search for it
 * @param trims whether to remove the spaces around unquoted CSV cells, even if the header has none
 * @param ignored the names of the fields to leave out
 * @param records how to store ordinary records; null if the file has the fields key and value
 */
public record ReadOptions(
        RowFormat format,
        Charset charset,
        int headerLine,
        boolean trims,
        List<String> ignored,
        @Nullable RecordMapping records) {
    public static ReadOptions of(RowFormat format) {
        return new ReadOptions(format, StandardCharsets.UTF_8, 0, false, List.of(), null);
    }

    /** The columns by which a CSV header is recognized. */
    List<String> requiredColumns() {
        return records == null
                ? List.of(RowFormat.KEY, RowFormat.VALUE)
                : records.key().fields();
    }

    boolean ignores(String field) {
        return !ignored.isEmpty() && ignored.stream().anyMatch(name -> FieldNames.areAlike(name, field));
    }
}

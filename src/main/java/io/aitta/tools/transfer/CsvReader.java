package io.aitta.tools.transfer;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.dataformat.csv.CsvParser;
import com.fasterxml.jackson.dataformat.csv.CsvSchema;
import com.google.common.primitives.Bytes;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Reads comma-separated rows. The first line names the columns, in any order. The columns key and value are required.
 */
final class CsvReader implements RowReader {
    private final CsvParser csv;
    private final @Nullable List<String> columns;
    private final RowNumbers numbers = new RowNumbers();
    private long line;

    CsvReader(InputStream in) throws IOException {
        byte[] header = RowFormat.CSV.header();
        byte[] start = in.readNBytes(header.length + 1);
        if (start.length > 0 && Bytes.indexOf(header, start) == 0) {
            throw new IOException(
                    "the input ends before its first row: it is truncated, or its export has not completed");
        }
        csv = RowFormat.CSV_FACTORY.createParser(
                RowFormat.utf8(new SequenceInputStream(new ByteArrayInputStream(start), in)));
        csv.setSchema(CsvSchema.emptySchema());
        csv.enable(CsvParser.Feature.WRAP_AS_ARRAY);
        csv.nextToken();
        columns = fields();
        if (columns == null) {
            return;
        }
        for (String column : columns) {
            if (!RowFormat.COLUMNS.contains(column)) {
                throw new IOException("the first line can have the columns " + String.join(",", RowFormat.COLUMNS)
                        + ", but not '" + column + "'");
            }
        }
        if (new HashSet<>(columns).size() < columns.size()
                || !columns.containsAll(List.of(RowFormat.KEY, RowFormat.VALUE))) {
            throw new IOException("the first line must have the columns key and value, and no column twice");
        }
    }

    @Override
    public @Nullable Row next() throws IOException {
        if (columns == null) {
            return null;
        }
        List<String> fields;
        try {
            fields = fields();
        } catch (JsonProcessingException e) {
            throw e.getOriginalMessage().startsWith("Missing closing quote") ? new IOException(TRUNCATED, e) : e;
        }
        if (fields == null) {
            return null;
        }
        if (fields.size() != columns.size()) {
            throw new Row.InvalidRowException(
                    "there are " + columns.size() + " columns, but this row has " + fields.size());
        }
        UnaryOperator<@Nullable String> field = column -> {
            int at = columns.indexOf(column);
            return at < 0 ? null : fields.get(at);
        };
        numbers.add(field);
        return Row.of(field);
    }

    /** Returns the fields of the next row that is not blank; null at the end. */
    private @Nullable List<String> fields() throws IOException {
        var fields = new ArrayList<String>();
        do {
            fields.clear();
            if (csv.nextToken() != JsonToken.START_ARRAY) {
                return null;
            }
            while (csv.nextToken() != JsonToken.END_ARRAY) {
                if (fields.isEmpty()) {
                    line = csv.currentTokenLocation().getLineNr();
                }
                if (fields.size() > RowFormat.COLUMNS.size()) {
                    continue; // one extra field is enough to reject the row
                }
                fields.add(csv.getText());
            }
        } while (fields.isEmpty() || fields.size() == 1 && fields.get(0).isEmpty());
        return fields;
    }

    @Override
    public Optional<String> missingRows() {
        return numbers.problem();
    }

    @Override
    public long line() {
        return line;
    }
}

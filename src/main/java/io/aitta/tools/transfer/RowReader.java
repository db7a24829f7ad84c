package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import io.aitta.tools.transfer.Field.Kind;
import io.aitta.tools.transfer.Row.InvalidRowException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.ObjLongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads the rows of a text file, one at a time. Whatever the file has is in a row, or is an error, or is named in a notice, unless
 * the user has left it out. Not thread-safe.
 */
final class RowReader {
    /** A notice names a field, and each record of a JSON file may have other fields. */
    private static final int MAX_NOTICES = 100;

    private final ReadOptions options;
    private final ObjLongConsumer<String> listener;
    private final Set<String> notices = new HashSet<>();
    private final KeyValueMapping keyValues = new KeyValueMapping();
    private final RecordReader records;

    /** See {@link ReadOptions#base64}. */
    private final @Nullable List<String> base64;

    /** Those of {@link #base64} that a record had. A misspelt one would leave all records encoded. */
    private final Set<String> decodedPaths = new HashSet<>();

    private boolean isAtFirstRecord = true;

    /** @param listener gets each notice once, with the first line that it applies to */
    RowReader(InputStream in, ReadOptions options, ObjLongConsumer<String> listener) throws IOException {
        this.options = options;
        this.listener = listener;
        // Without a decoder, Java would silently replace invalid bytes.
        var text =
                new BufferedReader(new InputStreamReader(in, options.charset().newDecoder()));
        if (options.csv() != null) {
            records = new CsvReader(text, options.csv(), options, this::noticeAt);
            base64 = options.base64();
            return;
        }
        var lines = new LineReader(text);
        boolean isEmptyTable = lines.peek(2).equals(RowFormat.EMPTY_JSONL);
        if (!lines.nextLine() && !isEmptyTable && !options.allowsEmpty()) {
            throw new IOException(RecordReader.EMPTY);
        }
        boolean isEtcd = options.records() == null && StoreDumps.isEtcdResponse(lines);
        String path = options.recordsPath();
        records = new JsonReader(lines, isEtcd && path == null ? StoreDumps.ETCD_RECORDS : path);
        base64 = isEtcd && options.base64() == null ? StoreDumps.ETCD_BASE64 : options.base64();
    }

    /**
     * Returns the next row; null at the end.
     *
     * @throws InvalidRowException if the row is invalid; the next call reads the row after it
     * @throws IOException if nothing more can be read
     */
    @Nullable
    Row next() throws IOException {
        Field record = records.next();
        if (record == null) {
            for (String path : pathsToDecode()) {
                if (!isAtFirstRecord && !decodedPaths.contains(path)) {
                    throw new IOException("--base64 names the field " + quoted(path) + ", which no record has");
                }
            }
            return null;
        }
        var mapping = options.records();
        boolean isFirst = isAtFirstRecord;
        isAtFirstRecord = false;
        if (options.csv() == null && (mapping == null || mapping.value().equalsIgnoreCase(RowFormat.VALUE))) {
            record = StoreDumps.complete(record, base64, line(), this::notice);
        }
        for (String path : pathsToDecode()) {
            record = record.with(path, field -> decoded(field, path));
        }
        Field kept = record;
        for (String path : options.ignored()) {
            kept = kept.with(path, _ -> null);
        }
        try {
            return mapping == null
                    ? keyValues.rowOf(kept, this::notice)
                    : mapping.rowOf(mapping.key().keyOf(record, records.name(), this::notice), kept, this::notice);
        } catch (Row.MissingFieldException e) {
            // Searching each record would be slow, and only the first can be what surrounds the records.
            throw isFirst && options.csv() == null
                    ? new InvalidRowException(e.getMessage() + JsonHints.of(record, records.isAtTop()))
                    : e;
        }
    }

    private List<String> pathsToDecode() {
        return base64 == null ? List.of() : base64;
    }

    private Field decoded(Field field, String path) {
        decodedPaths.add(path);
        return switch (field.kind()) {
            case STRING -> new Field(Kind.BASE64, field.text());
            case BASE64, NULL -> field;
            case LITERAL, ARRAY, OBJECT ->
                throw new InvalidRowException(
                        "--base64 needs a text in " + quoted(path) + ", not " + quoted(field.text()));
        };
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
        return keyValues.missingRows().or(records::missingRecords);
    }
}

package io.aitta.tools.transfer;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.core.StreamWriteFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.csv.CsvFactory;
import com.fasterxml.jackson.dataformat.csv.CsvGenerator;
import com.fasterxml.jackson.dataformat.csv.CsvSchema;
import io.aitta.common.SizeLimits;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Stream;

/**
 * The supported file formats, both in UTF-8. Data that is not valid UTF-8 is base64-encoded, as indicated by an
 * encoding field.
 *
 * <pre>
 * {"key":"a","value":"1","encoding":"utf-8","export_row":1}
 * {"key":"/w==","key_encoding":"base64","value":"","encoding":"utf-8","remaining_millis":60000,"expires_at_millis":1798761660000,"export_row":2}
 * {"key":"h","type":"hash","offset":0,"value":[["name","Ann"],["age","41"]],"encoding":"utf-8","export_row":3,"export_end":true}
 * </pre>
 *
 * <p>The {@link RowNumbers} are fields of the rows, and no header or trailer, so that other programs find a key in every line.
 */
public enum RowFormat {
    /** One JSON object on each line. */
    JSONL("}\n", ",\"" + RowFormat.LAST + "\":true}\n") {
        @Override
        byte[] header() {
            return new byte[0];
        }

        @Override
        void write(Row row, long number, ByteArrayOutputStream out) throws IOException {
            try (JsonGenerator json = JSON_FACTORY.createGenerator(out)) {
                json.writeStartObject();
                json.writeStringField(KEY, Row.encode(row.key()));
                if (!row.key().isValidUtf8()) {
                    json.writeStringField(KEY_ENCODING, Row.BASE64);
                }
                if (row.isString()) {
                    json.writeStringField(VALUE, row.text());
                } else {
                    json.writeStringField(TYPE, row.typeName());
                    json.writeNumberField(OFFSET, row.offset());
                    json.writeFieldName(VALUE);
                    json.writeRawValue(row.text());
                }
                json.writeStringField(ENCODING, row.encoding());
                if (row.remainingMillis().isPresent()) {
                    json.writeNumberField(REMAINING, row.remainingMillis().getAsLong());
                }
                if (row.expiresAtMillis().isPresent()) {
                    json.writeNumberField(EXPIRES_AT, row.expiresAtMillis().getAsLong());
                }
                json.writeNumberField(NUMBER, number);
                json.writeEndObject();
            }
            out.write('\n');
        }
    },

    /** Comma-separated values (RFC 4180). The first line names the columns. Lines end with a newline alone. */
    CSV("\"\n", "true\"\n") {
        @Override
        byte[] header() {
            return headerOf(COLUMNS);
        }

        @Override
        void write(Row row, long number, ByteArrayOutputStream out) throws IOException {
            try (CsvGenerator csv = CSV_FACTORY.createGenerator(out)) {
                csv.setSchema(CSV_SCHEMA);
                csv.writeStartArray();
                csv.writeString(Row.encode(row.key()));
                csv.writeString(Row.encodingOf(row.key()));
                csv.writeString(row.text());
                csv.writeString(row.encoding());
                csv.writeString(textOf(row.remainingMillis()));
                csv.writeString(row.typeName());
                csv.writeString(Long.toString(row.offset()));
                csv.writeString(textOf(row.expiresAtMillis()));
                csv.writeString(Long.toString(number));
                csv.writeString("");
                csv.writeEndArray();
            }
        }
    };

    /** The export of an empty table. It differs from the output of a program that has failed, and still has no line and no JSON. */
    static final String EMPTY_JSONL = " ";

    static final String KEY = "key";
    static final String KEY_ENCODING = "key_encoding";
    static final String VALUE = "value";
    static final String ENCODING = "encoding";
    static final String REMAINING = "remaining_millis";
    static final String TYPE = "type";
    static final String OFFSET = "offset";
    static final String EXPIRES_AT = "expires_at_millis";
    static final String NUMBER = "export_row";
    static final String LAST = "export_end";
    static final List<String> COLUMNS =
            List.of(KEY, KEY_ENCODING, VALUE, ENCODING, REMAINING, TYPE, OFFSET, EXPIRES_AT, NUMBER, LAST);
    private static final List<String> PLAIN_COLUMNS = COLUMNS.subList(0, COLUMNS.indexOf(EXPIRES_AT));

    /**
     * Raises Jackson's limit on the length of a string, whose default is too low for a value of maximum size in Base64.
     */
    private static final StreamReadConstraints LONG_STRINGS = StreamReadConstraints.builder()
            .maxStringLength(SizeLimits.MAX_REQUEST / 3 * 4)
            .build();

    public static final ObjectMapper JSON = new ObjectMapper(
            JsonFactory.builder().streamReadConstraints(LONG_STRINGS).build());

    static final JsonFactory JSON_FACTORY = JsonFactory.builder()
            .streamReadConstraints(LONG_STRINGS)
            .configure(StreamWriteFeature.AUTO_CLOSE_TARGET, false)
            .build();
    /**
     * Quotes every field. Otherwise the library would not quote a field that starts with a carriage return, and would
     * drop that character when reading.
     */
    static final CsvFactory CSV_FACTORY = CsvFactory.builder()
            .streamReadConstraints(LONG_STRINGS)
            .configure(StreamWriteFeature.AUTO_CLOSE_TARGET, false)
            .configure(CsvGenerator.Feature.ALWAYS_QUOTE_STRINGS, true)
            .build();

    private static final CsvSchema CSV_SCHEMA = CsvSchema.emptySchema().withLineSeparator("\n");

    private final String rowEnd;
    private final String lastRowEnd;

    RowFormat(String rowEnd, String lastRowEnd) {
        this.rowEnd = rowEnd;
        this.lastRowEnd = lastRowEnd;
    }

    private static byte[] headerOf(List<String> columns) {
        return (String.join(",", columns) + "\n").getBytes(StandardCharsets.UTF_8);
    }

    private static String textOf(OptionalLong number) {
        return number.isPresent() ? Long.toString(number.getAsLong()) : "";
    }

    /** The last bytes of each row that {@link #write} writes. A row without them is invalid. */
    byte[] rowEnd() {
        return rowEnd.getBytes(StandardCharsets.UTF_8);
    }

    /** Replaces the {@link #rowEnd} of the last row, and marks that row. */
    byte[] lastRowEnd() {
        return lastRowEnd.getBytes(StandardCharsets.UTF_8);
    }

    /** An export without rows. It must differ from a file that was cut after its {@link #header}. */
    byte[] emptyFile() {
        return this == JSONL ? EMPTY_JSONL.getBytes(StandardCharsets.UTF_8) : headerOf(PLAIN_COLUMNS);
    }

    /** The first byte of every export with rows. Alone, it is a truncated file. */
    byte firstByte() {
        return this == JSONL ? (byte) '{' : header()[0];
    }

    /** Returns what precedes the first row. */
    abstract byte[] header();

    /**
     * Appends a row and its line terminator.
     *
     * @param number from 1
     */
    abstract void write(Row row, long number, ByteArrayOutputStream out) throws IOException;

    /** Returns the format with this name: {@code jsonl} or {@code csv}. */
    public static Optional<RowFormat> named(String name) {
        return Stream.of(values())
                .filter(format -> format.word().equalsIgnoreCase(name))
                .findFirst();
    }

    /** Returns the format for a file extension: {@code .jsonl}, {@code .ndjson}, {@code .json}, {@code .csv}. */
    public static Optional<RowFormat> ofFile(String file) {
        String name = file.toLowerCase(Locale.ROOT);
        if (name.endsWith(".csv")) {
            return Optional.of(CSV);
        }
        return name.endsWith(".jsonl") || name.endsWith(".ndjson") || name.endsWith(".json")
                ? Optional.of(JSONL)
                : Optional.empty();
    }

    public String word() {
        return name().toLowerCase(Locale.ROOT);
    }
}

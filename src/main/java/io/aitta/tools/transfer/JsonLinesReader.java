package io.aitta.tools.transfer;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import io.aitta.common.SizeLimits;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Reads one JSON object from each line. Blank lines and unknown fields are ignored. */
final class JsonLinesReader implements RowReader {
    /**
     * The maximum line length, enough for the largest value in base64. Without a limit, a file with no newlines could
     * exhaust the heap.
     */
    private static final int MAX_CHARACTERS = SizeLimits.MAX_REQUEST / 3 * 4;

    private static final int READ_CHARACTERS = 8_192;

    /** These may have any type, because the files of other programs may have such fields with another meaning. */
    private static final Set<String> ADDED_FIELDS = Set.of(RowFormat.EXPIRES_AT, RowFormat.NUMBER, RowFormat.LAST);

    private final BufferedReader in;
    private final RowNumbers numbers = new RowNumbers();
    private long line;

    /** The characters from {@link #start} to {@link #end} were read from the file, and have not been parsed yet. */
    private char[] buffer = new char[16 * READ_CHARACTERS];

    private int start;
    private int end;

    JsonLinesReader(InputStream in) {
        this.in = RowFormat.utf8(in);
    }

    @Override
    public @Nullable Row next() throws IOException {
        for (int length = readLine(); length >= 0; length = readLine()) {
            int from = start;
            start = Math.min(end, from + length + 1);
            line++;
            if (isBlank(from, length)) {
                continue;
            }
            try {
                return parse(buffer, from, length);
            } catch (Row.InvalidRowException e) {
                boolean isCutOff = from + length == end && buffer[from] == '{' && buffer[end - 1] != '}';
                throw isCutOff ? new Row.InvalidRowException(TRUNCATED) : e;
            }
        }
        return null;
    }

    /**
     * Reads until the buffer has the whole line that begins at {@link #start}, and returns its length; -1 at the end of
     * the file. Only a newline ends a line, because other line breaks are allowed within JSON.
     */
    private int readLine() throws IOException {
        int length = 0;
        do {
            char[] characters = buffer;
            for (int i = start + length; i < end; i++) {
                if (characters[i] == '\n') {
                    return i - start;
                }
            }
            length = end - start;
            if (length > MAX_CHARACTERS) {
                throw new IOException("a line has more than " + MAX_CHARACTERS + " characters");
            }
        } while (readMore());
        return length == 0 ? -1 : length;
    }

    /** Returns false at the end of the file. */
    private boolean readMore() throws IOException {
        if (buffer.length - end < READ_CHARACTERS) {
            int length = end - start;
            int capacity = Math.min(MAX_CHARACTERS, length + length / 2) + READ_CHARACTERS;
            char[] next = capacity > buffer.length ? new char[capacity] : buffer;
            System.arraycopy(buffer, start, next, 0, length);
            buffer = next;
            start = 0;
            end = length;
        }
        int count = in.read(buffer, end, READ_CHARACTERS);
        end += Math.max(0, count);
        return count >= 0;
    }

    private boolean isBlank(int from, int length) {
        for (int i = from; i < from + length; i++) {
            if (!Character.isWhitespace(buffer[i])) {
                return false;
            }
        }
        return true;
    }

    private Row parse(char[] text, int from, int length) throws IOException {
        Map<String, String> fields = new HashMap<>();
        boolean hasElements = false;
        try (JsonParser json = RowFormat.JSON_FACTORY.createParser(text, from, length)) {
            if (json.nextToken() != JsonToken.START_OBJECT) {
                throw new Row.InvalidRowException("not a JSON object");
            }
            while (json.nextToken() == JsonToken.FIELD_NAME) {
                String name = json.currentName();
                JsonToken token = json.nextToken();
                if (name.equals(RowFormat.VALUE) && token == JsonToken.START_ARRAY) {
                    fields.put(name, RowFormat.JSON.readTree(json).toString());
                    hasElements = true;
                    continue;
                }
                json.skipChildren();
                if (ADDED_FIELDS.contains(name) && token != JsonToken.VALUE_NULL) {
                    fields.put(name, json.getText());
                } else if (RowFormat.COLUMNS.contains(name) && token != JsonToken.VALUE_NULL) {
                    boolean right = name.equals(RowFormat.REMAINING) || name.equals(RowFormat.OFFSET)
                            ? token == JsonToken.VALUE_NUMBER_INT
                            : token == JsonToken.VALUE_STRING;
                    if (!right) {
                        throw new Row.InvalidRowException("field " + name + " is of the wrong type");
                    }
                    fields.put(name, json.getText());
                }
            }
            if (json.nextToken() != null) {
                throw new Row.InvalidRowException("there is more text after the JSON object");
            }
        } catch (JsonProcessingException e) {
            throw new Row.InvalidRowException("not JSON: " + e.getOriginalMessage());
        }
        numbers.add(fields::get);
        var row = Row.of(fields::get);
        if (hasElements && row.isString()) {
            throw new Row.InvalidRowException("field value is of the wrong type");
        }
        return row;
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

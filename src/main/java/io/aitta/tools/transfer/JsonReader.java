package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.exc.StreamConstraintsException;
import com.fasterxml.jackson.core.io.JsonEOFException;
import io.aitta.common.OutsideText;
import io.aitta.tools.transfer.Row.InvalidRowException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Reads the records in a sequence of JSON values, however they are laid out, and holds only one record in memory. A record is such
 * a value, or an item if the value is an array. With a path, the records are the members of the array or object there.
 *
 * <p>If the first record is a whole value on one line, the text is JSON Lines. Only then can it continue after a syntax error.
 */
final class JsonReader implements RecordReader {
    /** Jackson's messages end with a position within the line, or with advice about its own options. */
    private static final Pattern INTERNALS =
            Pattern.compile(" \\((start marker|for |not recognized)|: enable |, from `|\n");

    /** In a path, stands for every member. */
    private static final String ANY = "*";

    private static final int MAX_NAMES = 100;

    private final LineReader text;

    /** Null if the records are at the top. */
    private final @Nullable String path;

    /** For each array or object around the parser, the path from there to the records; null if it has none. */
    private final List<@Nullable String> open = new ArrayList<>();

    /** The paths of some arrays and objects that the parser has passed. */
    private final Set<String> others = new LinkedHashSet<>();

    /** Null between two lines of JSON Lines. */
    private @Nullable JsonParser json;

    private long firstLine;
    private long line;
    private long records;
    private String name = "";
    private boolean hasFoundPath;
    private boolean hasMore;

    JsonReader(LineReader text, @Nullable String path) {
        this.text = text;
        // A path may begin with a dot, as in jq.
        this.path = path != null && path.length() > 1 && path.startsWith(".") ? path.substring(1) : path;
    }

    @Override
    public @Nullable Field next() throws IOException {
        try {
            while (true) {
                if (json == null) {
                    if (!text.nextLine()) {
                        return null;
                    }
                    line = firstLine = text.line();
                    json = RowFormat.JSON_FACTORY.createParser(text);
                }
                text.beginRecord();
                if (json.nextToken() == null) {
                    json.close();
                    json = null;
                } else if (isAtRecord(json)) {
                    return read(json);
                }
            }
        } catch (JsonProcessingException e) {
            if (!open.isEmpty() || text.line() > firstLine) {
                throw new LineException(text.line(), describe(e));
            }
            String problem = describe(e);
            json = null;
            text.splitLines();
            throw new InvalidRowException(problem);
        }
    }

    private Field read(JsonParser json) throws IOException {
        line = text.line();
        name = open.isEmpty() || json.currentName() == null ? Long.toString(records) : json.currentName();
        records++;
        Field record = Field.read(json);
        if (records == 1 && open.isEmpty() && text.line() == firstLine) {
            text.splitLines();
        }
        return record;
    }

    /** Follows the parser's token on the way to the records. Returns whether it begins one. */
    private boolean isAtRecord(JsonParser json) throws IOException {
        JsonToken token = json.currentToken();
        if (token == JsonToken.FIELD_NAME) {
            return false;
        } else if (open.isEmpty() ? path == null && token != JsonToken.START_ARRAY : isInRecords(token)) {
            return true;
        } else if (token.isStructEnd()) {
            open.removeLast();
        } else if (token.isStructStart()) {
            hasFoundPath &= !open.isEmpty();
            String rest = !open.isEmpty() ? pathWithin(json) : path == null ? FieldPath.WHOLE : path;
            hasFoundPath |= FieldPath.WHOLE.equals(rest);
            open.add(rest);
        } else if (token == JsonToken.VALUE_TRUE && open.size() == 1) {
            hasMore |= StoreDumps.ETCD_RECORDS.equals(path) && StoreDumps.ETCD_MORE.equals(json.currentName());
        }
        if (open.isEmpty() && (!hasFoundPath || token.isScalarValue())) {
            throw new IOException("--records needs an array or an object at " + quoted(String.valueOf(path))
                    + (others.isEmpty() ? "" : ", but the file has them at " + FieldNames.list(others)));
        }
        return false;
    }

    private boolean isInRecords(JsonToken token) {
        return FieldPath.WHOLE.equals(open.getLast()) && !token.isStructEnd();
    }

    /** The path to the records from the array or object that the parser has just entered; null if it has none. */
    private @Nullable String pathWithin(JsonParser json) {
        String rest = open.getLast();
        if (rest == null) {
            return null;
        }
        var parent = json.getParsingContext().getParent();
        if (others.size() < MAX_NAMES) {
            others.add(parent.pathAsPointer().toString().substring(1).replace('/', '.'));
        }
        String member = parent.inArray() ? Integer.toString(parent.getCurrentIndex()) : parent.getCurrentName();
        for (String step : List.of(member, ANY)) {
            if (rest.equals(step)) {
                return FieldPath.WHOLE;
            } else if (rest.startsWith(step + ".")) {
                return rest.substring(step.length() + 1);
            }
        }
        return null;
    }

    private String describe(JsonProcessingException e) throws IOException {
        String problem = OutsideText.line(INTERNALS.split(e.getOriginalMessage(), 2)[0]);
        if (e instanceof StreamConstraintsException) {
            return "the JSON exceeds a limit: " + problem + (problem.contains("(") ? ")" : "");
        } else if (e instanceof JsonEOFException || problem.startsWith("Unexpected end-of-input")) {
            return text.peek(1).isEmpty()
                    ? TRUNCATED
                    : "the line ends within a record. If the file mixes JSON Lines with indented records, "
                            + "convert it with 'jq -c .'";
        }
        return "not JSON: " + problem;
    }

    @Override
    public long line() {
        return line;
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public boolean isAtTop() {
        return open.isEmpty();
    }

    @Override
    public Optional<String> missingRecords() {
        return hasMore ? Optional.of("etcd has more keys than the dump, which had a --limit") : Optional.empty();
    }
}

package io.aitta.tools.transfer;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.io.JsonEOFException;
import io.aitta.common.OutsideText;
import io.aitta.tools.transfer.Row.InvalidRowException;
import java.io.IOException;
import java.io.Reader;
import java.io.StringWriter;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Reads JSON objects: one from each line, or the items of an array, or indented objects as jq prints them. Only in the first form
 * can it continue after a syntax error.
 */
final class JsonReader implements RecordReader {
    /** Jackson's messages end with a position within the line, or with advice about its own options. */
    private static final Pattern INTERNALS = Pattern.compile(" \\((start marker|for |not recognized)|: enable |\n");

    private final LineReader text;

    /** Reads the whole file; null if each line has an object, and a parser of its own. */
    private final @Nullable JsonParser document;

    private boolean hasLine;
    private long line;

    JsonReader(Reader in) throws IOException {
        text = new LineReader(in);
        hasLine = text.nextLine();
        boolean spansLines = text.peek(0) == '[' || (text.peek(0) == '{' && LineReader.isLineBreak(text.peek(1)));
        if (spansLines) {
            text.joinLines();
        }
        document = spansLines ? parserOf(text) : null;
    }

    private static JsonParser parserOf(Reader text) throws IOException {
        return RowFormat.JSON_FACTORY.createParser(text).enable(JsonParser.Feature.STRICT_DUPLICATE_DETECTION);
    }

    @Override
    public @Nullable Map<String, Field> next() throws IOException {
        text.beginRecord();
        return document == null ? nextLine() : nextOf(document);
    }

    private @Nullable Map<String, Field> nextLine() throws IOException {
        if (!hasLine && !text.nextLine()) {
            return null;
        }
        hasLine = false;
        line = text.line();
        try (var json = parserOf(text)) {
            json.nextToken();
            var fields = fieldsOf(json);
            if (json.nextToken() != null) {
                throw new InvalidRowException("there is more text after the JSON object");
            }
            return fields;
        } catch (JsonProcessingException e) {
            throw new InvalidRowException(describe(e));
        }
    }

    private @Nullable Map<String, Field> nextOf(JsonParser json) throws IOException {
        try {
            JsonToken token = json.nextToken();
            while (token == JsonToken.END_ARRAY
                    || (token == JsonToken.START_ARRAY
                            && json.getParsingContext().getNestingDepth() == 1)) {
                token = json.nextToken();
            }
            if (token == null) {
                return null;
            }
            line = text.line() - 1 + json.currentTokenLocation().getLineNr();
            return fieldsOf(json);
        } catch (JsonProcessingException e) {
            throw new IOException(describe(e), e);
        }
    }

    private String describe(JsonProcessingException e) throws IOException {
        String problem = e.getOriginalMessage();
        boolean endsEarly = e instanceof JsonEOFException || problem.startsWith("Unexpected end-of-input");
        return endsEarly && text.peek(0) < 0
                ? TRUNCATED
                : "not JSON: " + OutsideText.line(INTERNALS.split(problem, 2)[0]);
    }

    private static Map<String, Field> fieldsOf(JsonParser json) throws IOException {
        if (!json.hasToken(JsonToken.START_OBJECT)) {
            json.skipChildren();
            throw new InvalidRowException("not a JSON object");
        }
        var fields = new LinkedHashMap<String, Field>();
        while (json.nextToken() == JsonToken.FIELD_NAME) {
            String name = json.currentName();
            Field field = switch (json.nextToken()) {
                case VALUE_STRING -> new Field(Kind.STRING, json.getText());
                case VALUE_NULL -> new Field(Kind.NULL, json.getText());
                case START_ARRAY -> new Field(Kind.ARRAY, copyOf(json));
                case START_OBJECT -> new Field(Kind.OBJECT, copyOf(json));
                default -> new Field(Kind.LITERAL, json.getText());
            };
            fields.put(name, field);
        }
        return fields;
    }

    /** Copies an array or an object. Jackson's own copy would spell numbers anew. */
    private static String copyOf(JsonParser json) throws IOException {
        var copy = new StringWriter();
        try (var out = RowFormat.JSON_FACTORY.createGenerator(copy)) {
            out.copyCurrentEvent(json);
            while (!out.getOutputContext().inRoot()) {
                if (json.nextToken().isNumeric()) {
                    out.writeNumber(json.getText());
                } else {
                    out.copyCurrentEvent(json);
                }
            }
        }
        return copy.toString();
    }

    @Override
    public long line() {
        return line;
    }
}

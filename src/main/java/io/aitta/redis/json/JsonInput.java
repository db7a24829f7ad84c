package io.aitta.redis.json;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.core.exc.StreamConstraintsException;
import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashSet;

/** Validates a client's JSON text, and turns it into canonical text. An instance reads one text. */
public final class JsonInput {
    /** The number of containers that may be nested in a document, as in Redis. */
    public static final int MAX_DEPTH = 127;

    /** The heap size of a name in the set that finds repeated names, without its characters. */
    private static final int NAME_BYTES = 96;

    /** Canonical names are off, because the factory would keep the names of all clients' documents. */
    private static final JsonFactory FACTORY = JsonFactory.builder()
            .disable(JsonFactory.Feature.CANONICALIZE_FIELD_NAMES)
            .disable(JsonFactory.Feature.CHARSET_DETECTION)
            .streamReadConstraints(StreamReadConstraints.builder()
                    .maxStringLength(Integer.MAX_VALUE)
                    .maxNameLength(Integer.MAX_VALUE)
                    .build())
            .build();

    private final JsonParser parser;
    private final JsonOutput out;
    private final JsonBudget budget;
    private boolean hasRepeatedNames;

    /**
     * The number of member names in all objects that are still open. Memory is charged for its peak,
     * {@link #chargedNames}.
     */
    private long openNames;

    private long chargedNames;

    private JsonInput(JsonParser parser, JsonOutput out, JsonBudget budget) {
        this.parser = parser;
        this.out = out;
        this.budget = budget;
    }

    /**
     * Parses JSON text. If an object repeats a name, the last value counts, at the position of the first.
     *
     * @param maxBytes the size limit of the canonical text
     * @throws JsonException if the text is not one JSON value, or exceeds a limit
     */
    public static JsonValue parse(ByteString text, int maxBytes, JsonBudget budget) {
        if (!text.isValidUtf8()) {
            throw new JsonException("invalid JSON: the text is not UTF-8");
        }
        // A copy of the text, and the characters of its longest string.
        budget.hold(3L * text.size());
        try (var parser = FACTORY.createParser(text.toByteArray())) {
            return new JsonInput(parser, new JsonOutput(budget, text.size(), maxBytes), budget).readAll();
        } catch (StreamConstraintsException e) {
            throw new JsonException.Limit("a number in JSON has at most "
                    + FACTORY.streamReadConstraints().getMaxNumberLength() + " digits");
        } catch (JsonProcessingException e) {
            var at = e.getLocation();
            // Jackson's messages end with the position of the enclosing container, or with advice about its own
            // options.
            String problem = e.getOriginalMessage().split(" \\((start marker|for )|: enable |\n", 2)[0];
            throw new JsonException("invalid JSON: " + problem
                    + (at == null ? "" : " at line " + at.getLineNr() + " column " + at.getColumnNr()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** @throws JsonException if this many nested containers are too many */
    public static void checkDepth(int depth) {
        if (depth > MAX_DEPTH) {
            throw new JsonException("recursion limit exceeded");
        }
    }

    private JsonValue readAll() throws IOException {
        if (parser.nextToken() == null) {
            throw new JsonException("invalid JSON: the text is empty");
        }
        copyValue(0);
        if (parser.nextToken() != null) {
            throw new JsonException("invalid JSON: trailing characters after the value");
        }
        var value = out.value();
        if (!hasRepeatedNames) {
            return value;
        }
        splitAll(value);
        return value.copy();
    }

    /**
     * Removes repeated member names at all levels: parsing an object into its members keeps one value for each name.
     */
    private static void splitAll(JsonValue value) {
        value.children().forEach(JsonInput::splitAll);
    }

    private void copyValue(int depth) throws IOException {
        budget.step();
        var token = parser.currentToken();
        switch (token) {
            case START_ARRAY -> copyArray(depth + 1);
            case START_OBJECT -> copyObject(depth + 1);
            case VALUE_STRING -> out.string(wellFormed(parser.getText()));
            case VALUE_NUMBER_INT, VALUE_NUMBER_FLOAT ->
                out.put(JsonNumbers.canonical(parser.getText(), token == JsonToken.VALUE_NUMBER_INT));
            default -> out.put(token.asString());
        }
    }

    private void copyArray(int depth) throws IOException {
        checkDepth(depth);
        out.put('[');
        for (boolean isFirst = true; parser.nextToken() != JsonToken.END_ARRAY; isFirst = false) {
            if (!isFirst) {
                out.put(',');
            }
            copyValue(depth);
        }
        out.put(']');
    }

    private void copyObject(int depth) throws IOException {
        checkDepth(depth);
        out.put('{');
        var names = new HashSet<String>();
        long outerNames = openNames;
        while (parser.nextToken() != JsonToken.END_OBJECT) {
            if (!names.isEmpty()) {
                out.put(',');
            }
            if (++openNames > chargedNames) {
                chargedNames++;
                budget.hold(NAME_BYTES);
            }
            String name = wellFormed(parser.currentName());
            hasRepeatedNames |= !names.add(name);
            out.string(name).put(':');
            parser.nextToken();
            copyValue(depth);
        }
        openNames = outerNames;
        out.put('}');
    }

    /** An escape can name half of a surrogate pair, which UTF-8 cannot store. */
    private static String wellFormed(String text) {
        for (int i = 0; i < text.length(); i++) {
            if (Character.isSurrogate(text.charAt(i)) && !Character.isSupplementaryCodePoint(text.codePointAt(i++))) {
                throw new JsonException("invalid JSON: lone surrogate in hex escape");
            }
        }
        return text;
    }
}

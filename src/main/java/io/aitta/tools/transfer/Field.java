package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import com.fasterxml.jackson.core.JsonGenerationException;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.google.protobuf.ByteString;
import io.aitta.common.OutsideText;
import io.aitta.tools.transfer.Row.InvalidRowException;
import java.io.IOException;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A record of a text file, or a value in one. What is nested in a record stays JSON text until somebody asks for its members,
 * because a tree would take many times the memory.
 */
final class Field {
    enum Kind {
        STRING,
        /** A string that stands for the bytes which it encodes. */
        BASE64,
        /** A number, true or false. */
        LITERAL,
        NULL,
        ARRAY,
        OBJECT
    }

    private final Kind kind;

    /** Null if the field was made from its members. */
    private final @Nullable String text;

    /** Empty if there is a text. */
    private final Map<String, Field> members;

    /** @param text the content of a string, and JSON for all other kinds */
    Field(Kind kind, String text) {
        this.kind = kind;
        this.text = text;
        members = Map.of();
    }

    Field(Kind kind, Map<String, Field> members) {
        this.kind = kind;
        this.members = members;
        text = null;
    }

    /**
     * Reads the value that begins with the parser's current token.
     *
     * @throws InvalidRowException if an object has a name twice. The parser is then at the end of the value
     */
    static Field read(JsonParser json) throws IOException {
        if (!json.currentToken().isStructStart()) {
            return readAsText(json);
        }
        Kind kind = json.hasToken(JsonToken.START_ARRAY) ? Kind.ARRAY : Kind.OBJECT;
        int depth = json.getParsingContext().getNestingDepth();
        var members = new LinkedHashMap<String, Field>();
        try {
            while (!json.nextToken().isStructEnd()) {
                String name = kind == Kind.ARRAY ? Integer.toString(members.size()) : json.currentName();
                if (kind == Kind.OBJECT) {
                    json.nextToken();
                }
                if (members.put(name, readAsText(json)) != null) {
                    throw new JsonGenerationException("Duplicate field " + quoted(name), (JsonGenerator) null);
                }
            }
        } catch (JsonGenerationException duplicate) {
            while (json.getParsingContext().getNestingDepth() >= depth) {
                json.nextToken();
            }
            throw new InvalidRowException(OutsideText.line(duplicate.getOriginalMessage())
                    + ": JSON does not say which one counts. Delete one; 'jq .' keeps the last");
        }
        return new Field(kind, members);
    }

    private static Field readAsText(JsonParser json) throws IOException {
        return switch (json.currentToken()) {
            case VALUE_STRING -> new Field(Kind.STRING, json.getText());
            case VALUE_NULL -> new Field(Kind.NULL, json.getText());
            case START_ARRAY -> new Field(Kind.ARRAY, copyOf(json));
            case START_OBJECT -> new Field(Kind.OBJECT, copyOf(json));
            default -> new Field(Kind.LITERAL, json.getText());
        };
    }

    /** Copies an array or an object. Jackson's own copy would spell numbers anew. */
    private static String copyOf(JsonParser json) throws IOException {
        var copy = new StringWriter();
        try (var out = RowFormat.JSON_FACTORY.createGenerator(copy)) {
            out.enable(JsonGenerator.Feature.STRICT_DUPLICATE_DETECTION);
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

    Kind kind() {
        return kind;
    }

    boolean isScalar() {
        return kind != Kind.NULL && !hasMembers();
    }

    boolean hasMembers() {
        return kind == Kind.ARRAY || kind == Kind.OBJECT;
    }

    /** The fields of an object, or the items of an array by their index, in the order of the file; none for other kinds. */
    Map<String, Field> members() {
        if (text == null || !hasMembers()) {
            return members;
        }
        try (var json = RowFormat.JSON_FACTORY.createParser(text)) {
            json.nextToken();
            return read(json).members;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The content of a string, and JSON for all other kinds. Numbers are spelled as in the file. */
    String text() {
        return text == null ? json() : text;
    }

    /** @param name what an error calls this field */
    ByteString bytes(String name) {
        return kind == Kind.BASE64 ? Row.base64(name, text()) : Row.utf8(name, text());
    }

    String json() {
        var out = new StringWriter();
        try (var json = RowFormat.JSON_FACTORY.createGenerator(out)) {
            write(json);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return out.toString();
    }

    private void write(JsonGenerator json) throws IOException {
        if (kind == Kind.STRING) {
            json.writeString(text);
        } else if (kind == Kind.BASE64) {
            ByteString bytes = bytes("text " + quoted(text()));
            if (!bytes.isValidUtf8()) {
                throw new InvalidRowException("JSON cannot hold the bytes of " + quoted(text())
                        + ". Store them with --value or --as hash, or leave their field out of --base64");
            }
            json.writeString(bytes.toStringUtf8());
        } else if (text != null) {
            json.writeRawValue(text);
        } else if (kind == Kind.ARRAY) {
            json.writeStartArray();
            for (Field item : members.values()) {
                item.write(json);
            }
            json.writeEndArray();
        } else {
            json.writeStartObject();
            for (var member : members.entrySet()) {
                json.writeFieldName(member.getKey());
                member.getValue().write(json);
            }
            json.writeEndObject();
        }
    }

    /** Returns the field at a {@link FieldPath}; null if there is none. */
    @Nullable
    Field at(String path) {
        if (path.equals(FieldPath.WHOLE)) {
            return this;
        }
        var fields = members();
        var step = FieldPath.firstStep(path, fields.keySet());
        Field member = step == null ? null : fields.get(step.name());
        return step == null || member == null ? null : member.at(step.rest());
    }

    /**
     * Returns a copy in which the field at a {@link FieldPath} is changed, if there is one.
     *
     * @param change returns null to remove the field
     */
    Field with(String path, Function<Field, @Nullable Field> change) {
        if (path.equals(FieldPath.WHOLE)) {
            Field changed = change.apply(this);
            return changed == null ? this : changed;
        }
        var fields = new LinkedHashMap<>(members());
        var step = FieldPath.firstStep(path, fields.keySet());
        if (step == null) {
            return this;
        }
        fields.computeIfPresent(
                step.name(),
                (_, old) -> step.rest().equals(FieldPath.WHOLE) ? change.apply(old) : old.with(step.rest(), change));
        return new Field(kind, fields);
    }
}

package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import com.fasterxml.jackson.core.JsonToken;
import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.json.JsonNumbers;
import io.aitta.tools.transfer.Field.Kind;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Turns each record into one key. No field has a special meaning, and the cells of a CSV file stay text, so that 007 does not become 7.
 *
 * @param value the {@link FieldPath} of what to store
 * @param form null to store a text, a number, true or false as a string, and anything else as a document
 */
public record RecordMapping(
        KeyTemplate key, String value, @Nullable Form form) {
    public static final String WHOLE_RECORD = FieldPath.WHOLE;

    public enum Form {
        /** A JSON document. */
        JSON,
        HASH,
        /** A string with a text, or else with JSON. */
        STRING
    }

    /** @throws Row.InvalidRowException if the record cannot be stored unchanged */
    Row rowOf(ByteString name, Field record, Consumer<String> notices) throws IOException {
        Field stored = record.at(value);
        if (stored == null) {
            throw new Row.InvalidRowException("--value needs the field " + quoted(value) + ", but the record has "
                    + FieldNames.list(record.members().keySet()));
        }
        var never = OptionalLong.empty();
        return switch (form != null ? form : stored.isScalar() ? Form.STRING : Form.JSON) {
            case JSON -> new Row(name, ValueType.VALUE_TYPE_JSON, 0, List.of(Element.of(documentOf(stored))), never);
            case HASH -> new Row(name, ValueType.VALUE_TYPE_HASH, 0, hashOf(stored, notices), never);
            case STRING -> new Row(name, stored.bytes("value"), never);
        };
    }

    private static List<Element> hashOf(Field stored, Consumer<String> notices) {
        var elements = new ArrayList<Element>();
        stored.members().forEach((name, field) -> {
            if (field.kind() == Kind.NULL) {
                notices.accept("a hash leaves out a field where it is null, as " + quoted(name) + " is null here");
            } else {
                elements.add(new Element(List.of(Row.utf8("record", name), field.bytes("field " + quoted(name)))));
            }
        });
        if (elements.isEmpty()) {
            throw new Row.InvalidRowException("a hash needs a field, but the record is " + quoted(stored.text()));
        }
        return elements;
    }

    private static ByteString documentOf(Field stored) throws IOException {
        String text = stored.json();
        try (var json = RowFormat.JSON_FACTORY.createParser(text)) {
            for (JsonToken token = json.nextToken(); token != null; token = json.nextToken()) {
                if (token.isNumeric() && !JsonNumbers.fits(json.getText(), token == JsonToken.VALUE_NUMBER_INT)) {
                    throw new Row.InvalidRowException("a JSON document would round the number " + quoted(json.getText())
                            + "; --as string and --as hash keep it");
                }
            }
        }
        return Row.utf8("record", text);
    }
}

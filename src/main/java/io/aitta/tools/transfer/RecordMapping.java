package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import com.fasterxml.jackson.core.JsonToken;
import com.google.protobuf.ByteString;
import io.aitta.kv.types.Element;
import io.aitta.proto.v1.ValueType;
import io.aitta.redis.json.JsonNumbers;
import io.aitta.tools.transfer.RecordReader.Field;
import io.aitta.tools.transfer.RecordReader.Kind;
import java.io.IOException;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Turns each record into one key. No field has a special meaning, and the cells of a CSV file stay text, so that 007 does not become 7. */
public record RecordMapping(KeyTemplate key, Form form) {
    public enum Form {
        /** A JSON document. */
        JSON,
        HASH,
        /** A string with the record's JSON. */
        STRING
    }

    /** @throws Row.InvalidRowException if the record has no key, or cannot be stored unchanged */
    Row rowOf(Map<String, Field> fields, Predicate<String> isIgnored, Consumer<String> notices) throws IOException {
        ByteString name = Row.utf8("key", key.keyOf(fields, notices));
        fields.keySet().removeIf(isIgnored);
        var never = OptionalLong.empty();
        return switch (form) {
            case JSON -> new Row(name, ValueType.VALUE_TYPE_JSON, 0, List.of(Element.of(documentOf(fields))), never);
            case HASH -> new Row(name, ValueType.VALUE_TYPE_HASH, 0, hashOf(fields, notices), never);
            case STRING -> new Row(name, jsonOf(fields), never);
        };
    }

    private static List<Element> hashOf(Map<String, Field> fields, Consumer<String> notices) {
        var elements = new ArrayList<Element>();
        fields.forEach((name, field) -> {
            if (field.kind() == Kind.NULL) {
                notices.accept("a hash leaves out a field where it is null, as " + quoted(name) + " is null here");
            } else {
                elements.add(new Element(List.of(Row.utf8("record", name), Row.utf8("record", field.text()))));
            }
        });
        if (elements.isEmpty()) {
            throw new Row.InvalidRowException("no field is left for the hash");
        }
        return elements;
    }

    private static ByteString documentOf(Map<String, Field> fields) throws IOException {
        for (Field field : fields.values()) {
            if (field.kind() != Kind.STRING) {
                checkNumbers(field.text());
            }
        }
        return jsonOf(fields);
    }

    private static void checkNumbers(String text) throws IOException {
        try (var json = RowFormat.JSON_FACTORY.createParser(text)) {
            for (JsonToken token = json.nextToken(); token != null; token = json.nextToken()) {
                if (token.isNumeric() && !JsonNumbers.fits(json.getText(), token == JsonToken.VALUE_NUMBER_INT)) {
                    throw new Row.InvalidRowException("a JSON document would round the number " + quoted(json.getText())
                            + "; --as string and --as hash keep it");
                }
            }
        }
    }

    private static ByteString jsonOf(Map<String, Field> fields) throws IOException {
        var text = new StringWriter();
        try (var json = RowFormat.JSON_FACTORY.createGenerator(text)) {
            json.writeStartObject();
            for (var field : fields.entrySet()) {
                json.writeFieldName(field.getKey());
                if (field.getValue().kind() == Kind.STRING) {
                    json.writeString(field.getValue().text());
                } else {
                    json.writeRawValue(field.getValue().text());
                }
            }
            json.writeEndObject();
        }
        return Row.utf8("record", text.toString());
    }
}

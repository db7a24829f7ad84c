package io.aitta.tools.transfer;

import static com.google.common.base.Preconditions.checkArgument;
import static io.aitta.common.OutsideText.quoted;

import com.google.protobuf.ByteString;
import io.aitta.tools.transfer.Field.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Makes the key of a record from its fields, as in <code>user:{id}</code>. A doubled brace stands for itself, as a hash tag needs it.
 * A template without braces is one field.
 *
 * @param literals the text before each field, and after the last one
 * @param fields each a {@link FieldPath}, or {@link #NAME}
 */
public record KeyTemplate(List<String> literals, List<String> fields) {
    /** Stands for the {@linkplain RecordReader#name name} of a record that has no such field. */
    private static final String NAME = "#";

    private static final Pattern PART = Pattern.compile("\\{([^{}]+)}|(\\{\\{|}})|[^{}]+");

    /** What pandas and Excel make of a whole number: 7.0 or 1.23457E+11. But 7.0 may also be a version. */
    private static final Pattern RESPELLED = Pattern.compile("\\d+\\.0|\\d(\\.\\d+)?E\\+\\d+");

    /** @throws IllegalArgumentException if a brace has no partner, or all keys would be the same */
    public static KeyTemplate parse(String template) {
        var literals = new ArrayList<String>();
        var fields = new ArrayList<String>();
        var literal = new StringBuilder();
        var part = PART.matcher(template);
        for (int at = 0; at < template.length(); at = part.end()) {
            checkArgument(
                    part.region(at, template.length()).lookingAt(),
                    "%s has a brace without a field; write {name} for a field, and {{ or }} for a brace",
                    quoted(template));
            if (part.group(1) != null) {
                fields.add(part.group(1));
                literals.add(literal.toString());
                literal.setLength(0);
            } else {
                literal.append(
                        part.group(2) == null ? part.group() : part.group().substring(1));
            }
        }
        if (fields.isEmpty() && !template.isBlank() && template.contentEquals(literal)) {
            return new KeyTemplate(List.of("", ""), List.of(template));
        }
        checkArgument(!fields.isEmpty(), "%s names no field, as 'user:{id}' does", quoted(template));
        literals.add(literal.toString());
        return new KeyTemplate(List.copyOf(literals), List.copyOf(fields));
    }

    /**
     * @param name see {@link RecordReader#name}
     * @throws Row.InvalidRowException if the record lacks a part of the key
     */
    ByteString keyOf(Field record, @Nullable String name, Consumer<String> notices) {
        var key = Row.utf8("key", literals.get(0));
        for (int i = 0; i < fields.size(); i++) {
            Field part = partOf(fields.get(i), record, name);
            if (RESPELLED.matcher(part.text()).matches()) {
                notices.accept("the field " + quoted(fields.get(i))
                        + " goes into the key as it is written, here with a point or an "
                        + "exponent. If it is a whole number, save it as one");
            }
            key = key.concat(part.bytes("key")).concat(Row.utf8("key", literals.get(i + 1)));
        }
        if (key.isEmpty()) {
            throw new Row.InvalidRowException("the key is empty; give --key a prefix, as in 'item:{#}'");
        }
        return key;
    }

    private static Field partOf(String path, Field record, @Nullable String name) {
        Field field = record.at(path);
        if (field == null && name != null && path.equals(NAME)) {
            return new Field(Kind.STRING, name);
        } else if (field == null) {
            throw new Row.MissingFieldException("--key needs the field " + quoted(path) + ", but the record has "
                    + FieldNames.list(record.members().keySet()));
        } else if (!field.isScalar() || field.text().isBlank()) {
            throw new Row.InvalidRowException(
                    "the key needs a text or a number in " + quoted(path) + ", not " + quoted(field.text()));
        }
        return field;
    }
}

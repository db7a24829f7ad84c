package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import io.aitta.tools.transfer.Field.Kind;
import io.aitta.tools.transfer.Row.InvalidRowException;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/** Turns records with the fields of {@link RowFormat}, of which key and value are required, into rows. Not thread-safe. */
final class KeyValueMapping {
    /** What other programs call a time to live or an expiry time. Its unit is unknown, and without it a key would live forever. */
    private static final Pattern EXPIRY = Pattern.compile(
            "(^|_)(p?ttl|(exp|ex|px)$)|expir|to_?live|remaining|timeout|lifetime|max_?age|valid_?until");

    private final RowNumbers numbers = new RowNumbers();

    /** @throws InvalidRowException if a field is invalid */
    Row rowOf(Field record, Consumer<String> notices) {
        if (record.kind() != Kind.OBJECT) {
            throw new Row.MissingFieldException("not a JSON object, so it needs --key");
        }
        var fields = record.members();
        var texts = new HashMap<String, String>();
        var names = new HashMap<String, String>();
        fields.forEach((name, field) -> {
            String column = RowFormat.COLUMNS.contains(name) ? name : FieldNames.normalize(name);
            if (field.kind() != Kind.NULL && (column.equals(name) || !texts.containsKey(column))) {
                texts.put(column, field.text());
                names.put(column, name);
            }
        });
        boolean isExported = numbers.add(texts::get);
        for (String column : new String[] {RowFormat.KEY, RowFormat.VALUE}) {
            Field field = fields.get(names.getOrDefault(column, column));
            if (field == null || field.kind() == Kind.NULL) {
                throw missing(column, fields);
            } else if (field.kind() == Kind.BASE64) {
                declareBase64(column.equals(RowFormat.KEY) ? RowFormat.KEY_ENCODING : RowFormat.ENCODING, texts);
            }
        }
        if (!isExported && names.containsKey(RowFormat.ENCODING) && mayHaveEncodedKey(texts)) {
            notices.accept(
                    "the field encoding is only about the value. If the keys are in base64 too, pass --base64 key");
        }
        var row = Row.of(texts::get);
        fields.forEach((name, field) -> {
            if (field.kind() == Kind.NULL || field.text().isEmpty()) {
                return;
            }
            String column = RowFormat.COLUMNS.contains(name) ? name : FieldNames.normalize(name);
            if (name.equals(names.get(column)) && isUsed(column, field, row, isExported)) {
                checkKind(column, field, row);
            } else if (!isExported
                    && row.remainingMillis().isEmpty()
                    && EXPIRY.matcher(column).find()) {
                throw new InvalidRowException(
                        "the field " + quoted(name) + " seems to say when the key expires, but that needs "
                                + "remaining_millis, the time to live in milliseconds. Add that field, or pass --ignore "
                                + quoted(name)
                                + " for keys that never expire");
            } else {
                notices.accept("the field " + quoted(name) + " is not imported. To store whole records, pass --key");
            }
        });
        return row;
    }

    private static boolean mayHaveEncodedKey(Map<String, String> texts) {
        return Row.BASE64.equalsIgnoreCase(texts.get(RowFormat.ENCODING))
                && !texts.containsKey(RowFormat.KEY_ENCODING)
                && Row.mayBeBase64(texts.getOrDefault(RowFormat.KEY, ""));
    }

    private static void declareBase64(String encoding, Map<String, String> texts) {
        String declared = texts.put(encoding, Row.BASE64);
        if (declared != null && !declared.isEmpty() && !declared.equalsIgnoreCase(Row.BASE64)) {
            throw new InvalidRowException("--base64 contradicts the " + encoding + " " + quoted(declared)
                    + ". Leave out the option, or pass --ignore " + encoding);
        }
    }

    private static InvalidRowException missing(String column, Map<String, Field> fields) {
        return RowFormat.COLUMNS.containsAll(fields.keySet())
                ? new InvalidRowException("there is no " + column)
                : new Row.MissingFieldException("there is no " + column + ", but " + FieldNames.list(fields.keySet())
                        + ". To store whole records, name their key with --key");
    }

    private static boolean isUsed(String column, Field field, Row row, boolean isExported) {
        return switch (column) {
            case RowFormat.OFFSET -> !row.isString() || field.text().equals("0");
            case RowFormat.EXPIRES_AT -> row.expiresAtMillis().isPresent();
            case RowFormat.NUMBER, RowFormat.LAST -> isExported;
            default -> RowFormat.COLUMNS.contains(column);
        };
    }

    /** An array without a type may be a list, a set or a text. */
    private static void checkKind(String column, Field field, Row row) {
        if (field.isScalar()) {
            return;
        } else if (!column.equals(RowFormat.VALUE)) {
            throw new InvalidRowException(
                    "the field " + column + " is a text or a number, not " + quoted(field.text()));
        } else if (row.isString()) {
            throw new InvalidRowException("the value is not a text. Give a collection its type, "
                    + "or pass --key key --value value to store it as a JSON document");
        }
    }

    Optional<String> missingRows() {
        return numbers.problem();
    }
}

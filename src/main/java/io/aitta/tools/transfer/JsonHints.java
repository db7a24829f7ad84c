package io.aitta.tools.transfer;

import static io.aitta.common.OutsideText.quoted;

import io.aitta.tools.transfer.Field.Kind;
import java.util.Optional;

/** Suggests options for a JSON file whose first record lacks its key. A suggestion is never applied by itself. */
final class JsonHints {
    private static final int SEARCHED_LEVELS = 3;

    private JsonHints() {}

    /** @param isAtTop whether the record is in no array or object, and so may itself hold the records */
    static String of(Field record, boolean isAtTop) {
        String byName = "--key '#' stores each record under its name or its index";
        if (!isAtTop || record.kind() != Kind.OBJECT) {
            return record.members().values().stream().anyMatch(Field::hasMembers)
                    ? ". Name a nested field as in 'address.zip'; " + byName
                    : "; " + byName;
        }
        return within(record, "", SEARCHED_LEVELS).orElse("")
                + ". If each field is a record, pass --records . --key '#'";
    }

    /** Suggests the innermost array or object that makes up most of the text. */
    private static Optional<String> within(Field object, String prefix, int levels) {
        var members = object.members();
        long total = members.values().stream()
                .mapToLong(field -> field.text().length())
                .sum();
        for (var member : members.entrySet()) {
            Field field = member.getValue();
            if (!field.hasMembers() || field.text().length() <= total / 2) {
                continue;
            }
            String path = prefix + member.getKey();
            String hint = ". If the records are in " + quoted(path) + ", pass --records " + quoted(path);
            if (field.kind() == Kind.ARRAY) {
                return Optional.of(hint);
            }
            return (levels > 1 ? within(field, path + ".", levels - 1) : Optional.<String>empty())
                    .or(() -> Optional.of(hint + " --key '#'"));
        }
        return Optional.empty();
    }
}

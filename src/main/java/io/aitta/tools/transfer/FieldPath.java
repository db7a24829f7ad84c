package io.aitta.tools.transfer;

import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Names a field at any depth, as {@code address.zip} or {@code phones.0} do. A name may itself have dots, so a path is only split
 * where the record has no field with the longer name.
 */
final class FieldPath {
    /** The path of the value itself. */
    static final String WHOLE = ".";

    /** @param rest the path within the field of that name */
    record Step(String name, String rest) {}

    private FieldPath() {}

    /** Returns null if the path begins with none of the names. */
    static @Nullable Step firstStep(String path, Set<String> names) {
        for (int end = path.length(); end > 0; end = path.lastIndexOf('.', end - 1)) {
            String name = FieldNames.find(path.substring(0, end), names);
            if (name != null) {
                return new Step(name, end == path.length() ? WHOLE : path.substring(end + 1));
            }
        }
        // A path may begin with a dot, as in jq.
        return path.startsWith(WHOLE) ? firstStep(path.substring(1), names) : null;
    }
}

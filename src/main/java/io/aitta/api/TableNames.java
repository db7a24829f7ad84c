package io.aitta.api;

import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Table;
import io.aitta.proto.v1.Topology;
import java.util.regex.Pattern;

/** Validates table names. Names that start with '_' are reserved for the system. */
public final class TableNames {
    private static final int TABLES_SHOWN = 5;
    private static final Pattern LEGAL = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,63}");
    private static final Pattern SYSTEM = Pattern.compile("_[A-Za-z0-9._-]{1,63}");

    private TableNames() {}

    /** Whether users can create a table with this name. */
    public static boolean isLegal(String name) {
        return LEGAL.matcher(name).matches();
    }

    /** Whether the name belongs to the system. */
    public static boolean isSystem(String name) {
        return SYSTEM.matcher(name).matches();
    }

    /**
     * Returns the error for a table that does not exist. If no table can have this name, the error says that. A node
     * without a topology does not know the tables yet, so its error is temporary.
     */
    public static ApiException unknown(String name, Topology topology) {
        if (!isLegal(name) && !isSystem(name)) {
            return illegal(name);
        }
        if (topology.getEpoch() == 0) {
            return ApiException.of(
                    ErrorReason.PARTITION_NOT_FOUND,
                    "this node is starting and does not know the tables yet; try again, or ask another node");
        }
        var names = topology.getTablesList().stream().map(Table::getName).toList();
        String hint = TextSanitizer.known(names, "tables", TABLES_SHOWN);
        return ApiException.of(ErrorReason.TABLE_NOT_FOUND, "there is no table '" + name + "'; " + hint)
                .with("table", name);
    }

    public static ApiException illegal(String name) {
        String named =
                name.isEmpty() ? "no table is named" : "'" + TextSanitizer.shortened(name) + "' is not a table name";
        return ApiException.inField(
                ErrorReason.BAD_TABLE_NAME,
                "table",
                named + "; a name has 1 to 64 letters, digits, '-', '_' and '.', beginning with a letter or a digit");
    }

    public static ApiException isProtected(String name) {
        return ApiException.inField(
                ErrorReason.TABLE_PROTECTED, "table", "'" + name + "' is a system table, which cannot be changed");
    }
}

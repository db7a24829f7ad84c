package io.aitta.common;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The forms of table names, and the parts of errors about names that both the API and the topology's rules report. */
public final class Names {
    private static final int NODES_SHOWN = 10;
    private static final Pattern TABLE = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,63}");
    private static final Pattern SYSTEM_TABLE = Pattern.compile("_[A-Za-z0-9._-]{1,63}");

    private Names() {}

    /** Whether a table can have this name, including a system table. */
    public static boolean isTable(String name) {
        return TABLE.matcher(name).matches() || isSystemTable(name);
    }

    public static boolean isSystemTable(String name) {
        return SYSTEM_TABLE.matcher(name).matches();
    }

    public static String notATable(String name) {
        return (name.isEmpty() ? "no table is named" : "'" + OutsideText.name(name) + "' is not a table name")
                + "; a name has 1 to 64 letters, digits, '-', '_' and '.', beginning with a letter or a digit";
    }

    public static String protectedTable(String name) {
        return "'" + name + "' is a system table, which cannot be changed";
    }

    public static String noSuchNode(String id, List<String> nodes) {
        return (id.isEmpty() ? "no node is named" : "there is no node '" + OutsideText.name(id) + "'") + "; "
                + known(nodes, "nodes", NODES_SHOWN);
    }

    /**
     * Lists the existing names for a not-found error: "there are: a, b, ... (7)".
     *
     * @param max the maximum number of names in the text
     */
    public static String known(List<String> names, String kind, int max) {
        return names.isEmpty()
                ? "this node knows of no " + kind + " yet"
                : "there are: " + names.stream().sorted().limit(max).collect(Collectors.joining(", "))
                        + (names.size() > max ? ", ... (" + names.size() + ")" : "");
    }
}

package io.aitta.security;

import java.util.regex.Pattern;

/**
 * A role for some tables.
 *
 * @param tables the name of a table, a prefix of names followed by {@code *}, or {@code *} alone for all tables
 */
public record Grant(Role role, String tables) {
    static final String ALL = "*";
    private static final Pattern TABLES = Pattern.compile("[A-Za-z0-9_.-]{1,64}\\*?|\\*");

    public Grant {
        if (!TABLES.matcher(tables).matches()) {
            throw new IllegalArgumentException("'" + tables
                    + "' is not a table pattern; expected a table name, a prefix followed by '*', or '*' alone");
        }
    }

    /** @param table a name, or {@link #ALL}, which only a grant for all tables covers */
    boolean covers(String table) {
        return tables.endsWith(ALL) ? table.startsWith(tables.substring(0, tables.length() - 1)) : table.equals(tables);
    }

    @Override
    public String toString() {
        return tables.equals(ALL) ? role.word() : role.word() + ":" + tables;
    }
}

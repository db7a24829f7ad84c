package io.aitta.platform.security;

import io.aitta.common.UserSyntax;

/**
 * A role for some tables.
 *
 * @param tables the name of a table, a prefix of names followed by {@code *}, or {@code *} alone for all tables
 */
public record Grant(Role role, String tables) {
    static final String ALL = "*";

    public Grant {
        UserSyntax.checkTables(tables);
    }

    /**
     * Whether this grant applies to a table.
     *
     * @param table the name of a table, or {@link #ALL} to ask whether the grant applies to all tables
     */
    boolean covers(String table) {
        return matches(tables, table);
    }

    /** Whether a pattern like {@link #tables} includes a table. */
    public static boolean matches(String pattern, String table) {
        return pattern.endsWith(ALL) ? table.regionMatches(0, pattern, 0, pattern.length() - 1) : table.equals(pattern);
    }

    @Override
    public String toString() {
        return tables.equals(ALL) ? role.word() : role.word() + ":" + tables;
    }
}

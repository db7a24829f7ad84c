package io.aitta.security;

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
        return tables.endsWith(ALL) ? table.startsWith(tables.substring(0, tables.length() - 1)) : table.equals(tables);
    }

    @Override
    public String toString() {
        return tables.equals(ALL) ? role.word() : role.word() + ":" + tables;
    }
}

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

    /** @param table a name, or {@link #ALL}, which only a grant for all tables covers */
    boolean covers(String table) {
        return tables.endsWith(ALL) ? table.startsWith(tables.substring(0, tables.length() - 1)) : table.equals(tables);
    }

    @Override
    public String toString() {
        return tables.equals(ALL) ? role.word() : role.word() + ":" + tables;
    }
}

package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import io.aitta.common.UserSyntax;
import io.aitta.common.keys.KeyPrefixes;
import java.util.ArrayList;
import java.util.List;

/**
 * A role for some tables, or for the keys and channels with a prefix in them.
 *
 * @param tables the name of a table, a prefix of names followed by {@code *}, or {@code *} alone for all tables
 * @param keyPrefix empty for the whole table
 */
public record Grant(Role role, String tables, ByteString keyPrefix) {
    /** The pattern for all tables. */
    public static final String ALL = "*";

    public Grant {
        UserSyntax.checkTables(tables);
    }

    /**
     * Reads {@code ROLE} or {@code ROLE:TARGET,TARGET}, where a target is {@code TABLE} or {@code TABLE/KEY_PREFIX}.
     *
     * @throws IllegalArgumentException if it is anything else
     */
    public static List<Grant> parse(String text) {
        UserSyntax.checkGrant(text);
        String[] roleAndTargets = text.split(":", 2);
        Role role = Role.of(roleAndTargets[0]).orElseThrow();
        var grants = new ArrayList<Grant>();
        for (String target : (roleAndTargets.length == 1 ? ALL : roleAndTargets[1]).split(",", -1)) {
            String[] parts = target.split("/", 2);
            grants.add(new Grant(
                    role, parts[0], parts.length == 1 ? ByteString.EMPTY : KeyPrefixes.parsePrefix(parts[1])));
        }
        return grants;
    }

    /**
     * Whether this grant gives a role for at least some keys of a table.
     *
     * @param table the name of a table, or {@link #ALL} to ask whether the grant applies to all tables
     */
    boolean gives(Role wanted, String table) {
        return role.includes(wanted) && matches(tables, table);
    }

    /** Whether a pattern like {@link #tables} includes a table. */
    public static boolean matches(String pattern, String table) {
        return pattern.endsWith(ALL) ? table.regionMatches(0, pattern, 0, pattern.length() - 1) : table.equals(pattern);
    }

    @Override
    public String toString() {
        if (!keyPrefix.isEmpty()) {
            return role.word() + ":" + tables + "/" + KeyPrefixes.prefixText(keyPrefix);
        }
        return tables.equals(ALL) ? role.word() : role.word() + ":" + tables;
    }
}

package io.aitta.platform.security;

import io.aitta.proto.v1.User;
import java.util.List;

/**
 * What a token stands for: a user of the token file or of the cluster, and its permissions. It has no hash, so it may be
 * logged.
 *
 * @param expiresMillis when the token expires, in Unix milliseconds; {@link #NEVER} unless the token has been rotated
 */
record TokenEntry(String name, List<Grant> grants, boolean mayUseScripts, long expiresMillis) {
    static final long NEVER = Long.MAX_VALUE;

    TokenEntry {
        grants = List.copyOf(grants);
    }

    /**
     * Whether the user has at least this role for a table.
     *
     * @param table the name of a table, or {@link Grant#ALL} to ask about all tables
     */
    boolean may(Role role, String table) {
        for (Grant grant : grants) {
            if (grant.role().includes(role) && grant.covers(table)) {
                return true;
            }
        }
        return false;
    }

    TokenEntry expiringAt(long millis) {
        return new TokenEntry(name, grants, mayUseScripts, millis);
    }

    User toUser() {
        return User.newBuilder()
                .setName(name)
                .addAllGrants(grants.stream().map(Grant::toString).toList())
                .setNoScripts(!mayUseScripts)
                .build();
    }
}

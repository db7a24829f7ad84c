package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import io.aitta.common.KeyPrefixes;
import io.aitta.proto.v1.User;
import java.util.ArrayList;
import java.util.List;

/**
 * What a token stands for: a user of the token file or of the cluster, and its permissions. It has no hash, so it may be
 * logged.
 *
 * @param mayFlush whether the user may empty the tables that it may write. An administrator of a table always may
 * @param expiresMillis when the token expires, in Unix milliseconds; {@link #NEVER} if it does not
 */
record TokenEntry(String name, List<Grant> grants, boolean mayUseScripts, boolean mayFlush, long expiresMillis) {
    static final long NEVER = Long.MAX_VALUE;

    TokenEntry {
        grants = List.copyOf(grants);
    }

    static TokenEntry of(User user) {
        var grants = user.getGrantsList().stream()
                .flatMap(grant -> Grant.parse(grant).stream())
                .toList();
        return new TokenEntry(user.getName(), grants, !user.getNoScripts(), !user.getNoFlush(), expiryOf(user));
    }

    static long expiryOf(User user) {
        return user.getExpiresMillis() == 0 ? NEVER : user.getExpiresMillis();
    }

    /**
     * Whether the user has at least this role for a whole table.
     *
     * @param table the name of a table, or {@link Grant#ALL} to ask about all tables
     */
    boolean may(Role role, String table) {
        return may(role, table, ByteString.EMPTY);
    }

    /** Whether the user has at least this role for all keys of a table that begin with {@code key}. */
    boolean may(Role role, String table, ByteString key) {
        // System tables need the admin role, because _meta holds the token hashes and the scripts of all users.
        if (table.startsWith("_")) {
            return may(Role.ADMIN, Grant.ALL);
        }
        for (Grant grant : grants) {
            if (grant.gives(role, table) && key.startsWith(grant.keyPrefix())) {
                return true;
            }
        }
        return false;
    }

    KeyPrefixes keys(Role role, String table) {
        if (may(role, table)) {
            return KeyPrefixes.ALL;
        }
        var prefixes = new ArrayList<ByteString>();
        for (Grant grant : grants) {
            if (grant.gives(role, table) && !table.startsWith("_")) {
                prefixes.add(grant.keyPrefix());
            }
        }
        return KeyPrefixes.of(prefixes);
    }

    TokenEntry expiringAt(long millis) {
        return new TokenEntry(name, grants, mayUseScripts, mayFlush, millis);
    }

    User toUser() {
        return User.newBuilder()
                .setName(name)
                .addAllGrants(grants.stream().map(Grant::toString).toList())
                .setNoScripts(!mayUseScripts)
                .setNoFlush(!mayFlush)
                .setExpiresMillis(expiresMillis == NEVER ? 0 : expiresMillis)
                .build();
    }
}

package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import io.aitta.common.OutsideText;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.proto.v1.ErrorReason;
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
record TokenEntry(String name, List<Grant> grants, boolean mayUseScripts, boolean mayFlush, long expiresMillis)
        implements Principal {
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

    @Override
    public void requireKnown() {}

    @Override
    public boolean has(Role role, String table, ByteString key) {
        // System tables need the admin role, because _meta holds the token hashes and the scripts of all users.
        if (table.startsWith("_")) {
            return has(Role.ADMIN, Grant.ALL);
        }
        for (Grant grant : grants) {
            if (grant.gives(role, table) && key.startsWith(grant.keyPrefix())) {
                return true;
            }
        }
        return false;
    }

    @Override
    public KeyPrefixes keys(Role role, String table) {
        if (has(role, table)) {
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

    @Override
    public void require(Role role, String table, ByteString key) {
        if (has(role, table, key)) {
            return;
        }
        if (table.startsWith("_")) {
            throw denied("lacks the grant 'admin', which the system table '" + OutsideText.name(table) + "' needs");
        }
        if (table.equals(Grant.ALL)) {
            throw denied("lacks the grant '" + role.word() + "' for all tables");
        }
        String lacksTable = "lacks the grant '" + KeyPrefixes.grantFor(role.word(), table, ByteString.EMPTY) + "'";
        var readable = keys(Role.READ_ONLY, table);
        if (role == Role.ADMIN
                || role == Role.MONITOR
                || keys(role, table).isEmpty() && (key.isEmpty() || readable.isEmpty() || readable.isAll())) {
            throw denied(lacksTable);
        }
        if (key.isEmpty()) {
            throw denied(lacksTable + ": this request is not limited to its key prefixes");
        }
        throw denied("lacks the grant '" + KeyPrefixes.grantFor(role.word(), table, key) + "'")
                .loggedAs("the user '" + name + "' " + lacksTable + " or a prefix of the key");
    }

    @Override
    public void requireFlush(String table) {
        require(Role.READ_WRITE, table);
        if (!mayFlush() && !has(Role.ADMIN, table)) {
            throw denied("may not empty the table '" + OutsideText.name(table)
                    + "': that needs the user option --flush, or the grant '"
                    + KeyPrefixes.grantFor(Role.ADMIN.word(), table, ByteString.EMPTY) + "'");
        }
    }

    @Override
    public void requireScripts() {
        if (!mayUseScripts()) {
            throw denied("may not use scripts: it has '" + TokenFile.NO_SCRIPTS + "'");
        }
    }

    private AccessDenied denied(String why) {
        return new AccessDenied(ErrorReason.PERMISSION_DENIED, "the user '" + name + "' " + why);
    }

    TokenEntry expiringAt(long millis) {
        return new TokenEntry(name, grants, mayUseScripts, mayFlush, millis);
    }

    @Override
    public User describe() {
        return User.newBuilder()
                .setName(name)
                .addAllGrants(grants.stream().map(Grant::toString).toList())
                .setNoScripts(!mayUseScripts)
                .setNoFlush(!mayFlush)
                .setExpiresMillis(expiresMillis == NEVER ? 0 : expiresMillis)
                .build();
    }
}

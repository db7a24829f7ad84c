package io.aitta.platform.security;

import java.time.Duration;
import java.util.List;

/**
 * The caller of a connection or stream. Check its permissions again for every request, because a token may be revoked
 * while a stream is open. Thread-safe. The {@code require} methods throw {@link AccessDenied} if the check fails.
 */
public interface Principal {
    /** How often the ports check the callers of idle connections and streams, to end those of revoked tokens. */
    Duration RECHECK_INTERVAL = Duration.ofSeconds(1);

    /**
     * The name of the caller. It appears in the audit log, and identifies the owner of the scripts that the caller
     * stores.
     */
    String name();

    /** Checks that the token is still valid. */
    void requireKnown();

    /** Checks that the caller has a role for a table. A system table needs the role admin for all tables. */
    void require(Role role, String table);

    /** Checks that the caller has a role for all tables. */
    void requireEverywhere(Role role);

    /** Checks that the caller may store and run scripts. */
    void requireScripts();

    /** Checks that the caller may see the settings, partitions and statistics of a table, as opposed to its keys. */
    default void requireDescribe(String table) {
        require(Role.READ_ONLY, table.startsWith("_") ? Grant.ALL : table);
    }

    /** Whether the token is still valid. */
    default boolean isKnown() {
        try {
            requireKnown();
            return true;
        } catch (AccessDenied denied) {
            return false;
        }
    }

    /**
     * The grants that were removed from the caller or replaced since the previous call of this method, or else since the
     * caller authenticated. Other grants may still give the same roles.
     *
     * @throws AccessDenied if the token is no longer valid
     */
    default List<Grant> takeRemovedGrants() {
        return List.of();
    }

    /** Whether the caller has a role for a table. */
    default boolean has(Role role, String table) {
        try {
            require(role, table);
            return true;
        } catch (AccessDenied denied) {
            return false;
        }
    }
}

package io.aitta.platform.security;

import com.google.protobuf.ByteString;
import io.aitta.common.keys.KeyPrefixes;
import io.aitta.proto.v1.User;
import java.time.Duration;
import java.util.List;

/**
 * The caller of a connection or stream. Check its permissions again for every request, because a token may be revoked
 * while a stream is open. Thread-safe. The {@code require} methods throw {@link AccessDenied} if the check fails.
 */
public interface Principal {
    /** How often the ports check the callers of idle connections and streams, to end those of revoked tokens. */
    Duration RECHECK_INTERVAL = Duration.ofSeconds(1);

    /** The permissions in a user's record, to tell what that user may do. The result does not follow later changes. */
    static Principal of(User user) {
        return TokenEntry.of(user);
    }

    /**
     * The name of the caller. It appears in the audit log, and identifies the owner of the scripts that the caller
     * stores.
     */
    String name();

    /**
     * The caller's name and present permissions, without its credentials.
     *
     * @throws AccessDenied if the token is no longer valid
     */
    User describe();

    /** Checks that the token is still valid. */
    void requireKnown();

    /**
     * Checks that the caller has a role for a whole table. A grant for a key prefix never passes this check, so code that
     * does not know about prefixes denies their users. A system table needs the role admin for all tables.
     */
    default void require(Role role, String table) {
        require(role, table, ByteString.EMPTY);
    }

    /**
     * Checks that the caller has a role for a key or a channel. If so, the caller also has the role for every longer key
     * that begins with {@code key}, so this method also checks a scan of a prefix.
     */
    void require(Role role, String table, ByteString key);

    /**
     * The keys and channels of a table for which the caller has a role; empty if there are none.
     *
     * @throws AccessDenied if the token is no longer valid
     */
    KeyPrefixes keys(Role role, String table);

    /** Checks that the caller has a role for at least some keys of a table, and returns those keys. */
    default KeyPrefixes requireKeys(Role role, String table) {
        var keys = keys(role, table);
        if (keys.isEmpty()) {
            require(role, table);
        }
        return keys;
    }

    /** Checks that the caller may delete all keys of a table with one request. */
    void requireFlush(String table);

    /** Checks that the caller has a role for all tables. */
    default void requireEverywhere(Role role) {
        require(role, Grant.ALL);
    }

    /** Checks that the caller may store and run scripts. */
    void requireScripts();

    /** Checks that the caller may see the settings, partitions and statistics of a table, as opposed to its keys. */
    default void requireDescribe(String table) {
        require(Role.MONITOR, table.startsWith("_") ? Grant.ALL : table);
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

    /** Whether the caller has a role for a whole table. */
    default boolean has(Role role, String table) {
        return has(role, table, ByteString.EMPTY);
    }

    /** Whether {@link #require(Role, String, ByteString)} would pass. */
    boolean has(Role role, String table, ByteString key);
}

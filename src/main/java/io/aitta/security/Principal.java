package io.aitta.security;

/**
 * The caller of a connection or stream. Check its permissions again for every request, because a token may be revoked
 * while a stream is open. Thread-safe. The {@code require} methods throw {@link AccessDenied} if the check fails.
 */
public interface Principal {
    /** The name of the caller, for the audit log. Stored scripts belong to it. */
    String name();

    /** Checks that the token is still valid. */
    void requireKnown();

    /** Checks that the caller has a role for a table. */
    void require(Role role, String table);

    /** Checks that the caller has a role for all tables. */
    void requireEverywhere(Role role);

    /** Checks that the caller may store and run scripts. */
    void requireScripts();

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

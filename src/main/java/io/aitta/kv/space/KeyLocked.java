package io.aitta.kv.space;

/**
 * Aborts a request that needs one of the {@link LockedKeys}. The request has had no effect, and runs again when the locks
 * are released. Unlike {@link Rejected}, neither a transaction nor a script catches it.
 */
public final class KeyLocked extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** What the client of a request is told if the request's deadline passes at a lock. */
    public static final String TIMEOUT_MESSAGE = "the deadline passed while the request waited for a key that a"
            + " transaction across partitions has locked, and it had no effect; if this persists, run `aitta check`";

    public KeyLocked() {
        super("a transaction across partitions has locked a key", null, false, false);
    }
}

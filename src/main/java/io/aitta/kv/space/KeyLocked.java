package io.aitta.kv.space;

/**
 * Aborts a request that needs one of the {@link LockedKeys}. The request has had no effect, and runs again when the locks
 * are released. Unlike {@link Rejected}, neither a transaction nor a script catches it. A read is aborted in the same way
 * if it needs a key {@link #byExpiry whose expiry is not in the log yet}.
 */
public final class KeyLocked extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** What the client of a request is told if the request's deadline passes at a lock. */
    public static final String TIMEOUT_MESSAGE = "the deadline passed while the request waited for a key that a"
            + " transaction across partitions has locked, and it had no effect; if this persists, run `aitta check`";

    private final boolean isByExpiry;

    public KeyLocked() {
        this("a transaction across partitions has locked a key", false);
    }

    private KeyLocked(String message, boolean isByExpiry) {
        super(message, null, false, false);
        this.isByExpiry = isByExpiry;
    }

    /** The read runs again after the next log entry: see {@code ReadTime}. */
    public static KeyLocked byExpiry() {
        return new KeyLocked("a key has expired since the last log entry", true);
    }

    public boolean isByExpiry() {
        return isByExpiry;
    }
}

package io.aitta.kv;

/**
 * The operation cannot take effect in this entry, and has left no writes behind. Only the reason's
 * {@linkplain WriteDelay#resumer resumer} decides what happens to the rest of the request: see
 * {@link RequestCursor}.
 */
public record Delayed(WriteDelay reason) implements Execution, Verdict {
    public static final Delayed ENTRY_FULL = new Delayed(WriteDelay.ENTRY_FULL);
    static final Delayed EXPIRY_DEBT = new Delayed(WriteDelay.EXPIRY_DEBT);
    public static final Delayed NO_WORK_MEMORY = new Delayed(WriteDelay.NO_WORK_MEMORY);
    public static final Delayed KEY_LOCKED = new Delayed(WriteDelay.KEY_LOCKED);
    public static final Delayed COLD_ROWS = new Delayed(WriteDelay.COLD_ROWS);

    /** Whether the operation is deferred: only its own connection waits, and the entry continues with the others. */
    boolean isDeferral() {
        return reason.resumer() == WriteDelay.Resumer.NOTICE;
    }
}

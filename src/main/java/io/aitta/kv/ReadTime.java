package io.aitta.kv;

import io.aitta.kv.rows.Expiry;
import io.aitta.kv.space.KeyLocked;
import io.aitta.proto.record.v1.StoredValue;

/**
 * The time by which a read decides what has expired, in Unix milliseconds.
 *
 * <p>A key that a strong read has found expired must stay missing. The reader's clock cannot promise that: a write that renews
 * the key may have been evaluated a moment earlier and not be applied yet, or the next primary's clock may be behind. Only
 * the log can, because its time passes an expiry time for good (see {@link Evaluator}). So if such a read meets a key or field
 * that has expired since the last entry, it waits for one more entry.
 *
 * @param millis 0 to see expired keys too
 * @param loggedMillis the read may report an expiry up to this time. At most {@code millis}
 */
public record ReadTime(long millis, long loggedMillis) {
    /** For a read that promises nothing about later reads. */
    public static ReadTime at(long millis) {
        return new ReadTime(millis, millis);
    }

    /** @throws KeyLocked if the row, or one of its fields, may have expired by this time, but not by the log's */
    void check(StoredValue row) {
        if (loggedMillis < millis && Expiry.mayExpireBetween(row, loggedMillis, millis)) {
            throw KeyLocked.byExpiry();
        }
    }
}

package io.aitta.kv.space;

import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowLayout;

/**
 * Aborts a request for slots that the partition does not own, so that the gateway can redirect it as a whole. Unlike
 * {@link Rejected}, neither a transaction nor a script catches it.
 */
public final class WrongPartition extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private WrongPartition(SlotRange owned) {
        super(describe(owned), null, false, false);
    }

    /**
     * Returns {@code rowKey} unchanged, or throws this exception if the row belongs to slots that the partition does
     * not own.
     */
    public static byte[] check(byte[] rowKey, SlotRange owned) {
        int bucket = RowLayout.bucketOf(rowKey);
        if (bucket < owned.firstBucket() || bucket > owned.lastBucket()) {
            throw new WrongPartition(owned);
        }
        return rowKey;
    }

    /** Throws this exception unless the partition owns all of the needed slots. */
    public static void check(SlotRange needed, SlotRange owned) {
        if (!owned.contains(needed)) {
            throw new WrongPartition(owned);
        }
    }

    public static String describe(SlotRange owned) {
        return "the table is being split, and the partition now owns the slots " + owned.first() + " to "
                + owned.last();
    }
}

package io.aitta.tools.transfer;

/**
 * Counts the rows that a {@link Pump} has moved. Consecutive rows with the same origin count once.
 *
 * @param leftOut rows that the sink did not need, because their keys existed or had expired
 * @param bytes the size of the keys and values that were written
 */
public record Totals(long written, long leftOut, long failed, long bytes) {
    public static final Totals NONE = new Totals(0, 0, 0, 0);
    static final Totals WRITTEN = new Totals(1, 0, 0, 0);
    static final Totals LEFT_OUT = new Totals(0, 1, 0, 0);
    public static final Totals FAILED = new Totals(0, 0, 1, 0);

    public long rows() {
        return written + leftOut + failed;
    }

    public Totals plus(Totals more) {
        return new Totals(written + more.written, leftOut + more.leftOut, failed + more.failed, bytes + more.bytes);
    }

    public Totals minus(Totals less) {
        return new Totals(written - less.written, leftOut - less.leftOut, failed - less.failed, bytes - less.bytes);
    }
}

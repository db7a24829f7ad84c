package io.aitta.kv;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;
import java.util.function.BiPredicate;

/**
 * The rows that the operations of one log entry read and write, and the one place that limits their work. An operation
 * that exceeds a limit is aborted with {@link LimitExceeded} at once, whatever it was doing. One that touches a row of
 * another partition is aborted with {@link WrongPartition}.
 */
final class MeteredRows implements RowReader, RowLayout.Writer {

    /** Aborts an operation as a whole: unlike {@link Rejected}, a transaction does not catch it. */
    static final class LimitExceeded extends RuntimeException {
        private static final long serialVersionUID = 1L;

        final ErrorReason reason;

        LimitExceeded(String what, long limit) {
            this(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "the request would " + what + " more than " + limit
                            + " bytes (aitta.limits.request-bytes); split it");
        }

        LimitExceeded(ErrorReason reason, String message) {
            super(message, null, false, false);
            this.reason = reason;
        }
    }

    /** Once an entry's scripts have run this long, further operations wait, so that the earlier ones get their responses. */
    private static final long ENTRY_SCRIPT_NANOS = 50_000_000;

    private static final long ENTRY_NANOS = 300_000_000;

    /** Optional work stops after this long, whatever the time limit is. */
    private static final long OPTIONAL_WORK_NANOS = 1_000_000_000;

    /** A longer time between two checks is a pause of the process or the disk, which must not abort an operation. */
    private static final long MAX_STEP_NANOS = 200_000_000;

    /** A write may read this much, however low its other limits are. It bounds how long the partition is busy with it. */
    static final int MIN_READ_BYTES = 64 << 20;

    /** Optional work stops at this size of an operation's changes. */
    static final int OPTIONAL_LOG_BYTES = 250_000;

    /** What a written row counts in addition to its key and its value, because it is several objects. */
    static final int ROW_OVERHEAD = 64;

    /** An operation claims {@link WorkMemory} in these steps. The first is free, so that a small one never waits. */
    private static final int STEP_BYTES = 2 << 20;

    /** Replaces {@link #STEP_BYTES} after {@link #claimEarly}. With 4,000 primaries, the free steps take 16 MiB. */
    private static final int SHORT_STEP_BYTES = 4 << 10;

    private final WorkMemory.Claim memory;
    private final RowBatch batch = new RowBatch();
    private final RowReader view;
    private final SlotRange slots;
    private final TimeLimit timeLimit;

    private int maxBytes = SizeLimits.DEFAULT_REQUEST;
    private boolean isRead;

    /** What the current operation may still hold before it claims more. */
    private long grantedBytes = STEP_BYTES;

    private boolean claimsEarly;

    private long readBytes;
    private long rowBytes;
    private long logBytes;

    private long readBytesAtSavepoint;
    private long rowBytesAtSavepoint;
    private long logBytesAtSavepoint;
    private long checkedNanos;
    private long busyNanos;
    private long busyNanosAtSavepoint;
    private long scriptNanos;
    private long busyNanosBeforeScript;
    private int rowsAtSavepoint;

    /** The extra time that the scripts of the current operation have earned: see {@link TimeLimit}. */
    private long earnedNanos;

    private Optional<String> growthRejection = Optional.empty();

    /** @param base the rows before this entry */
    MeteredRows(RowReader base, SlotRange slots, TimeLimit timeLimit, WorkMemory.Claim memory) {
        this.memory = memory;
        this.timeLimit = timeLimit;
        checkedNanos = timeLimit.clock().getAsLong();
        this.slots = slots;
        view = batch.over(base);
    }

    RuntimeException timeLimitExceeded() {
        return timeLimit.exceeded(earnedNanos);
    }

    /** The limit for the changes of the current operation. */
    int maxBytes() {
        return maxBytes;
    }

    RowBatch batch() {
        return batch;
    }

    /** For a read: each row repeats its key, so a reply of the maximum size may need several times as many bytes of rows. */
    void allowAnyReads() {
        isRead = true;
    }

    /**
     * Lets all operations of the entry together hold only {@link #SHORT_STEP_BYTES} without claiming {@link WorkMemory}. Must
     * be called before the first operation.
     */
    void claimEarly() {
        claimsEarly = true;
        grantedBytes = SHORT_STEP_BYTES;
    }

    /** Starts the next operation. */
    void savepoint(int operationBytes) {
        maxBytes = operationBytes;
        if (!claimsEarly) {
            grantedBytes = STEP_BYTES;
        }
        batch.savepoint();
        readBytesAtSavepoint = readBytes;
        rowBytesAtSavepoint = rowBytes;
        logBytesAtSavepoint = logBytes;
        busyNanosAtSavepoint = busyNanos;
        rowsAtSavepoint = batch.size();
        earnedNanos = 0;
    }

    /** Undoes the writes of the current operation. Its reads still count, since they took time. */
    void rollBack() {
        batch.rollBack();
        rowBytes = rowBytesAtSavepoint;
        logBytes = logBytesAtSavepoint;
    }

    /** The size of the written rows, with their keys. */
    long rowBytes() {
        return rowBytes;
    }

    /** The size of the changes in the log entry. */
    long logBytes() {
        return logBytes;
    }

    /** The size of the changes of the current operation. */
    long operationLogBytes() {
        return logBytes - logBytesAtSavepoint;
    }

    /** Whether the entry has used so much time or memory that further operations should wait for the next one. */
    boolean isExhausted() {
        return readBytes + rowBytes >= SizeLimits.ENTRY_WORK
                || scriptNanos >= ENTRY_SCRIPT_NANOS
                || busyNanos >= ENTRY_NANOS;
    }

    /** Whether the current operation alone has used up the time of an entry. */
    boolean isOperationSlow() {
        return usedNanos() >= ENTRY_NANOS;
    }

    /** Whether the current operation has enough budget left for optional work. */
    boolean hasHeadroom() {
        return readBytes - readBytesAtSavepoint < MIN_READ_BYTES / 4
                && logBytes - logBytesAtSavepoint < OPTIONAL_LOG_BYTES
                && usedNanos() < Math.min(nanosLeft(), OPTIONAL_WORK_NANOS);
    }

    /** Whether the current operation has used less than half of its read limit. */
    boolean hasReadLessThanHalf() {
        return readBytes - readBytesAtSavepoint < Math.max(MIN_READ_BYTES, maxBytes) / 2;
    }

    private long usedNanos() {
        return busyNanos - busyNanosAtSavepoint;
    }

    private long nanosLeft() {
        return timeLimit.nanos() + earnedNanos - usedNanos();
    }

    void checkTime() {
        long now = timeLimit.clock().getAsLong();
        busyNanos += Math.min(now - checkedNanos, MAX_STEP_NANOS);
        checkedNanos = now;
        if (nanosLeft() < 0) {
            throw timeLimitExceeded();
        }
    }

    /** Returns how long a script may run, in nanoseconds. The caller must call {@link #countScriptTime} afterwards. */
    long beginScript() {
        checkTime();
        busyNanosBeforeScript = busyNanos;
        return nanosLeft();
    }

    /** Called after each command of a script. Returns how much longer the script may run now, in nanoseconds. */
    long earnScriptTime() {
        long more = Math.max(0, timeLimit.earnedNanos(batch.size() - rowsAtSavepoint) - earnedNanos);
        earnedNanos += more;
        return more;
    }

    /** A script may compute for long between two checks, so it measures its own time. */
    void countScriptTime(long nanos) {
        scriptNanos += nanos;
        busyNanos = Math.max(busyNanos, busyNanosBeforeScript + nanos);
        checkedNanos = timeLimit.clock().getAsLong();
    }

    void rejectGrowth(Optional<String> reason) {
        growthRejection = reason;
    }

    void requireDiskSpace() {
        if (growthRejection.isPresent()) {
            throw new LimitExceeded(ErrorReason.DISK_FULL, growthRejection.get());
        }
    }

    void countLogged(int bytes) {
        logBytes += bytes;
        requireWritable(logBytes - logBytesAtSavepoint);
    }

    private void countRead(byte[] key, byte[] rowOrNull) {
        checkTime();
        int bytes = key.length + (rowOrNull == null ? 0 : rowOrNull.length);
        readBytes += bytes;
        if (!isRead && readBytes - readBytesAtSavepoint > Math.max(MIN_READ_BYTES, maxBytes)) {
            throw new LimitExceeded("read", Math.max(MIN_READ_BYTES, maxBytes));
        }
        if (bytes > STEP_BYTES) {
            hold(bytes);
        }
    }

    /** Lets bytes that were just read count for the entry, but not against the limits of the current operation. */
    void exemptFromReadLimit(int bytes) {
        readBytesAtSavepoint += bytes;
    }

    private void countWritten(int bytes) {
        rowBytes += bytes + ROW_OVERHEAD;
        requireWritable(rowBytes - rowBytesAtSavepoint);
        hold(bytes + ROW_OVERHEAD);
    }

    /** Aborts an operation that has buffered more than it could write, before that takes more memory. */
    void requireWritable(long bytes) {
        if (bytes > maxBytes) {
            throw new LimitExceeded("change", maxBytes);
        }
    }

    /** See {@link KeySpace#hold}. */
    void hold(long bytes) {
        long left = grantedBytes - bytes;
        if (left < 0) {
            int step = claimsEarly ? SHORT_STEP_BYTES : STEP_BYTES;
            memory.add(step - left);
            left = step;
        }
        grantedBytes = left;
    }

    @Override
    public byte[] get(byte[] key) {
        byte[] row = view.get(WrongPartition.check(key, slots));
        countRead(key, row);
        return row;
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        return view.visit(WrongPartition.check(from, slots), to, reverse, (key, row) -> {
            countRead(key, row);
            return visitor.test(key, row);
        });
    }

    @Override
    public Failure corrupt(String evidence) {
        return view.corrupt(evidence);
    }

    @Override
    public void put(byte[] key, byte[] row) {
        countWritten(key.length + row.length);
        batch.put(WrongPartition.check(key, slots), row);
    }

    @Override
    public void delete(byte[] key) {
        countWritten(key.length);
        batch.delete(WrongPartition.check(key, slots));
    }

    @Override
    public void deleteRange(byte[] from, byte[] to) {
        countWritten(from.length + to.length);
        batch.deleteRange(WrongPartition.check(from, slots), to);
    }
}

package io.aitta.kv.space;

import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.RowBatch;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.v1.ErrorReason;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The rows that the operations of one log entry read and write, and the one place that limits their work. An operation
 * that exceeds a limit is aborted with {@link LimitExceeded} at once, whatever it was doing. One that touches a row of
 * another partition is aborted with {@link WrongPartition}, and one that touches a locked row with {@link KeyLocked}.
 *
 * <p>The limits bound an operation's time, its changes and its memory. The data that it only passes over has no limit, because no
 * client can split a search through a list.
 */
public final class MeteredRows implements RowReader, RowLayout.Writer {

    /** Aborts an operation as a whole: unlike {@link Rejected}, a transaction does not catch it. */
    public static final class LimitExceeded extends RuntimeException {
        private static final long serialVersionUID = 1L;

        public final ErrorReason reason;
        private final String message;

        public LimitExceeded(ErrorReason reason, String message) {
            super(message, null, false, false);
            this.reason = reason;
            this.message = message;
        }

        /** Never null, unlike the message of other exceptions. */
        @Override
        public String getMessage() {
            return message;
        }
    }

    /**
     * How the limits of one attempt differ from those of an operation that runs only once.
     *
     * @param spentNanos the part of the time limit that earlier attempts have used
     * @param maxNanos how long the attempt may run at most, whatever time its scripts earn
     */
    public record Allowance(long spentNanos, long maxNanos) {
        static final Allowance WHOLE = new Allowance(0, Long.MAX_VALUE);

        /** How long the attempt may run in all, in nanoseconds, once its scripts have earned {@code earnedNanos}. */
        public long nanos(TimeLimit limit, long earnedNanos) {
            return Math.min(limit.nanos() + earnedNanos - spentNanos, maxNanos);
        }
    }

    /**
     * Once an entry's scripts have run this long, further operations wait for the next entry, so that the responses of
     * the earlier operations are not delayed further.
     */
    private static final long ENTRY_SCRIPT_NANOS = 50_000_000;

    private static final long ENTRY_NANOS = 300_000_000;

    /** Optional work stops after this long, whatever the time limit is. */
    private static final long OPTIONAL_WORK_NANOS = 1_000_000_000;

    /**
     * The most time that is counted between two calls of {@link #checkTime}. A longer gap is a pause of the process or
     * a stall of the disk, which must not make an operation exceed its time limit.
     */
    private static final long MAX_INTERVAL_NANOS = 200_000_000;

    /** A visit reads the clock only once for this many bytes of rows, because the clock costs a tenth of a small row. */
    private static final int UNTIMED_BYTES = 1 << 10;

    /** Optional work stops when the operation has read this many bytes. */
    public static final int OPTIONAL_READ_BYTES = 16 << 20;

    /** Optional work, such as the removal of expired keys, stops when the operation's changes reach this many bytes. */
    public static final int OPTIONAL_LOG_BYTES = 250_000;

    /**
     * The bytes that are counted for a written row in addition to its key and its value, for the overhead of its Java
     * objects.
     */
    public static final int ROW_OVERHEAD = 64;

    /**
     * An operation claims {@link WorkMemory} in increments of this size. The first increment needs no claim, so that a
     * small operation never waits for memory.
     */
    private static final int INCREMENT_BYTES = 2 << 20;

    /**
     * Replaces {@link #INCREMENT_BYTES} if an entry claims early. With 4,000 primaries, the unclaimed increments take 16
     * MiB.
     */
    private static final int SHORT_INCREMENT_BYTES = 4 << 10;

    private final WorkMemory.Claim memory;
    private final RowBatch batch = new RowBatch();
    private final RowReader view;
    private final SlotRange slots;
    private final TimeLimit timeLimit;
    private final boolean claimsEarly;
    private final Optional<String> growthRejection;

    private Allowance allowance = Allowance.WHOLE;
    private LockedKeys locked = LockedKeys.NONE;
    private int maxBytes = SizeLimits.DEFAULT_REQUEST;

    /** How many more bytes the current operation may {@link #hold} before it must claim more {@link WorkMemory}. */
    private long grantedBytes;

    /** The sum of all {@link #hold} calls, without the memory that is free for reuse. */
    private long totalHeldBytes;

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

    /** The number of rows in the {@link Draft}s of the current operation. */
    private long draftedRows;

    /** The extra time that the scripts of the current operation have earned: see {@link TimeLimit}. */
    private long earnedNanos;

    /** See {@link #countDiskTime}. */
    private boolean countsDiskTime;

    /** Whether the time since {@link #checkedNanos} counts as {@link #diskNanos}. */
    private boolean isReading;

    /** How long the current operation has waited for rows; 0 unless {@link #countsDiskTime}. */
    private long diskNanos;

    private MeteredRows(
            RowReader base,
            SlotRange slots,
            TimeLimit timeLimit,
            WorkMemory.Claim memory,
            boolean claimsEarly,
            Optional<String> growthRejection) {
        this.memory = memory;
        this.timeLimit = timeLimit;
        this.slots = slots;
        this.claimsEarly = claimsEarly;
        this.growthRejection = growthRejection;
        grantedBytes = claimsEarly ? SHORT_INCREMENT_BYTES : INCREMENT_BYTES;
        checkedNanos = timeLimit.clock().getAsLong();
        view = batch.over(base);
    }

    /** The rows of a read-only request. */
    public static MeteredRows ofRead(RowReader rows, SlotRange slots, TimeLimit timeLimit, WorkMemory.Claim memory) {
        return new MeteredRows(rows, slots, timeLimit, memory, false, Optional.empty());
    }

    /**
     * @param base the rows before this entry
     * @param claimsEarly whether all operations of the entry together may hold only {@link #SHORT_INCREMENT_BYTES} without
     *     claiming {@link WorkMemory}
     * @param growthRejection the message with which {@link #requireDiskSpace} fails; empty if no disk is nearly full
     */
    public static MeteredRows ofEntry(
            RowReader base,
            SlotRange slots,
            TimeLimit timeLimit,
            WorkMemory.Claim memory,
            boolean claimsEarly,
            Optional<String> growthRejection) {
        return new MeteredRows(base, slots, timeLimit, memory, claimsEarly, growthRejection);
    }

    public SlotRange slots() {
        return slots;
    }

    public LockedKeys locked() {
        return locked;
    }

    /** Sets the keys that the following operations must not touch. */
    public void respect(LockedKeys next) {
        locked = next;
    }

    /**
     * Writes the rows of a change that the table's coordinator has committed. The change counts toward the size of the
     * entry, but no limit applies, because a committed change cannot be rejected.
     */
    public void writeCommitted(Change change, int loggedBytes) {
        logBytes += loggedBytes;
        RowLayout.write(change, new RowLayout.Writer() {
            @Override
            public void put(byte[] key, byte[] row) {
                rowBytes += key.length + row.length + ROW_OVERHEAD;
                batch.put(key, row);
            }

            @Override
            public void delete(byte[] key) {
                rowBytes += key.length + ROW_OVERHEAD;
                batch.delete(key);
            }

            @Override
            public void deleteRange(byte[] from, byte[] to) {
                rowBytes += from.length + to.length + ROW_OVERHEAD;
                batch.deleteRange(from, to);
            }
        });
    }

    /** Returns {@code rowKey} unchanged, unless the row belongs to another partition or is locked. */
    private byte[] checked(byte[] rowKey) {
        return locked.check(WrongPartition.check(rowKey, slots));
    }

    /** Returns {@code from} unchanged, unless the range begins in another partition or has a locked row. */
    private byte[] checked(byte[] from, byte[] to) {
        locked.checkRange(WrongPartition.check(from, slots), to);
        return from;
    }

    public RequestWatch watch() {
        return timeLimit.watch();
    }

    RuntimeException timeLimitExceeded() {
        return timeLimit.exceeded(earnedNanos, diskNanos);
    }

    /** The size limit for the changes of the current operation, and for a bitmap that it reads at once, in bytes. */
    public int maxBytes() {
        return maxBytes;
    }

    /** Sets {@link #maxBytes} for a read, which has no savepoint. */
    public void limitTo(int operationBytes) {
        maxBytes = operationBytes;
    }

    public RowBatch batch() {
        return batch;
    }

    /**
     * Starts the next operation, whose changes may take up to {@code operationBytes}. {@link #rollBack} returns to this
     * point.
     */
    public void savepoint(int operationBytes) {
        maxBytes = operationBytes;
        grantedBytes = claimsEarly ? Math.min(grantedBytes, SHORT_INCREMENT_BYTES) : INCREMENT_BYTES;
        batch.savepoint();
        readBytesAtSavepoint = readBytes;
        rowBytesAtSavepoint = rowBytes;
        logBytesAtSavepoint = logBytes;
        busyNanosAtSavepoint = busyNanos;
        rowsAtSavepoint = batch.size();
        draftedRows = 0;
        earnedNanos = 0;
        countsDiskTime = false;
        isReading = false;
        diskNanos = 0;
    }

    /** Sets the limits of the following operations. The time since the last operation does not count against them. */
    public void allow(Allowance next) {
        allowance = next;
        earnedNanos = 0;
        checkedNanos = timeLimit.clock().getAsLong();
    }

    /** The extra time that the scripts of the current or the last operation have earned, in nanoseconds. */
    public long earnedNanos() {
        return earnedNanos;
    }

    /**
     * Declares that the current operation may wait for a slow disk. The time of its reads is then measured, and must
     * stay within the time limit, whatever extra time its scripts earn.
     */
    public void countDiskTime() {
        countsDiskTime = true;
    }

    /** Undoes the writes of the current operation. Its reads still count, since they took time. */
    public void rollBack() {
        batch.rollBack();
        rowBytes = rowBytesAtSavepoint;
        logBytes = logBytesAtSavepoint;
    }

    /** The size of the written rows, with their keys. */
    public long rowBytes() {
        return rowBytes;
    }

    /** The size of the changes in the log entry. */
    public long logBytes() {
        return logBytes;
    }

    /** The size of the changes of the current operation. */
    public long operationLogBytes() {
        return logBytes - logBytesAtSavepoint;
    }

    /** Whether the entry has used so much time or memory that further operations should wait for the next one. */
    public boolean isExhausted() {
        return readBytes + rowBytes >= SizeLimits.ENTRY_WORK
                || scriptNanos >= ENTRY_SCRIPT_NANOS
                || busyNanos >= ENTRY_NANOS;
    }

    /** Whether the current operation alone has used up the time of an entry. */
    public boolean isOperationSlow() {
        return usedNanos() >= ENTRY_NANOS;
    }

    /** Whether the current operation has enough budget left for optional work. */
    public boolean hasHeadroom() {
        return readBytes - readBytesAtSavepoint < OPTIONAL_READ_BYTES
                && logBytes - logBytesAtSavepoint < OPTIONAL_LOG_BYTES
                && usedNanos() < Math.min(nanosLeft(), OPTIONAL_WORK_NANOS);
    }

    /** Whether the current operation may read more rows to restore the shape of an index. */
    public boolean mayReadForIndex() {
        return readBytes - readBytesAtSavepoint < 2L * OPTIONAL_READ_BYTES;
    }

    private long usedNanos() {
        return busyNanos - busyNanosAtSavepoint;
    }

    private long nanosLeft() {
        return allowance.nanos(timeLimit, earnedNanos) - usedNanos();
    }

    void checkTime() {
        long now = timeLimit.clock().getAsLong();
        long increment = Math.min(now - checkedNanos, MAX_INTERVAL_NANOS);
        busyNanos += increment;
        checkedNanos = now;
        if (isReading) {
            isReading = false;
            diskNanos += increment;
            if (diskNanos > timeLimit.nanos()) {
                throw timeLimitExceeded();
            }
        }
        if (nanosLeft() < 0) {
            throw timeLimitExceeded();
        }
    }

    /** Starts to measure the time of a read from the store. The next {@link #checkTime} ends the measurement. */
    private void beginRead() {
        if (countsDiskTime) {
            checkTime();
            isReading = true;
        }
    }

    /**
     * Returns how long a script may run, in nanoseconds. The result follows the setting, and is thread-safe. The caller
     * must call {@link #countScriptTime} afterwards.
     */
    LongSupplier beginScript() {
        checkTime();
        busyNanosBeforeScript = busyNanos;
        var limit = timeLimit;
        var allowed = allowance;
        long earned = earnedNanos;
        long used = usedNanos();
        return () -> allowed.nanos(limit, earned) - used;
    }

    /** Called after each command of a script. Returns how much longer the script may run now, in nanoseconds. */
    long earnScriptTime() {
        long leftBefore = nanosLeft();
        earnedNanos = Math.max(earnedNanos, timeLimit.earnedNanos(batch.size() - rowsAtSavepoint + draftedRows));
        timeLimit.watch().onEarned(earnedNanos);
        return nanosLeft() - leftBefore;
    }

    /**
     * Records the duration of a script. The script measures that itself, because it may compute for longer than
     * {@link #MAX_INTERVAL_NANOS} without a call of {@link #checkTime}.
     */
    void countScriptTime(long nanos) {
        scriptNanos += nanos;
        busyNanos = Math.max(busyNanos, busyNanosBeforeScript + nanos);
        checkedNanos = timeLimit.clock().getAsLong();
    }

    /** The message with which operations that add data are rejected; empty if no disk is nearly full. */
    public Optional<String> growthRejection() {
        return growthRejection;
    }

    void requireDiskSpace() {
        if (growthRejection.isPresent()) {
            throw new LimitExceeded(ErrorReason.DISK_FULL, growthRejection.get());
        }
    }

    /** Counts a {@link Draft} like written rows, or with negative numbers no longer counts it. */
    public void countDrafted(long rows, long bytes) {
        draftedRows += rows;
        rowBytes += bytes;
        requireWritable(rowBytes - rowBytesAtSavepoint);
    }

    public void countLogged(int bytes) {
        logBytes += bytes;
        requireWritable(logBytes - logBytesAtSavepoint);
    }

    /**
     * Counts a row, and claims memory for a large one.
     *
     * @param heldBytes the memory that was claimed for earlier rows, which this row replaces
     * @return the memory that is claimed now
     */
    private int countRead(byte[] key, byte @Nullable [] rowOrNull, int heldBytes) {
        int bytes = key.length + (rowOrNull == null ? 0 : rowOrNull.length);
        readBytes += bytes;
        if (bytes <= Math.max(INCREMENT_BYTES, heldBytes)) {
            return heldBytes;
        }
        hold(bytes - heldBytes);
        return bytes;
    }

    private void countWritten(int bytes) {
        rowBytes += bytes + ROW_OVERHEAD;
        requireWritable(rowBytes - rowBytesAtSavepoint);
        hold(bytes + ROW_OVERHEAD);
    }

    /**
     * Aborts the current operation if {@code bytes} exceeds its size limit. Callers that buffer writes check early,
     * before the buffer takes more memory.
     */
    public void requireWritable(long bytes) {
        if (bytes > maxBytes) {
            throw new LimitExceeded(
                    ErrorReason.REQUEST_TOO_LARGE,
                    "the request would change more than " + maxBytes
                            + " bytes (aitta.limits.request-bytes); split it, or raise that limit");
        }
    }

    /** See {@link KeySpace#hold}. */
    void hold(long bytes) {
        long left = grantedBytes - bytes;
        if (left < 0) {
            int increment = claimsEarly ? SHORT_INCREMENT_BYTES : INCREMENT_BYTES;
            memory.add(increment - left);
            left = increment;
        }
        grantedBytes = left;
        totalHeldBytes += bytes;
    }

    /**
     * Runs a command whose reply the caller drops before it holds more memory. Unless the command has written rows, the
     * following commands reuse its memory, so the claim of a script is that of its largest read.
     */
    public <T> T reusingMemory(Supplier<T> command) {
        long heldBefore = totalHeldBytes;
        long rowBytesBefore = rowBytes;
        long logBytesBefore = logBytes;
        T reply = command.get();
        if (rowBytes == rowBytesBefore && logBytes == logBytesBefore) {
            grantedBytes += totalHeldBytes - heldBefore;
            totalHeldBytes = heldBefore;
        }
        return reply;
    }

    @Override
    public byte @Nullable [] get(byte[] key) {
        beginRead();
        byte[] row = view.get(checked(key));
        checkTime();
        countRead(key, row, 0);
        return row;
    }

    @Override
    public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
        beginRead();
        // A visitor accounts for the rows that it keeps, so the visit itself needs memory only for its largest row.
        int[] heldBytes = {0};
        long[] checkAtBytes = {readBytes};
        boolean isStopped = view.visit(checked(from, to), to, reverse, (key, row) -> {
            if (isReading || readBytes + row.length >= checkAtBytes[0]) {
                checkTime();
                checkAtBytes[0] = readBytes + UNTIMED_BYTES;
            }
            heldBytes[0] = countRead(key, row, heldBytes[0]);
            boolean continues = visitor.test(key, row);
            beginRead();
            return continues;
        });
        if (isReading) {
            checkTime();
        }
        return isStopped;
    }

    @Override
    public byte[] lowerBound(byte[] from) {
        return view.lowerBound(from);
    }

    @Override
    public Failure corrupt(String evidence) {
        return view.corrupt(evidence);
    }

    @Override
    public void put(byte[] key, byte[] row) {
        countWritten(key.length + row.length);
        batch.put(checked(key), row);
    }

    @Override
    public void delete(byte[] key) {
        countWritten(key.length);
        batch.delete(checked(key));
    }

    @Override
    public void deleteRange(byte[] from, byte[] to) {
        countWritten(from.length + to.length);
        batch.deleteRange(checked(from, to), to);
    }
}

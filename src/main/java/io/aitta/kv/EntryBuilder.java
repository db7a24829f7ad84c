package io.aitta.kv;

import com.google.protobuf.Parser;
import io.aitta.common.HeapShare;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.EffectsCodec;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.LoadedRun;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Published;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.record.v1.SessionUpdate;
import java.util.List;
import java.util.NavigableMap;
import java.util.function.Supplier;

/**
 * The log entry that is being filled: it collects the writes of operations, and decides what still fits. An operation
 * goes in by {@link #execute} and then {@link #keep}, so that its size is known before the entry accepts it.
 *
 * <p>Guarantee: the operation of an otherwise empty entry always fits. So every request makes progress, however large
 * its operations are. Not thread-safe.
 */
public final class EntryBuilder {
    /** @param maxBytes the target size, which {@link Evaluator#evaluate(List, long, long, int)} explains */
    public record Capacity(long maxBytes, int maxOperations) {}

    /** The approximate heap size of the objects of a {@link Change}, in addition to its serialized size. */
    private static final int CHANGE_OVERHEAD = 200;

    private final LogTail before;
    private final Capacity capacity;
    private final WorkMemory.Claim claim;
    private final MeteredRows rows;
    private final WriteView keys;
    private final OperationRunner runner;
    private final Waiters waiters;
    private final long timestampMillis;
    private final Effects.Builder effects = Effects.newBuilder();

    /** The number of operations of requests that have an outcome in this entry. */
    private int operations;

    /**
     * The size of this entry's outcomes, which stay in memory until the commit, plus the overhead of its session
     * records.
     */
    private long outcomeBytes;

    private boolean hasDelivery;
    private boolean hasRemoval;

    /**
     * @param keys the primary's view of the partition as of {@code before}
     * @param claim the claim of the rows of {@code keys}, which the entry then owns
     * @param waiters are told about the writes that the entry keeps
     */
    EntryBuilder(
            LogTail before,
            Capacity capacity,
            WriteView keys,
            WorkMemory.Claim claim,
            OperationRunner runner,
            Waiters waiters) {
        this.before = before;
        this.capacity = capacity;
        this.keys = keys;
        this.claim = claim;
        this.runner = runner;
        this.waiters = waiters;
        rows = keys.rows();
        timestampMillis = keys.clockMillis();
    }

    /**
     * An entry of a table's coordinator, whose operations see the whole table as one partition. Every write reads the old
     * row, as in a partition with collections.
     *
     * @param tail the state of the coordinator's own log
     * @param rows the rows of all partitions, which use {@code claim}
     * @param imports see {@link io.aitta.kv.space.KeySpace#followingByPartition}
     */
    public static EntryBuilder ofTable(
            LogTail tail,
            Capacity capacity,
            MeteredRows rows,
            WorkMemory.Claim claim,
            LogClock clock,
            EvaluatorSettings settings,
            Supplier<NavigableMap<Integer, Following>> imports) {
        var before = new LogTail(SlotRange.ALL, tail.position(), tail.revision(), true, tail.following());
        var keys = WriteView.ofTurn(rows, before, clock, settings, imports);
        var runner = new OperationRunner(
                settings.commands(),
                keys,
                Deferral.NEVER,
                before.nextPosition(),
                false,
                () -> SealLevel.SEAL_LEVEL_NONE);
        return new EntryBuilder(
                before,
                capacity,
                keys,
                claim,
                runner,
                new Waiters(settings.heap().pool(HeapShare.WAITERS)));
    }

    /** The revision of the last write that the entry has kept, or the revision before the entry. */
    public long revision() {
        return keys.revision();
    }

    /** Makes the following writes get versions above {@code revision}. Must be called between operations. */
    public void raiseRevision(long revision) {
        keys.begin(0);
        keys.writes().raiseRevision(revision);
        keys.commit();
    }

    /** See {@link LogTail#position}. */
    long position() {
        return before.nextPosition();
    }

    SlotRange slots() {
        return before.slots();
    }

    /** The time at which the entry was begun, and at which all its sessions count as used. */
    long timestampMillis() {
        return timestampMillis;
    }

    /** The effects that are not changes of keys can be added here. */
    public Effects.Builder effects() {
        return effects;
    }

    /** The keys as the entry's operations see them. */
    WriteView keys() {
        return keys;
    }

    /** Parses bytes that have come from the store. */
    <T> T parse(Parser<T> parser, byte[] bytes) {
        return rows.parse(parser, bytes);
    }

    // ---- the current operation ----------------------------------------------------------------------------------

    CommandTable commands() {
        return runner.commands;
    }

    /** See {@link OperationRunner#run}. */
    public Execution execute(Operation operation, boolean mayDefer) {
        var execution = runner.run(operation, mayDefer);
        if (!(execution instanceof Execution.Completed) && isEmpty()) {
            // Release the memory now, or two large operations could each hold what the other needs.
            claim.close();
        }
        return execution;
    }

    /** See {@link OperationRunner#reject}. */
    public Execution reject(Operation operation, Outcome rejection, boolean mayDefer) {
        return runner.reject(operation, rejection, mayDefer);
    }

    /** A view of the changes of the current operation. */
    public List<Change> ownChanges() {
        return keys.writes().ownChanges();
    }

    boolean hasWritten() {
        return keys.hasWritten();
    }

    /** Whether the current operation has taken so long that its request would time out if it had to run again. */
    boolean isOperationSlow() {
        return rows.isOperationSlow();
    }

    /**
     * Whether the current operation should stop now, if it is one that may stop at any point, such as the removal of
     * expired keys.
     */
    boolean shouldYield() {
        return keys.shouldYield();
    }

    public void rollBack() {
        keys.rollBack();
    }

    /** Keeps the writes of the current operation, without checking that they fit. */
    void commit() {
        if (!waiters.isEmpty()) {
            waiters.changed(keys.writes().ownChanges());
        }
        keys.commit();
    }

    // ---- outcomes -----------------------------------------------------------------------------------------------

    /** Adds the outcome of an operation that has no writes, if it fits. */
    public Verdict answer(Outcome outcome) {
        return answer(outcome.toByteArray());
    }

    public Verdict answer(byte[] outcome) {
        return admit(outcome.length) ? new Verdict.Answered(outcome, false) : Delayed.ENTRY_FULL;
    }

    /** The verdict for an operation that has failed or was delayed. */
    Verdict answerUnsuccessful(Execution execution) {
        return execution instanceof Delayed delayed ? delayed : answer(((Execution.Failed) execution).rejection());
    }

    /**
     * Adds the writes of the current operation and its outcome if they fit, and undoes the writes otherwise.
     *
     * @param overheadBytes what the caller is going to add to the entry for this operation, apart from the outcome
     * @return whether they fit
     */
    public boolean keep(byte[] outcome, int overheadBytes) {
        boolean fits = admit((long) outcome.length + overheadBytes);
        if (fits) {
            commit();
        } else {
            rollBack();
        }
        return fits;
    }

    private boolean admit(long moreBytes) {
        long bytes = outcomeBytes + moreBytes;
        // A slow script may exceed the target size, because its request would time out if it had to run again in the
        // next entry.
        long limit = isOperationSlow() ? Math.max(capacity.maxBytes, 2L * rows.maxBytes()) : capacity.maxBytes;
        if (!isEmpty() && rows.logBytes() + bytes > limit) {
            return false;
        }
        outcomeBytes = bytes;
        operations++;
        return true;
    }

    /** Whether an operation of this size fits, before it has run. */
    boolean fits(long moreBytes) {
        return isEmpty() || bytes() + moreBytes <= capacity.maxBytes;
    }

    /** Adds the outcome of an operation that cannot be undone, whether or not the outcome fits. */
    Verdict answerRegardless(Outcome outcome) {
        byte[] encoded = outcome.toByteArray();
        outcomeBytes += encoded.length;
        operations++;
        return new Verdict.Answered(encoded, false);
    }

    /** Adds the rows of a load, which later operations of this primary see only after the store has applied them. */
    void addRun(LoadedRun run) {
        effects.setRun(run.getRows());
        outcomeBytes += run.getRows().size();
        if (run.hasRequestWindows()) {
            effects.setRequestWindows(run.getRequestWindows());
        }
        if (run.getHasCollections()) {
            keys.expectCollections();
        }
    }

    /** What the partition's seal rejects now. */
    SealLevel sealLevel() {
        return runner.sealLevel();
    }

    /** Counts the bytes that the session of a lane adds to the entry. */
    void countSessionOverhead(int bytes) {
        outcomeBytes += bytes;
    }

    /** Counts the result of a waiter. */
    void countDelivery(byte[] outcome) {
        hasDelivery = true;
        outcomeBytes += outcome.length + SessionTable.OUTCOME_OVERHEAD;
    }

    /** Records that the entry begins with a removal of expired keys that has done some work. */
    void countRemoval() {
        hasRemoval = true;
    }

    // ---- the size -----------------------------------------------------------------------------------------------

    boolean isEmpty() {
        return !hasOutcomes() && !hasRemoval;
    }

    public boolean hasOutcomes() {
        return operations > 0 || hasDelivery;
    }

    boolean hasDelivery() {
        return hasDelivery;
    }

    boolean hasRemoval() {
        return hasRemoval;
    }

    boolean isFull() {
        return operations >= capacity.maxOperations
                || !effects.getRun().isEmpty()
                || rows.isExhausted()
                || bytes() > capacity.maxBytes;
    }

    /** The size of the changes and outcomes so far, including the changes of the current operation. */
    long bytes() {
        return rows.logBytes() + outcomeBytes;
    }

    // ---- the end ------------------------------------------------------------------------------------------------

    /**
     * A complete entry.
     *
     * @param tail the partition's state after the entry
     * @param sessions the changes of the write sessions, which are also in {@code effects}
     */
    public record Built(Effects.Builder effects, LogTail tail, List<SessionUpdate> sessions) {}

    /** See {@link OperationRunner#bugs}. */
    public List<RuntimeException> bugs() {
        return runner.bugs();
    }

    /** Whether the operations so far have neither changed nor published anything. */
    public boolean isWithoutEffect() {
        return changes().isEmpty() && keys.writes().published().isEmpty();
    }

    /** All changes of the entry. */
    public List<Change> changes() {
        return keys.writes().changes();
    }

    /**
     * Completes the entry with the changes of the sessions.
     *
     * @param endMillis the time in the log, which operations may have advanced beyond {@link #timestampMillis}
     */
    public Built build(SessionTable sessions, long endMillis) {
        runner.checkNoneIsOpen();
        Invariant.check(
                keys.revision() >= before.revision(),
                "an entry lowers the revision from %d to %d",
                before.revision(),
                keys.revision());
        List<SessionUpdate> updates = sessions.takeUpdates();
        effects.setTimestampMillis(endMillis)
                .setRevision(keys.revision())
                .setSessionFloorMillis(sessions.floorMillis())
                .addAllChanges(keys.writes().changes())
                .addAllSessions(updates);
        if (!keys.writes().published().isEmpty()) {
            effects.setPublished(Published.newBuilder()
                    .setSequence(position())
                    .addAllMessages(keys.writes().published()));
        }
        return new Built(
                effects,
                new LogTail(slots(), position(), keys.revision(), keys.mayHoldCollections(), keys.following()),
                updates);
    }

    /** Serializes the entry after {@link #build}, and returns what the primary keeps until the store has applied it. */
    PendingEntries.Entry toPending() {
        var decoded = new DecodedEntry(EffectsCodec.withRecordVersion(effects), rows.batch());
        long heapBytes =
                rows.rowBytes() + bytes() + (long) CHANGE_OVERHEAD * changes().size();
        return new PendingEntries.Entry(decoded.effects().toByteArray(), decoded, heapBytes, claim);
    }

    /** Releases the memory of an entry that will not be built. */
    void abandon() {
        claim.close();
    }
}

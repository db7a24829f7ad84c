package io.aitta.kv;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.SizeLimits;
import io.aitta.proto.record.v1.RememberedOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.SessionUpdate;
import io.aitta.proto.record.v1.StoredSession;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * One write session or mailbox: its unacknowledged outcomes by sequence number, and the rows that store them.
 *
 * <p>Each log entry writes one row for each session that it uses, with the new outcomes alone, so a write costs a few
 * bytes however many outcomes are unacknowledged. A row's slot (its number within the session, not a hash slot) is
 * reused once all its outcomes are acknowledged, which leaves the store neither tombstones nor garbage to compact.
 *
 * <p>Only {@link SessionCache} may call {@link #use} and {@link #remember}, because the cache orders the sessions by
 * their last use and keeps their totals. Not thread-safe.
 */
final class Session {
    /**
     * An outcome above this size is dropped from the heap once the store has its row, and is read from there when
     * needed. It counts as only this many bytes towards the {@link SessionTable.Limits}.
     */
    static final int MAX_RESIDENT_BYTES = SizeLimits.BATCH;

    /** The approximate heap of an outcome, apart from the outcome's bytes. */
    private static final int OUTCOME_HEAP_BYTES = 192;

    static final Comparator<Session> BY_USE = Comparator.comparingLong(Session::lastUsedMillis)
            .thenComparing(Session::client, ByteString.unsignedLexicographicalComparator());

    /** The number of a session's outcomes that are remembered, and their bytes. */
    record Usage(int outcomes, long bytes) {}

    record OutcomeId(long sequence, int item) implements Comparable<OutcomeId> {
        static OutcomeId of(SessionStamp stamp) {
            return new OutcomeId(stamp.getSequence(), stamp.getItem());
        }

        static OutcomeId of(RememberedOutcome outcome) {
            return new OutcomeId(outcome.getSequence(), outcome.getItem());
        }

        @Override
        public int compareTo(OutcomeId other) {
            int bySequence = Long.compare(sequence, other.sequence);
            return bySequence != 0 ? bySequence : Integer.compareUnsigned(item, other.item);
        }
    }

    /**
     * One of a session's rows in the store. Its slot becomes free when the client has acknowledged
     * {@code lastSequence}, the highest sequence number in the row.
     */
    private record Row(int slot, long lastSequence, long bytes) {}

    private final ByteString client;
    private final boolean isMailbox;

    /**
     * Invariant: each outcome is remembered once, and its sequence number is at least {@link #acknowledgedBelow}. A
     * second outcome under the same id would mean that an operation was applied twice.
     */
    private final TreeMap<OutcomeId, RememberedOutcome> outcomes = new TreeMap<>();

    /** The rows that are in use, the next one to become free first. */
    private final PriorityQueue<Row> rows = new PriorityQueue<>(Comparator.comparingLong(Row::lastSequence));

    /** The slots of {@link #rows}. Invariant: an update never overwrites one of these slots. */
    private final BitSet usedSlots = new BitSet();

    /** Slots whose rows have become free, but are still in the store. */
    private final BitSet freedSlots = new BitSet();

    /** The outcomes that have not been written to a row yet. */
    private final List<RememberedOutcome> unwritten = new ArrayList<>();

    private long lastUsedMillis;
    private long acknowledgedBelow;
    private long startedMillis;

    /** The sequence number of the last complete batch; 0 if no batch was marked since the session was loaded. */
    private long completeSequence;

    /** The size of {@link #outcomes}. Invariant: {@code 0 <= bytes <= rowBytes}. */
    private long bytes;

    /** The size of the outcomes in {@link #rows} and {@link #unwritten}, acknowledged or not. */
    private long rowBytes;

    Session(ByteString client, boolean isMailbox) {
        this.client = client;
        this.isMailbox = isMailbox;
    }

    ByteString client() {
        return client;
    }

    boolean isMailbox() {
        return isMailbox;
    }

    long lastUsedMillis() {
        return lastUsedMillis;
    }

    long acknowledgedBelow() {
        return acknowledgedBelow;
    }

    long startedMillis() {
        return startedMillis;
    }

    int outcomeCount() {
        return outcomes.size();
    }

    /** The size of the unacknowledged outcomes. */
    long bytes() {
        return bytes;
    }

    /** The size of all outcomes whose rows are not free yet, acknowledged or not. */
    long rowBytes() {
        return rowBytes;
    }

    long outcomeHeapBytes() {
        return bytes + (long) OUTCOME_HEAP_BYTES * outcomes.size();
    }

    /** The outcome that is remembered for a stamp, perhaps without its bytes: see {@link SessionCache#withBytes}. */
    @Nullable
    RememberedOutcome outcomeOf(SessionStamp stamp) {
        return outcomes.get(OutcomeId.of(stamp));
    }

    /** A view of the outcomes from a sequence number on, in order. */
    Collection<RememberedOutcome> outcomesFrom(long sequence) {
        return outcomes.tailMap(new OutcomeId(sequence, 0)).values();
    }

    /** The lowest sequence number that is above all remembered outcomes and is not acknowledged; at least 1. */
    long nextSequence() {
        return Math.max(outcomes.isEmpty() ? 1 : outcomes.lastKey().sequence() + 1, acknowledgedBelow);
    }

    /** See {@link Deduplicator#markComplete}. */
    void markComplete(long sequence) {
        completeSequence = sequence;
    }

    boolean isLastComplete(long sequence) {
        return completeSequence == sequence;
    }

    /** Returns {@link #rowBytes} as it will be once the outcomes below a sequence number are acknowledged. */
    long rowBytesAfter(long below) {
        return rowBytes
                - rows.stream()
                        .filter(row -> row.lastSequence < below)
                        .mapToLong(Row::bytes)
                        .sum();
    }

    /** Returns the number and size of the outcomes that remain once those below a sequence are acknowledged. */
    Usage keptAfter(long below) {
        if (below <= acknowledgedBelow) {
            return new Usage(outcomes.size(), bytes);
        }
        // Count the removed outcomes rather than the remaining ones, because there are usually few.
        var going = outcomes.headMap(new OutcomeId(below, 0));
        return new Usage(outcomes.size() - going.size(), bytes - bytesOf(going));
    }

    /** Records a use by a stamp, and drops the outcomes that the stamp acknowledges. */
    void use(SessionStamp stamp, long timestampMillis) {
        lastUsedMillis = timestampMillis;
        startedMillis = Math.max(startedMillis, stamp.getStartedMillis());
        acknowledgedBelow = Math.max(acknowledgedBelow, stamp.getAcknowledgedBelow());
        dropAcknowledged();
    }

    void remember(RememberedOutcome outcome) {
        Invariant.check(
                outcome.getSequence() >= acknowledgedBelow,
                "sequence %d was applied, although its session has acknowledged all below %d",
                outcome.getSequence(),
                acknowledgedBelow);
        boolean isNew = add(outcome);
        Invariant.check(
                isNew, "sequence %d, item %d of a session was applied twice", outcome.getSequence(), outcome.getItem());
    }

    private boolean add(RememberedOutcome outcome) {
        unwritten.add(outcome);
        bytes += sizeOf(outcome);
        rowBytes += sizeOf(outcome);
        return outcomes.put(OutcomeId.of(outcome), outcome) == null;
    }

    /** Drops the acknowledged outcomes, and frees the rows that have no other outcomes. */
    void dropAcknowledged() {
        var acknowledged = outcomes.headMap(new OutcomeId(acknowledgedBelow, 0));
        bytes -= bytesOf(acknowledged);
        acknowledged.clear();
        while (!rows.isEmpty() && rows.peek().lastSequence < acknowledgedBelow) {
            var free = rows.remove();
            usedSlots.clear(free.slot);
            freedSlots.set(free.slot);
            rowBytes -= free.bytes;
        }
        Invariant.check(
                0 <= bytes && bytes <= rowBytes,
                "a session has %d bytes of outcomes in %d bytes of rows",
                bytes,
                rowBytes);
    }

    private static long bytesOf(Map<OutcomeId, RememberedOutcome> outcomes) {
        long sum = 0;
        for (RememberedOutcome outcome : outcomes.values()) {
            sum += sizeOf(outcome);
        }
        return sum;
    }

    private static int sizeOf(RememberedOutcome outcome) {
        return outcome.hasSlot()
                ? MAX_RESIDENT_BYTES
                : Math.min(outcome.getOutcome().size(), MAX_RESIDENT_BYTES);
    }

    // ---- rows ---------------------------------------------------------------------------------------------------

    /** Adds a row from the store. After the last row, the caller must call {@link #dropAcknowledged}. */
    void load(int slot, StoredSession row) {
        lastUsedMillis = Math.max(lastUsedMillis, row.getLastUsedMillis());
        acknowledgedBelow = Math.max(acknowledgedBelow, row.getAcknowledgedBelow());
        startedMillis = Math.max(startedMillis, row.getStartedMillis());
        row.getOutcomesList().forEach(this::add);
        assignUnwritten(slot);
        keepOnDisk(slot, row);
    }

    /**
     * Drops the bytes of a row's large outcomes from the heap, keeping only the row's slot. Small outcomes are
     * copied, because as views they would keep the whole row on the heap.
     */
    void keepOnDisk(int slot, StoredSession row) {
        for (var outcome : row.getOutcomesList()) {
            if (!outcome.equals(outcomes.get(OutcomeId.of(outcome)))) {
                // The outcome is acknowledged, or the row is that of an evicted session with the same client id.
                continue;
            }
            var kept = outcome.getOutcome().size() > MAX_RESIDENT_BYTES
                    ? outcome.toBuilder().clearOutcome().setSlot(slot)
                    : outcome.toBuilder()
                            .setOutcome(ByteString.copyFrom(outcome.getOutcome().asReadOnlyByteBuffer()));
            outcomes.put(OutcomeId.of(outcome), kept.build());
        }
    }

    /** Returns the update that writes one row with the new outcomes, and deletes the other rows that are free. */
    SessionUpdate takeUpdate() {
        int slot = freedSlots.isEmpty() ? usedSlots.nextClearBit(0) : freedSlots.nextSetBit(0);
        Invariant.check(!usedSlots.get(slot), "an update overwrites a row that has unacknowledged outcomes");
        freedSlots.clear(slot);
        var row = StoredSession.newBuilder()
                .setLastUsedMillis(lastUsedMillis)
                .setAcknowledgedBelow(acknowledgedBelow)
                .setStartedMillis(startedMillis)
                .setMailbox(isMailbox)
                .addAllOutcomes(unwritten);
        assignUnwritten(slot);
        return deleteFreed().setSlot(slot).setRow(row.build().toByteString()).build();
    }

    private void assignUnwritten(int slot) {
        // A row without outcomes only records a use of the session, for example by a retry. With -1 it counts as
        // acknowledged, so the next update reuses its slot.
        long lastSequence = -1;
        long size = 0;
        for (var outcome : unwritten) {
            lastSequence = Math.max(lastSequence, outcome.getSequence());
            size += sizeOf(outcome);
        }
        rows.add(new Row(slot, lastSequence, size));
        usedSlots.set(slot);
        unwritten.clear();
    }

    /** Deletes all rows. The session must not be used afterwards. */
    SessionUpdate deletion() {
        freedSlots.or(usedSlots);
        return deleteFreed().build();
    }

    private SessionUpdate.Builder deleteFreed() {
        var update = SessionUpdate.newBuilder().setClientId(client);
        freedSlots.stream().forEach(update::addDeletedSlots);
        freedSlots.clear();
        return update;
    }
}

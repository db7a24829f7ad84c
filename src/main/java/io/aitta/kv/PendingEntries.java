package io.aitta.kv;

import com.google.common.collect.Iterables;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.SessionUpdate;
import java.util.ArrayDeque;
import java.util.List;

/**
 * The entries that an {@link Evaluator} has produced and the store has not applied yet. Later operations read through
 * them, so that a primary need not wait for one entry to commit before it evaluates the next.
 *
 * <p>The entries are charged to a pool of the node, apart from what their operations have claimed as
 * {@link WorkMemory}. Not thread-safe.
 */
final class PendingEntries {
    /**
     * @param data the entry as it is in the log
     * @param bytes the heap that the entry's rows, changes and outcomes take, including what {@code memory} covers
     */
    record Entry(byte[] data, DecodedEntry decoded, long bytes, WorkMemory.Claim memory) {
        List<SessionUpdate> sessions() {
            return decoded.effects().getSessionsList();
        }

        long unclaimedBytes() {
            return Math.max(0, bytes - memory.bytes());
        }
    }

    /** The oldest first. Invariant: the store applies exactly these entries, in this order. */
    private final ArrayDeque<Entry> entries = new ArrayDeque<>();

    /** Invariant: the sum of the entries' {@link Entry#unclaimedBytes}, and so 0 if there are no entries. */
    private final HeapPool.Charge charge;

    /** The caller must {@link #close} this object to release its memory. */
    PendingEntries(HeapPool pool) {
        charge = pool.newCharge();
    }

    void add(Entry entry) {
        entries.addLast(entry);
        charge.set(charge.bytes() + entry.unclaimedBytes());
    }

    /** See {@link Evaluator#decode}. */
    DecodedEntry decode(byte[] data) {
        var oldest = entries.peekFirst();
        return oldest != null && oldest.data() == data ? oldest.decoded() : DecodedEntry.decode(data);
    }

    /** Removes the oldest entry, which the store has applied, and returns its session updates. */
    List<SessionUpdate> removeOldest() {
        Invariant.check(!entries.isEmpty(), "the store has applied an entry that the evaluator has not produced");
        var entry = entries.removeFirst();
        charge.set(charge.bytes() - entry.unclaimedBytes());
        entry.memory().close();
        Invariant.check(
                entries.isEmpty() ? charge.bytes() == 0 : charge.bytes() >= 0,
                "%d pending entries are charged %d bytes",
                entries.size(),
                charge.bytes());
        return entry.sessions();
    }

    /** The rows as they will be when the store has applied all these entries. */
    RowReader over(RowReader store) {
        var rows = store;
        for (var entry : entries) {
            rows = entry.decoded().changedRows().over(rows);
        }
        return rows;
    }

    /** A view of the session updates of all these entries. */
    Iterable<SessionUpdate> sessionUpdates() {
        return Iterables.concat(Iterables.transform(entries, Entry::sessions));
    }

    /** Whether the pending entries of all partitions of the node have used up their memory. */
    boolean isPoolFull() {
        return charge.pool().isFull();
    }

    /** Whether the node has memory for another entry before these are applied. */
    boolean hasCapacity() {
        long bytes = 0;
        for (var entry : entries) {
            bytes += entry.bytes();
        }
        return bytes < charge.pool().limitBytes() && !isPoolFull();
    }

    void close() {
        entries.forEach(entry -> entry.memory().close());
        charge.set(0);
    }
}

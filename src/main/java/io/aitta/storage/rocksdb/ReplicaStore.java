package io.aitta.storage.rocksdb;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.kv.CommandTable;
import io.aitta.kv.ReadTime;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.RowSink;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.types.Value;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.raft.Membership;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The applied state of one replica. One thread applies entries and installs snapshots. Any thread may read and open
 * views meanwhile. Errors and blocking: see {@link Store}.
 */
public interface ReplicaStore {
    /**
     * The apply state, with the index and term of the last applied entry; the index is 0 if no entry was applied.
     * Cheap.
     */
    ApplyStateRecord applyState();

    /**
     * Prepares the next {@link Store#flush} to make all entries durable that were applied before this call, and returns
     * their apply state. The call is needed only during a load: flushes and views may otherwise lack its newest runs.
     */
    default ApplyStateRecord prepareFlush() {
        return applyState();
    }

    /**
     * A live view of the rows, for the primary's evaluation. Only for the thread that applies, and only until a
     * snapshot is installed. Another thread may see a mix of states, so it may use the rows only as hints.
     */
    RowReader rows();

    /** Whether the row, or its absence, is known without a call to RocksDB. Cheap. */
    default boolean isInHeap(byte[] rowKey) {
        return true;
    }

    /** Prefetches a row into the caches, which may evict it at any time. This never changes the result of a read. */
    default void prefetch(byte[] rowKey) {}

    /**
     * Sets the slots that the partition had before its first entry. Without this call, the partition has all slots.
     *
     * @param hasOrderedIndex whether to keep an {@link io.aitta.kv.rows.OrderedIndex}; allowed only if the partition has all
     *     slots
     * @throws IllegalStateException if an entry has been applied
     */
    void bootstrap(SlotRange slots, boolean hasOrderedIndex);

    /**
     * Applies a data entry: its rows and the apply state change together, in memory and on disk.
     *
     * <p>For a split, the same write batch also creates the child replica in the {@link Store}, with the parent's apply
     * state but its own slots, and with a copy of the write sessions. No other row moves. If the store has the child
     * already, the child is left unchanged, and the parent's rows in the child's slots are deleted.
     *
     * @param index the log index of the entry, which must be the applied index plus one
     * @param entry must not be used again after the call
     * @throws IllegalStateException if {@code index} is not the next one
     */
    void apply(long index, long term, DecodedEntry entry);

    /**
     * Decodes a serialized {@code aitta.record.v1.Effects}, and applies it.
     *
     * @throws IllegalArgumentException if the entry does not decode
     */
    default void apply(long index, long term, byte[] entry) {
        apply(index, term, DecodedEntry.decode(entry));
    }

    /**
     * Advances the apply state past an entry that holds no data. {@code membership} is the Raft group's membership as
     * of this entry.
     */
    void skip(long index, long term, Membership membership);

    /**
     * Marks the replica as one whose data is being removed: see {@code leaving} of {@link #applyState}. Nothing may be
     * applied any more. Survives a crash after the next {@link Store#flush}.
     */
    void leave();

    /**
     * Serves gets as of one point in time, in order. Values that expired at or before {@code nowMillis} are absent.
     *
     * @throws io.aitta.kv.space.WrongPartition if the replica does not own a key at that time
     * @throws io.aitta.kv.space.WorkMemory.Exhausted if there is no memory for a large reply now
     * @throws StoreException if a value is corrupt
     */
    default List<GetOutcome> get(List<GetOperation> gets, CommandTable commands, long nowMillis) {
        return get(gets, commands, ReadTime.at(nowMillis), LockedKeys.NONE, () -> {});
    }

    /**
     * Like {@link #get(List, CommandTable, long)}, with a callback.
     *
     * @param locked the keys whose reading throws {@link io.aitta.kv.space.KeyLocked}
     * @param onSnapshot called as soon as the point in time of the read is fixed, before any slow work. It is called
     *     again if the read has to be repeated
     */
    List<GetOutcome> get(
            List<GetOperation> gets, CommandTable commands, ReadTime time, LockedKeys locked, Runnable onSnapshot);

    /**
     * A point-in-time view of the replica. It can be read in chunks while further entries are applied. Must be closed.
     * Opening it writes the replica's cached rows back, so it fails while the store cannot be written.
     */
    View view();

    /**
     * Keeps the replica's current state, also through a split, an installed snapshot or a drop. Must be closed. It copies
     * nothing and keeps no file, but compactions keep the rows that it sees. Its first read writes the cached rows back, as for a
     * {@link #view}.
     */
    PinnedState pin();

    /**
     * Like {@link #view}, for a snapshot transfer that may take hours. Each {@link View#next} releases the files that
     * compactions have replaced.
     */
    default View transferView() {
        return view();
    }

    /**
     * The rows as of now, for reads of single keys on any thread. Unlike a {@link View}, it is cheap to open, but keeps
     * recently written rows on the heap. So it must be closed within seconds.
     */
    Snapshot snapshot();

    /**
     * Like {@link #snapshot}, but keeps no rows on the heap, so it may stay open for long. Its readers may be passed from
     * thread to thread. Opening it writes the cached rows back, as for a {@link #view}.
     */
    default Snapshot lastingSnapshot() {
        return snapshot();
    }

    /**
     * The approximate size of a snapshot in bytes. No rows are read for this, so removed ones count until they are
     * compacted.
     */
    long snapshotBytes();

    /**
     * The earliest time in the expiry index, in Unix milliseconds; empty if the index has no entries. It may be earlier
     * than any real expiry, because entries can be stale. Cheap, except for the first call after the store was opened,
     * a snapshot was installed, or a key with an expiry time was removed or got a new time.
     */
    OptionalLong nextExpiryMillis();

    /**
     * Creates a staging area for an incoming snapshot, next to the live data. Any previous staging area is discarded.
     */
    Staging stage();

    /** See {@link #snapshot}. Thread-safe, but must not be closed during a read. */
    interface Snapshot extends AutoCloseable {
        ApplyStateRecord applyState();

        /** A reader for the calling thread. */
        RowReader rows();

        /**
         * False if a split, a drop or an installed snapshot may have taken rows away since this snapshot was opened.
         * Reads then throw {@link RowReader.Failure}.
         */
        boolean isIntact();

        @Override
        void close();
    }

    /** See {@link #pin}. Thread-safe. */
    interface PinnedState extends AutoCloseable {
        ApplyStateRecord applyState();

        /**
         * A view of this state, which must be closed too.
         *
         * @param fillsCache whether its reads fill the block cache, which is worthwhile if it seeks often and reads little
         */
        View view(boolean fillsCache);

        /** Like {@link ReplicaStore#get(List, CommandTable, long)}. */
        List<GetOutcome> get(List<GetOperation> gets, CommandTable commands, long nowMillis);

        /** Adds a user, who must close the state too. The caller must be a user already. Returns this object. */
        PinnedState retain();

        /** The state is released when all its users have called this method, each once. */
        @Override
        void close();
    }

    /** The rows as of one point in time. Not thread-safe. */
    interface View extends AutoCloseable {
        /** The replica's apply state at the view's point in time. */
        ApplyStateRecord applyState();

        /**
         * Reads the selected keys with their values, leaving out the slots that the replica does not own.
         *
         * @param after start after this key, in the selection's order; null to start with the first key
         * @param wanted keys for which this is false are skipped
         * @param maxRows at least 1
         * @param maxBytes approximate maximum size of keys and values; at least one row is returned, however large.
         *     A {@linkplain Row#isLarge large} row begins a page
         * @param keysOnly leaves the bytes of strings empty
         * @param nowMillis keys that expired at or before this time are skipped
         */
        Page scan(
                Selection selection,
                @Nullable ByteString after,
                Predicate<ByteString> wanted,
                int maxRows,
                int maxBytes,
                boolean keysOnly,
                long nowMillis);

        /**
         * Estimates how many keys are selected, and how large they and their values are, without the rows of
         * collections.
         *
         * @param nowMillis keys that expired at or before this time are omitted if all keys are counted
         * @return exact up to 10,000 keys. Above that, the error is mostly below a third if sizes are similar everywhere.
         *     Overwritten or removed rows count until they are compacted
         */
        Estimate estimate(Selection selection, long nowMillis);

        /**
         * Reads a sample of the rows of the keys in a span, in proportion to their size: see {@link SizeSampler}.
         *
         * @param isLate checked between reads; the sampling stops when it returns true
         * @return false if the sample is incomplete because it was late, and must not be used
         */
        boolean sample(KeySpan span, Picks picks, BooleanSupplier isLate, Consumer<SizeSampler.Leaf> leaves);

        /**
         * Reads all rows of collections and chunked strings, then all keys; both parts go bucket by bucket. Expired
         * keys are included. The rows of a packed collection come directly before its key instead, and their values
         * have the collection's type. These rows are in the same page as the key, even if that exceeds the page's
         * limits.
         *
         * @param after the {@code next} of the previous page; null to start with the first row
         * @param maxRows at least 1
         * @param maxBytes approximate maximum size; at least one row is returned, however large
         */
        default Page everything(@Nullable ByteString after, int maxRows, int maxBytes) {
            return everything(Selection.of(KeySpan.ALL), after, maxRows, maxBytes);
        }

        /**
         * Like {@link #everything(ByteString, int, int)}, for the keys of a selection, which must not be ordered. Slots
         * that the replica does not own are left out.
         */
        Page everything(Selection selection, @Nullable ByteString after, int maxRows, int maxBytes);

        /**
         * Reads all rows, of every kind, in key order, for a snapshot transfer. Must not be mixed with the other
         * methods.
         *
         * @param afterRow null to start with the first row; otherwise the {@link Chunk#lastRow()} of the previous
         *     chunk. The same argument gives the same chunk again, so that an interrupted transfer can continue
         * @param maxBytes approximate maximum size; at least one row is returned, however large
         */
        Chunk next(byte @Nullable [] afterRow, int maxBytes);

        /**
         * Adds the next rows to a digest, about {@code maxBytes} of them. Must not be mixed with the other methods.
         *
         * @return false if all rows have been read
         */
        boolean readInto(ContentDigest digest, int maxBytes);

        /**
         * Reads the rows that a load copies, in key order: keys, their elements, and the expiry index.
         *
         * @param from a row key in one of the replica's buckets
         * @param maxBytes the approximate size of the rows
         * @return the row key at which to continue, which may belong to the next partition; empty after the table's last bucket
         */
        byte[] copyRows(byte[] from, int maxBytes, RowSink sink);

        @Override
        void close();
    }

    /**
     * @param field null for the row of the key itself. Otherwise the stored name of a row of the key's collection or
     *     chunked string, and {@code value} has that row's value
     */
    record Row(ByteString key, @Nullable ByteString field, Value value) {
        /** See {@link #isLarge}. */
        static final int LARGE_BYTES = 1 << 20;

        public Row(ByteString key, Value value) {
            this(key, null, value);
        }

        /**
         * Whether the row needs a page of its own. Beside other rows, a value of less than 4 MiB could make a response
         * exceed gRPC's default limit.
         */
        public boolean isLarge() {
            return value.bytes().length > LARGE_BYTES;
        }

        /** The size of the key and the value. */
        public int bytes() {
            return key.size() + value.bytes().length;
        }
    }

    /**
     * @param next the {@code after} of the next page; null if no rows follow. A page without rows may have a
     *     {@code next}, because one call skips and reads a limited number of rows
     * @param countedKeys for {@link Selection.Mode#COUNTING}: the number of keys that the page covers besides its rows
     * @param countedBytes the size of those keys with their values
     */
    record Page(List<Row> rows, @Nullable ByteString next, long countedKeys, long countedBytes) {
        public Page(List<Row> rows, @Nullable ByteString next) {
            this(rows, next, 0, 0);
        }
    }

    /**
     * @param expiring how many of the keys have a time to live
     * @param meanTtlMillis the mean remaining time to live of those keys; 0 if no key has one
     * @param exact whether all keys were counted
     */
    record Estimate(long keys, long bytes, long expiring, long meanTtlMillis, boolean exact) {
        public static final Estimate EMPTY = new Estimate(0, 0, 0, 0, true);

        /** The combined estimate for the keys of this and another estimate, which must not overlap. */
        public Estimate plus(Estimate other) {
            long allExpiring = expiring + other.expiring;
            double ttlMillis = (double) expiring * meanTtlMillis + (double) other.expiring * other.meanTtlMillis;
            return new Estimate(
                    keys + other.keys,
                    bytes + other.bytes,
                    allExpiring,
                    Math.round(ttlMillis / Math.max(1, allExpiring)),
                    exact && other.exact);
        }
    }

    /**
     * Some rows of a view.
     *
     * @param rows an opaque encoding for {@link Staging#write}
     * @param lastRow the row after which to continue; null if {@code isLast} and there are no rows
     * @param isLast whether no rows follow
     * @param checksum CRC32C of {@code rows}
     */
    record Chunk(byte[] rows, byte @Nullable [] lastRow, boolean isLast, int checksum) {}

    /** The rows of an incoming snapshot. Readers do not see them before they are installed. */
    interface Staging {
        /**
         * Writes the next rows. Now and then this fsyncs a file, which may take a while.
         *
         * @throws IllegalArgumentException if the chunk does not decode, its checksum is wrong, or its rows do not
         *     follow the earlier ones; nothing was written then
         * @throws StoreException if the disk fails; the staging can then only be discarded
         */
        void write(Chunk chunk);

        /**
         * Atomically replaces the live data with the staged rows. A crash before the next {@link Store#flush} may undo
         * the installation, but only as a whole. That flush also frees the space of the replaced rows.
         *
         * @param applyState the complete apply state of the snapshot; only its data id is ignored
         * @throws IllegalStateException if the last chunk was not written, or the staging has ended
         */
        void install(ApplyStateRecord applyState);

        /** Removes the staged rows. Does nothing if they were removed or installed already. */
        void discard();
    }
}

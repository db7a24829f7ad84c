package io.aitta.kv.space;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.ValueTypes;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.IndexChange;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * A partition's keys as an operation sees them: with the writes of all earlier operations, and without expired keys. An
 * operation is a function over this view, and its writes become the {@link Change}s of a log entry. It needs no log
 * format of its own and need not be deterministic, because it runs once, on the primary.
 *
 * <p>This class implements reading, which is the same everywhere. A read on any replica gets a {@code ReadView}, and an
 * operation on the primary gets a {@code WriteView}. Only the latter supports writing, and the methods that are marked
 * "only on the primary".
 *
 * <p>Every method may throw {@link MeteredRows.LimitExceeded} or {@link RowReader.Failure}. Not thread-safe.
 */
public abstract class KeySpace {
    /** The partition's rows; null in a view of values. */
    private final @Nullable MeteredRows rows;

    /** The rows of the keys in a view of values; otherwise null. */
    private final @Nullable Function<ByteString, Optional<StoredValue>> values;

    private final Lookups lookups = new Lookups();

    /** Null until {@link #undeclared} is called. */
    private @Nullable UsedKeys undeclared;

    private final long seed;

    /** Null until {@link #random} is called. */
    private @Nullable SplittableRandom random;

    /**
     * The key that was read last, whose row is in {@link #cachedRow}; null after a write. Operations often read one key
     * several times.
     */
    private @Nullable ByteString cachedKey;

    private Optional<StoredValue> cachedRow = Optional.empty();

    /** @param seed makes the random numbers differ from those of other log entries in the same millisecond */
    protected KeySpace(MeteredRows rows, long seed) {
        this.rows = rows;
        this.values = null;
        this.seed = seed;
    }

    /** A view of values that have been read already. Reading anything else is a bug. */
    protected KeySpace(Function<ByteString, Optional<StoredValue>> values) {
        this.rows = null;
        this.values = values;
        this.seed = 0;
    }

    // ---- reading -----------------------------------------------------------------------------------------------

    /** The value of a key; empty if there is none or it has expired. */
    public Optional<StoredValue> get(ByteString key) {
        var value = row(key).filter(stored -> !isExpired(stored));
        lookups.add(key, value.isPresent());
        return value;
    }

    /**
     * Like {@link #get(ByteString)}, but rejects the operation with {@code WRONG_TYPE} if the key holds another type.
     */
    public Optional<StoredValue> get(ByteString key, ValueType type) throws Rejected {
        var current = get(key);
        var actual = current.map(ValueTypes::of).orElse(type);
        if (actual != type) {
            throw new Rejected(
                    ErrorReason.WRONG_TYPE,
                    "the key holds a " + ValueTypes.name(actual) + ", and this needs a " + ValueTypes.name(type));
        }
        return current;
    }

    /** The version of a key; 0 if it is missing. */
    public long versionOf(ByteString key) {
        return get(key).map(StoredValue::getVersion).orElse(0L);
    }

    /**
     * Whether a key may have been written, or has expired, since WATCH read it. Only on the primary, if the key was missing then.
     */
    public abstract boolean mayHaveChanged(WatchedKey watched);

    /** Whether a key has another version than at WATCH, or a forced recovery may have undone a write that the client has seen. */
    protected final boolean differsFrom(WatchedKey watched) {
        return versionOf(watched.getKey()) != watched.getVersion()
                || watched.hasRevision()
                        && RecoveryEpochs.ofRevision(watched.getRevision()) != RecoveryEpochs.ofRevision(revision());
    }

    /** Like {@link #visitKeys}, for all keys of the span in ascending order. */
    public void forEachKey(int bucket, KeySpan span, BiConsumer<ByteString, StoredValue> visitor) {
        visitKeys(bucket, span, false, (key, value) -> {
            visitor.accept(key, value);
            return true;
        });
    }

    /**
     * Visits the keys of a span in one bucket, in key order. At a coordinator, a string may come without its bytes, which
     * {@link #get} then has.
     *
     * @param visitor returns whether to continue, and must not write
     * @return whether the visitor has stopped the iteration
     */
    public boolean visitKeys(int bucket, KeySpan span, boolean reverse, BiPredicate<ByteString, StoredValue> visitor) {
        checkTime();
        return !span.isEmpty()
                && rows().visit(
                                RowLayout.valuesStart(bucket, span),
                                RowLayout.valuesEnd(bucket, span),
                                reverse,
                                (rowKey, row) -> {
                                    var value = parseValue(row);
                                    var key = RowLayout.keyIn(rowKey);
                                    return isExpired(value) || LeaseKeys.contains(key) || visitor.test(key, value);
                                });
    }

    /** The keys that the operation's scripts have used outside the slots of their declared keys. */
    public UsedKeys undeclared() {
        if (undeclared == null) {
            undeclared = new UsedKeys();
        }
        return undeclared;
    }

    public Lookups lookups() {
        return lookups;
    }

    /** False in a view of values. */
    public boolean hasRows() {
        return rows != null;
    }

    /** The partition's rows. Must not be called on a view of values. */
    public MeteredRows rows() {
        return requireNonNull(rows, "a view of values has no rows");
    }

    /** Like {@link #rows}, for reading the elements of a collection, which may be in a {@link Draft}. */
    public RowReader rowsOf(ByteString key) {
        return rows();
    }

    /** The slots that the partition owns; all of them in a view of values. */
    public SlotRange slots() {
        return rows == null ? SlotRange.ALL : rows.slots();
    }

    /**
     * The partition's revision before the current operation; every write increases it by one. In a read-only view, the
     * rows may also include later writes.
     */
    public abstract long revision();

    /** The version that a key gets if the current operation writes it. */
    public long version() {
        return revision() + 1;
    }

    /** Restarts {@link #random} from the seed of a request, so that every run of the request draws the same numbers. */
    public void seedRandom(long requestSeed) {
        random = new SplittableRandom(requestSeed);
    }

    /**
     * Pseudorandom numbers that follow from {@link #seedRandom}, or else from the time, the revision and the view's own
     * seed. So simulations are reproducible.
     */
    public RandomGenerator random() {
        if (random == null) {
            // Scramble the seed. Otherwise consecutive seeds and consecutive revisions could cancel out in the XOR.
            long scrambled = new SplittableRandom(seed).nextLong();
            random = new SplittableRandom(Long.reverse(clockMillis()) ^ revision() ^ scrambled);
        }
        return random;
    }

    /** The row of a key, expired or not. */
    protected final Optional<StoredValue> row(ByteString key) {
        if (values != null) {
            return values.apply(key);
        }
        if (!key.equals(cachedKey)) {
            cachedRow = Optional.ofNullable(rows().get(RowLayout.value(key))).map(this::parseValue);
            cachedKey = key;
        }
        return cachedRow;
    }

    /** Must be called whenever {@link #rows} may have changed. */
    protected final void forgetCachedRow() {
        cachedKey = null;
    }

    private StoredValue parseValue(byte[] row) {
        var value = rows().parse(StoredValue.parser(), row);
        onValueRead(value);
        return value;
    }

    /** Sees each key's row that is read from the partition's rows, expired or not. */
    protected void onValueRead(StoredValue value) {}

    protected final boolean isExpired(StoredValue value) {
        return Expiry.isExpired(value, nowMillis());
    }

    // ---- time --------------------------------------------------------------------------------------------------

    /** The time of the operation, in Unix milliseconds. */
    public abstract long clockMillis();

    /**
     * The time with which expiry times are compared: {@link #clockMillis}, or 0 during {@link #ignoringExpiry}, so that
     * nothing counts as expired.
     */
    public long nowMillis() {
        return isReplaying() ? 0 : clockMillis();
    }

    /**
     * Advances the clock past every time that a client has seen. Call it at the start of an operation that may call
     * {@link #readTime}.
     */
    public abstract void tick();

    /** {@link #clockMillis} in microseconds, for a client to see. Only on the primary. */
    public abstract long readTime();

    /** The time from which a time to live counts: later than {@link #clockMillis} while the cluster's time is in doubt. */
    public long latestMillis() {
        return clockMillis();
    }

    /** The expiry time of a value written now. A time to live of 0 yields 0, which means no expiry. */
    public long expiresAt(long timeToLiveMillis) {
        if (timeToLiveMillis == 0) {
            return 0;
        }
        long timestampMillis = latestMillis();
        // The time to live is an unsigned number, so a negative one is very long.
        long expires = timestampMillis + timeToLiveMillis;
        return timeToLiveMillis < 0 || expires < timestampMillis ? Long.MAX_VALUE : expires;
    }

    /**
     * The expiry time for a key that is modified in place: an existing key keeps its expiry time, and a new key expires
     * after {@code timeToLiveMillis} (0 for never).
     */
    public long keptExpiry(ByteString key, long timeToLiveMillis) {
        var current = get(key);
        return current.isPresent() ? current.get().getExpiresAtMillis() : expiresAt(timeToLiveMillis);
    }

    // ---- writing -----------------------------------------------------------------------------------------------

    /** Whether this is the view of a read. A script that calls a write command then throws {@link NeedsEvaluator}. */
    public abstract boolean isReadOnly();

    /** Whether the current operation has written. */
    public abstract boolean hasWritten();

    /** Replaces whatever the key holds. */
    public void put(ByteString key, ByteString value, long expiresAtMillis) {
        put(key, value, expiresAtMillis, KeyspaceEvent.IMPLIED);
    }

    /** @param event the keyspace event, if it is not {@code set} */
    public abstract void put(ByteString key, ByteString value, long expiresAtMillis, KeyspaceEvent event);

    /**
     * Like {@link #put}, for a key that belongs to a lease. Only on the primary.
     *
     * @param lease the new {@code StoredValue.lease}
     */
    public void putLeased(ByteString key, ByteString value, long expiresAtMillis, long lease) {
        throw new IllegalStateException("a read has tried to attach a key to a lease");
    }

    /** Like {@link #put}, but the key keeps the lease that it has. */
    public void putKeepingLease(ByteString key, ByteString value, long expiresAtMillis, KeyspaceEvent event) {
        throw new IllegalStateException("a read has tried to set a key");
    }

    /** Like {@link #delete}, for a key that goes with its lease. Only on the primary. */
    public void deleteLeased(ByteString key) {
        throw new IllegalStateException("a read has tried to end a lease");
    }

    /** Completes and logs a change of {@code Elements}. */
    public abstract void putCollection(Change.Builder change);

    /** Whether the current operation may call {@link #putDraft}. */
    public boolean takesDrafts() {
        return false;
    }

    /** Like {@link #putCollection}, for a change that creates a collection, and whose rows are in the draft. */
    public void putDraft(Change.Builder change, Draft draft) {
        throw new IllegalStateException("a read has tried to store a collection");
    }

    /**
     * Logs the deletion of a collection that a command has emptied.
     *
     * @param names the stored names of all its rows; null if they are not known
     */
    public abstract void deleteCollection(Change.Builder change, @Nullable List<ByteString> names);

    /**
     * Changes the expiry time of a key. The change repeats the key's row: a small string, or a header.
     *
     * @return false, without a write, if the key is missing or has this expiry time already
     */
    public boolean expire(ByteString key, long expiresAtMillis) {
        return expire(key, expiresAtMillis, false);
    }

    /** @param writesSameTime whether to write, and return true, even if the key has this expiry time already */
    public abstract boolean expire(ByteString key, long expiresAtMillis, boolean writesSameTime);

    /**
     * Deletes a key. This counts as a write even if the key is missing. An expired row is deleted too, because a
     * replica whose clock is behind would still read it.
     */
    public void delete(ByteString key) {
        delete(key, KeyspaceEvent.IMPLIED);
    }

    /** @param event the keyspace event, if it is not {@code del} */
    public abstract void delete(ByteString key, KeyspaceEvent event);

    /**
     * Deletes all keys in a span, which must not be an empty range. The keys' entries may stay in the expiry index
     * until they are due.
     */
    public abstract void deleteRange(KeySpan span);

    /**
     * Publishes a message if the operation commits. The message is part of the log entry.
     *
     * @return the number of its subscribers, as far as this node knows them
     */
    public abstract int publish(Publication message);

    /** Writes or deletes a row of the search indexes' definitions. Only on the primary. */
    public void changeIndex(IndexChange change) {
        throw new IllegalStateException("a read has tried to change a search index");
    }

    /** Whether the primary knows that the table's first split, planned for this topology epoch, will never begin. */
    public boolean isFirstSplitWithdrawn(long splitEpoch) {
        return false;
    }

    // ---- importing from a Redis server: see LiveImportState ----------------------------------------------------

    /**
     * The partition's {@link LiveImportState}, including the changes so far; empty unless the partition follows a Redis
     * server. Only on the primary.
     */
    public abstract Optional<Following> following();

    /** @param next the new state; one with an empty {@code run} (the id of the import) ends the live import */
    public abstract void setFollowing(Following next);

    /**
     * Like {@link #following}, for each partition, by its first slot. A partition that does not follow has the default
     * instance. Only a table's coordinator has several, if it has locked all slots. Empty in a trial, which knows none.
     */
    public NavigableMap<Integer, Following> followingByPartition() {
        throw new UnsupportedOperationException("only a write can read the state of a live import");
    }

    /** Like {@link #setFollowing}, for one of {@link #followingByPartition}. */
    public void setFollowingOf(int firstSlot, Following next) {
        throw new UnsupportedOperationException("only a write can change the state of a live import");
    }

    /**
     * Runs writes that replay those of another server, with no key counting as expired. If a key had expired when that
     * server ran the writes, the server has sent an explicit deletion for it.
     */
    public abstract void ignoringExpiry(Runnable writes);

    /** Whether the current command repeats a write of another server: see {@link #ignoringExpiry}. */
    public abstract boolean isReplaying();

    // ---- limits ------------------------------------------------------------------------------------------------

    /**
     * Accounts for memory that the operation is about to keep, other than rows.
     *
     * @throws WorkMemory.Exhausted if the node cannot spare that memory now
     */
    public void hold(long bytes) {
        if (rows != null) {
            rows.hold(bytes);
        }
    }

    /**
     * The size limit in bytes that applies separately to an operation's changes, to its reply, and to the data that it
     * keeps in memory.
     */
    public static int maxBytes(TableSettings table) {
        return table.getMaxRequestBytes() == 0 ? SizeLimits.DEFAULT_REQUEST : table.getMaxRequestBytes();
    }

    /**
     * Aborts an operation that has exceeded its time limit. Reading a row checks the limit too, so only long loops that
     * read no rows need to call this.
     */
    public void checkTime() {
        if (rows != null) {
            rows.checkTime();
        }
    }

    /** Whether an operation that may stop at any point, such as the removal of expired keys, should stop now. */
    public boolean shouldYield() {
        return !rows().hasHeadroom() || rows().isExhausted();
    }

    /** Whether the operation is only a {@code Trial}, which must not take resources from real operations. */
    public abstract boolean isTrial();

    // ---- for scripts, whose commands and duration are not known in advance -------------------------------------

    /**
     * Starts timing a script, and returns how long it may run, in nanoseconds; that follows the setting. Call {@link #countScriptTime}
     * afterwards.
     */
    public LongSupplier beginScript() {
        return rows().beginScript();
    }

    /**
     * Returns the extra running time, in nanoseconds, that a script has earned by changing rows since the last call:
     * see {@link TimeLimit}.
     */
    public long earnScriptTime() {
        return rows().earnScriptTime();
    }

    /** The exception that aborts the operation because a script has used up its time. */
    public RuntimeException timeLimitExceeded() {
        return rows().timeLimitExceeded();
    }

    public void countScriptTime(long nanos) {
        rows().countScriptTime(nanos);
    }

    /** Aborts the operation if a disk is nearly full. */
    public void requireDiskSpace() {
        rows().requireDiskSpace();
    }
}

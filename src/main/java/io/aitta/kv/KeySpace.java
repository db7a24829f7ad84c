package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import io.aitta.common.SizeLimits;
import io.aitta.common.SlotRange;
import io.aitta.kv.RemovalHistory.Removal;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.types.Chunks;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.Expiry;
import io.aitta.kv.types.HashValue;
import io.aitta.kv.types.PackedRows;
import io.aitta.kv.types.ValueTypes;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Published;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TableSettings;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.ValueType;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.function.BiConsumer;
import java.util.function.ToIntFunction;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * A partition's keys as an operation sees them: with the writes of all earlier operations, and without expired keys. An
 * operation is a function over this view, and its writes become the {@link Change}s of a log entry. It needs no log
 * format of its own and need not be deterministic, because it runs once, on the primary.
 *
 * <p>Every method may throw {@link MeteredRows.LimitExceeded} or {@link RowReader.Failure}. Not thread-safe.
 */
public final class KeySpace {
    /**
     * The deletion of a collection lists its rows only if their names total at most this many bytes. Otherwise it uses
     * a range tombstone. See {@link Elements#FEW_ROWS}.
     */
    private static final int LISTED_NAME_BYTES = 8 << 10;

    /** The partition's rows; null in a single-value view ({@link #ofValue}). */
    private final @Nullable MeteredRows rows;

    private final SlotRange slots;
    private final List<Change> changes = new ArrayList<>();
    private final List<Publication> published = new ArrayList<>(0);
    private final Lookups lookups = new Lookups();

    /**
     * The keys and buckets that the current operation has removed. {@link #commit} adds them to the {@link #history}.
     */
    private final List<Removal> removals = new ArrayList<>(0);

    /**
     * If the current operation has deleted all keys, the highest version that one of them may have had; otherwise 0.
     */
    private long flushedVersion;

    /** The partition's clock; null unless {@link #onPrimary} was called. */
    private @Nullable LogClock clock;

    /** The recent removals of keys, for WATCH; null unless {@link #onPrimary} was called. */
    private RemovalHistory.@Nullable OfPartition history;

    private long timestampMillis;
    private long revision;
    private boolean mayHoldCollections;
    private boolean isReadOnly;
    private boolean ignoresExpiry;
    private boolean isTrial;
    private boolean announcesExpired;

    /** Whether the current operation has left out optional work, because its rows are not in memory. */
    private boolean hasYielded;

    /**
     * The partition's {@link LiveImportState} state before the first of the {@link #changes}; empty if it did not follow
     * Redis.
     */
    private Optional<Following> followingAtStart = Optional.empty();

    /** Whether the current operation has written. */
    private boolean hasWritten;

    private int changesAtBegin;
    private int publishedAtBegin;
    private ToIntFunction<Publication> subscribers = message -> 0;

    private long seed;
    private @Nullable SplittableRandom random;

    /**
     * The key that was read last, whose row is in {@link #cachedRow}; null after a write. Operations often read one key
     * several times.
     */
    private @Nullable ByteString cachedKey;

    private Optional<StoredValue> cachedRow = Optional.empty();

    /**
     * @param mayHoldCollections false only if the partition has no collection and no chunked string. Setting a key then
     *     need not read the old value, because it has no further rows to delete
     */
    KeySpace(
            @Nullable MeteredRows rows,
            SlotRange slots,
            long timestampMillis,
            long revision,
            boolean mayHoldCollections) {
        this.rows = rows;
        this.slots = slots;
        this.timestampMillis = timestampMillis;
        this.revision = revision;
        this.mayHoldCollections = mayHoldCollections;
    }

    /**
     * A view for a read on any replica, without a limit on the bytes that it reads; the time limit still applies.
     * Writing to the view is a bug.
     *
     * @param revision the rows include all writes up to this revision, and perhaps later ones
     */
    static KeySpace readOnly(
            RowReader rows,
            SlotRange slots,
            long revision,
            long nowMillis,
            TimeLimit timeLimit,
            WorkMemory.Claim memory) {
        var metered = new MeteredRows(rows, slots, timeLimit, memory);
        metered.allowAnyReads();
        var keys = new KeySpace(metered, slots, nowMillis, revision, true);
        keys.isReadOnly = true;
        return keys;
    }

    /** A read-only view of one key whose row has been read already. Reading anything else is a bug. */
    static KeySpace ofValue(ByteString key, Optional<StoredValue> row, long nowMillis) {
        var keys = new KeySpace(null, SlotRange.ALL, nowMillis, 0, true);
        keys.isReadOnly = true;
        keys.cachedKey = key;
        keys.cachedRow = row;
        return keys;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /** The value of a key; empty if there is none or it has expired. */
    public Optional<StoredValue> get(ByteString key) {
        var value = row(key).filter(stored -> !isExpired(stored));
        lookups.add(key, value.isPresent());
        return value;
    }

    public Lookups lookups() {
        return lookups;
    }

    /** The version of a key; 0 if it is missing. */
    public long versionOf(ByteString key) {
        return get(key).map(StoredValue::getVersion).orElse(0L);
    }

    /** Whether a key may have been written, or has expired, since WATCH read it. Only on the primary. */
    public boolean mayHaveChanged(WatchedKey watched) {
        var key = watched.getKey();
        if (versionOf(key) != watched.getVersion()) {
            return true;
        } else if (!watched.hasRevision()) {
            return false;
        } else if (LogTail.recoveryEpochOf(watched.getRevision()) != LogTail.recoveryEpochOf(revision)) {
            // A forced recovery may have undone a write that the client has seen.
            return true;
        }
        // The key was missing at WATCH and is missing now. If it had a value in between, that value has either expired
        // and is still in the key's row, or was removed and is in the history.
        return watched.getVersion() == 0
                && (row(key).map(StoredValue::getVersion).orElse(0L) > watched.getRevision()
                        || history().mayHaveRemoved(key, watched.getRevision()));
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

    /** Visits the keys of a span in one bucket. The visitor must not write. */
    public void forEachKey(int bucket, KeySpan span, BiConsumer<ByteString, StoredValue> visitor) {
        rows().visit(RowLayout.valuesStart(bucket, span), RowLayout.valuesEnd(bucket, span), (rowKey, row) -> {
            var value = parseValue(row);
            if (!isExpired(value)) {
                visitor.accept(RowLayout.keyIn(rowKey), value);
            }
            return true;
        });
    }

    /** The partition's rows. Must not be called on a single-value view ({@link #ofValue}). */
    public MeteredRows rows() {
        return requireNonNull(rows, "a single-value view has no rows");
    }

    private LogClock clock() {
        return requireNonNull(clock, "only the primary's view has a clock");
    }

    private RemovalHistory.OfPartition history() {
        return requireNonNull(history, "only the primary's view has a removal history");
    }

    /**
     * Pseudorandom numbers that are determined by the time, the revision and the {@link #seed}, so that simulations are
     * reproducible.
     */
    public RandomGenerator random() {
        if (random == null) {
            random = new SplittableRandom(Long.reverse(timestampMillis) ^ revision ^ seed);
        }
        return random;
    }

    /** Makes the random numbers differ from those of other reads or log entries in the same millisecond. */
    void seed(long unique) {
        // Scramble the bits. Otherwise consecutive seeds and consecutive revisions could cancel out in the XOR in
        // random().
        seed = new SplittableRandom(unique).nextLong();
    }

    private Optional<StoredValue> row(ByteString key) {
        if (!key.equals(cachedKey)) {
            cachedRow = Optional.ofNullable(rows().get(RowLayout.value(key))).map(this::parseValue);
            cachedKey = key;
        }
        return cachedRow;
    }

    /**
     * Parses a key's row. The row includes the packed rows of a small collection, although most commands need few of
     * them or none. Packed rows are therefore exempt from the read limit, which would otherwise abort a script that
     * checks or deletes many small collections.
     */
    private StoredValue parseValue(byte[] row) {
        var value = rows().parse(StoredValue.parser(), row);
        rows().exemptFromReadLimit(value.getPackedRows().size());
        return value;
    }

    private boolean isExpired(StoredValue value) {
        return Expiry.isExpired(value, nowMillis());
    }

    /** The version that a key gets if the current operation writes it. */
    public long version() {
        return revision + 1;
    }

    /** The slots that the partition owns; all of them in a single-value view. */
    public SlotRange slots() {
        return slots;
    }

    /**
     * The time with which expiry times are compared: {@link #clockMillis}, or 0 during {@link #ignoringExpiry}, so that
     * nothing counts as expired.
     */
    public long nowMillis() {
        return ignoresExpiry ? 0 : timestampMillis;
    }

    /** The time of the operation, in Unix milliseconds. */
    public long clockMillis() {
        return timestampMillis;
    }

    /**
     * Advances the clock past every time that a client has seen. Call it at the start of an operation that may call
     * {@link #readTime}.
     */
    public void tick() {
        clock().tick();
        timestampMillis = clock().millis();
    }

    /** {@link #clockMillis} in microseconds, for a client to see. Only on the primary. */
    public long readTime() {
        return clock().read();
    }

    /**
     * Runs writes that replay those of another server, with no key counting as expired. If a key had expired when that
     * server ran the writes, the server has sent an explicit deletion for it.
     */
    public void ignoringExpiry(Runnable writes) {
        ignoresExpiry = true;
        try {
            writes.run();
        } finally {
            ignoresExpiry = false;
        }
    }

    /** Whether the current command repeats a write of another server: see {@link #ignoringExpiry}. */
    public boolean isReplaying() {
        return ignoresExpiry;
    }

    /** The expiry time of a value written now. A time to live of 0 yields 0, which means no expiry. */
    public long expiresAt(long timeToLiveMillis) {
        if (timeToLiveMillis == 0) {
            return 0;
        }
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

    // ---- writing ------------------------------------------------------------------------------------------------

    /** Replaces whatever the key holds. */
    public void put(ByteString key, ByteString value, long expiresAtMillis) {
        put(key, value, expiresAtMillis, KeyspaceEvent.IMPLIED);
    }

    /** @param event the name of the Redis keyspace event, if it is not {@code set} */
    public void put(ByteString key, ByteString value, long expiresAtMillis, KeyspaceEvent event) {
        var change =
                change(Change.Kind.SET, key).setEvent(event.text()).setValue(value).setExpiresAtMillis(expiresAtMillis);
        if (mayHoldCollections || expiresAtMillis != 0 || announcesExpired) {
            row(key).ifPresent(old -> overwrite(old, change));
        }
        if (value.size() > Chunks.MAX_UNCHUNKED) {
            change.setFieldCount(Chunks.count(value.size()));
            mayHoldCollections = true;
        }
        add(change);
    }

    /**
     * Adds to a change what is needed to replace the old value: the deletion of its rows and of its expiry index entry.
     *
     * <p>If the old value had expired, the sweeper will never find it, so this change carries the keyspace event
     * {@code expired}. A separate change would have the same version, and a watcher that skips repeated versions would
     * miss the new value.
     */
    private void overwrite(StoredValue old, Change.Builder change) {
        change.setReplacesExpired(announcesExpired && Expiry.hasPassed(old.getExpiresAtMillis(), nowMillis()));
        dropFields(old, replaceExpiry(old, change));
    }

    /** Completes and logs a change of {@link Elements}. */
    public void putCollection(Change.Builder change) {
        row(change.getKey()).ifPresent(old -> replaceExpiry(old, change));
        mayHoldCollections = true;
        dropSupersededMetadata(change.getKey());
        add(change.setKind(Change.Kind.FIELDS_CHANGED).setVersion(version()));
    }

    /**
     * Saves log space by clearing the metadata of the previous change, if the current operation made that change to the
     * same collection. An operation's changes are applied together, so only the last metadata matters. Strings and
     * hashes are excepted: watchers get a string's length with each change, and a hash's metadata determines its entry
     * in the expiry index.
     */
    private void dropSupersededMetadata(ByteString key) {
        int last = changes.size() - 1;
        var previous = last >= changesAtBegin ? changes.get(last) : Change.getDefaultInstance();
        if (previous.getKind() == Change.Kind.FIELDS_CHANGED
                && previous.getType() != ValueType.VALUE_TYPE_STRING
                && previous.getType() != ValueType.VALUE_TYPE_HASH
                && !previous.getValue().isEmpty()
                && previous.getKey().equals(key)) {
            changes.set(last, previous.toBuilder().clearValue().build());
            rows().countLogged(-previous.getValue().size());
        }
    }

    /**
     * Logs the deletion of a collection that a command has emptied.
     *
     * @param names the stored names of all its rows; null if they are not known
     */
    public void deleteCollection(Change.Builder change, @Nullable List<ByteString> names) {
        get(change.getKey()).ifPresent(old -> {
            change.setKind(Change.Kind.DELETE).setVersion(version()).setStaleExpiryMillis(Expiry.dueMillis(old));
            add(names == null || PackedRows.isPacked(old) ? dropFields(old, change) : dropFields(names, change));
            removals.add(Removal.ofKey(change.getKey(), old.getVersion()));
        });
    }

    /**
     * Changes the expiry time of a key. The change repeats the key's row: a small string, or a header.
     *
     * @return false, without a write, if the key is missing or has this expiry time already
     */
    public boolean expire(ByteString key, long expiresAtMillis) {
        return expire(key, expiresAtMillis, false);
    }

    /** @param writesSameTime whether to write, and return true, even if the key has this expiry time already */
    public boolean expire(ByteString key, long expiresAtMillis, boolean writesSameTime) {
        var old = get(key).orElse(null);
        if (old == null || old.getExpiresAtMillis() == expiresAtMillis && !writesSameTime) {
            return false;
        }
        var change = change(Change.Kind.EXPIRY_CHANGED, key)
                .setValue(old.getValue())
                .setType(old.getType())
                .setFieldCount(old.getFields())
                .setPackedRows(old.getPackedRows())
                .setExpiresAtMillis(expiresAtMillis);
        add(replaceExpiry(old, change));
        return true;
    }

    /**
     * Deletes a key. This counts as a write even if the key is missing. An expired row is deleted too, because a
     * replica whose clock is behind would still read it.
     */
    public void delete(ByteString key) {
        delete(key, KeyspaceEvent.IMPLIED);
    }

    /** @param event the name of the Redis keyspace event, if it is not {@code del} */
    public void delete(ByteString key, KeyspaceEvent event) {
        hasWritten = true;
        row(key).ifPresent(old -> delete(
                old,
                isExpired(old)
                        ? expired(key, old)
                        : change(Change.Kind.DELETE, key).setEvent(event.text())));
    }

    /**
     * The change that removes an expired key. If the key's own expiry time has not passed, the key is a hash whose last
     * field has expired, and the event is {@code hexpired}.
     */
    private Change.Builder expired(ByteString key, StoredValue old) {
        var change = change(Change.Kind.EXPIRED, key);
        return Expiry.hasPassed(old.getExpiresAtMillis(), nowMillis())
                ? change
                : change.setType(old.getType()).setEvent(KeyspaceEvent.HEXPIRED.text());
    }

    private void delete(StoredValue old, Change.Builder change) {
        add(dropFields(old, change.setStaleExpiryMillis(Expiry.dueMillis(old))));
        removals.add(Removal.ofKey(change.getKey(), old.getVersion()));
    }

    /**
     * Deletes all keys in a span, which must not be an empty range. The keys' entries may stay in the expiry index
     * until they are due.
     */
    public void deleteRange(KeySpan span) {
        long newestVersion = hasWritten ? version() : revision;
        var change = change(Change.Kind.RANGE_DELETED, span.from()).setTo(span.to());
        add(RangeDeletion.plan(change, slots, rows()).setDropsAllFields(mayHoldCollections));
        change.getDroppedKeysList().forEach(key -> removals.add(Removal.ofKey(key, newestVersion)));
        change.getDroppedBucketsList().forEach(bucket -> removals.add(Removal.ofBucket(bucket, newestVersion)));
        if (span.equals(KeySpan.ALL)) {
            flushedVersion = newestVersion;
        }
    }

    /**
     * At most {@code limit} entries of the expiry index that are due, the earliest first; fewer if keys are long.
     * Returns no entries while the partition follows Redis: see {@link LiveImportState}.
     */
    List<ExpiryEntry> dueEntries(int limit) {
        if (following().isPresent()) {
            return List.of();
        }
        return new DueEntries(rows(), slots, timestampMillis).take(limit);
    }

    /**
     * Removes the expired fields of a hash, if a due entry of the expiry index belongs to a hash that has not expired
     * as a whole. The entry then moves to the next expiry time of the key or of a remaining field.
     *
     * @return the number of removed fields, at most {@code limit}. If it is 0, the caller must pass the entry to
     *     {@link #deleteDue}
     */
    int deleteDueFields(ExpiryEntry entry, int limit) {
        var key = entry.key();
        return rowOf(entry)
                .filter(header -> !isExpired(header))
                .map(header -> new HashValue(Elements.of(this, key, header)).removeExpired(limit, key.size()))
                .orElse(0);
    }

    /**
     * The row of the key that an expiry index entry refers to; empty if the entry is stale, because the key was deleted
     * or has another expiry time now.
     */
    private Optional<StoredValue> rowOf(ExpiryEntry entry) {
        return row(entry.key()).filter(value -> Expiry.dueMillis(value) == entry.expiresAtMillis());
    }

    /**
     * Deletes a due entry of the expiry index, and also the entry's key, unless the entry is stale.
     *
     * @return whether the key was deleted
     */
    boolean deleteDue(ExpiryEntry entry) {
        var expired = rowOf(entry).filter(this::isExpired);
        if (expired.isPresent()) {
            delete(expired.get(), expired(entry.key(), expired.get()));
        } else {
            log(Change.newBuilder().setKey(entry.key()).setStaleExpiryMillis(entry.expiresAtMillis()));
        }
        return expired.isPresent();
    }

    /**
     * Publishes a message if the operation commits. The message is part of the log entry.
     *
     * @return the number of its subscribers, as far as this node knows them
     */
    public int publish(Publication message) {
        rows().countLogged(CodedOutputStream.computeMessageSize(Published.MESSAGES_FIELD_NUMBER, message));
        hold(message.getSerializedSize());
        published.add(message);
        return subscribers.applyAsInt(message);
    }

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
        rows().checkTime();
    }

    /** Whether an operation that may stop at any point, such as the removal of expired keys, should stop now. */
    public boolean shouldYield() {
        return hasYielded || !rows().hasHeadroom() || rows().isExhausted();
    }

    /** Makes {@link #shouldYield} true for the rest of the current operation. */
    void yieldNow() {
        hasYielded = true;
    }

    /** Whether the operation runs only as a {@link Trial}. It must then not use resources that real operations share. */
    public boolean isTrial() {
        return isTrial;
    }

    void markAsTrial() {
        isTrial = true;
    }

    private Change.Builder change(Change.Kind kind, ByteString key) {
        return Change.newBuilder().setKind(kind).setKey(key).setVersion(version());
    }

    /**
     * Makes a change delete the key's old entry in the expiry index, if the change writes an entry with another time.
     * If the new value does not expire, the old entry stays until it is due. Stale entries must be tolerated anyway,
     * because a plain set does not always read the old value.
     */
    private static Change.Builder replaceExpiry(StoredValue old, Change.Builder change) {
        long oldMillis = Expiry.dueMillis(old);
        long newMillis = Expiry.dueMillis(change);
        return newMillis != 0 && newMillis != oldMillis ? change.setStaleExpiryMillis(oldMillis) : change;
    }

    private Change.Builder dropFields(StoredValue old, Change.Builder change) {
        return PackedRows.separateRows(old) == 0
                ? change
                : dropFields(Elements.fewNames(this, change.getKey(), old), change);
    }

    private static Change.Builder dropFields(@Nullable List<ByteString> names, Change.Builder change) {
        boolean isListed =
                names != null && names.stream().mapToInt(ByteString::size).sum() <= LISTED_NAME_BYTES;
        return isListed ? change.addAllDroppedFields(names) : change.setDropsAllFields(true);
    }

    private void add(Change.Builder change) {
        hasWritten = true;
        log(change);
    }

    private void log(Change.Builder builder) {
        if (isReadOnly) {
            throw new IllegalStateException("a read has tried to write");
        }
        var change = builder.build();
        cachedKey = null;
        rows().countLogged(CodedOutputStream.computeMessageSize(Effects.CHANGES_FIELD_NUMBER, change));
        RowLayout.write(change, rows());
        changes.add(change);
    }

    /** Whether the current operation has written. */
    boolean hasWritten() {
        return hasWritten;
    }

    // ---- following a Redis server: see LiveImportState ------------------------------------------------------------

    /**
     * The partition's {@link LiveImportState} state, including the changes so far; empty unless the partition follows a Redis
     * server. Always empty in a read-only view.
     */
    public Optional<Following> following() {
        var following = followingAtStart;
        for (var change : changes) {
            following = LiveImportState.after(following, change);
        }
        return following;
    }

    /**
     * @param next the new {@link LiveImportState} state; a state with an empty {@code run} (the id of the import) stops the
     *     following
     */
    public void setFollowing(Following next) {
        add(Change.newBuilder().setFollowing(next));
    }

    // ---- for scripts, whose commands and duration are not known in advance ---------------------------------------

    /**
     * Starts timing a script, and returns how long it may run, in nanoseconds. Call {@link #countScriptTime}
     * afterwards.
     */
    public long beginScript() {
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

    // ---- for the evaluator --------------------------------------------------------------------------------------

    /**
     * Makes this a primary's view, which can read the time and check watched keys. The clock must show the timestamp
     * that was passed to the constructor.
     */
    void onPrimary(LogClock logClock, RemovalHistory.OfPartition removed) {
        clock = logClock;
        history = removed;
    }

    void startFollowingAt(Optional<Following> following) {
        followingAtStart = following;
    }

    /** @param announces whether the table publishes the keyspace event {@code expired}. Every set then reads the old row */
    void announceExpired(boolean announces) {
        announcesExpired = announces;
    }

    void countSubscribersWith(ToIntFunction<Publication> counter) {
        subscribers = counter;
    }

    /** Begins an operation, which must end with {@link #commit} or {@link #rollBack}. */
    void begin(int maxBytes) {
        hasYielded = false;
        publishedAtBegin = published.size();
        rows().savepoint(maxBytes);
        changesAtBegin = changes.size();
    }

    void commit() {
        revision += hasWritten ? 1 : 0;
        hasWritten = false;
        for (var removal : removals) {
            history().add(removal);
        }
        if (flushedVersion != 0) {
            history().raiseFloor(flushedVersion);
        }
        forgetRemovals();
    }

    void rollBack() {
        rows().rollBack();
        changes.subList(changesAtBegin, changes.size()).clear();
        published.subList(publishedAtBegin, published.size()).clear();
        cachedKey = null;
        hasWritten = false;
        forgetRemovals();
    }

    private void forgetRemovals() {
        removals.clear();
        flushedVersion = 0;
    }

    /** Whether the current operation has published a message. */
    boolean hasPublished() {
        return published.size() > publishedAtBegin;
    }

    List<Publication> published() {
        return published;
    }

    /** The changes of the current operation. */
    List<Change> ownChanges() {
        return changes.subList(changesAtBegin, changes.size());
    }

    List<Change> changes() {
        return changes;
    }

    /**
     * The partition's revision before the current operation; every write increases it by one. In a read-only view, the
     * rows may also include later writes.
     */
    public long revision() {
        return revision;
    }

    boolean mayHoldCollections() {
        return mayHoldCollections;
    }
}

package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.RemovalHistory.Removal;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.rows.RequestRows;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowLayout.ExpiryEntry;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.Draft;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
import io.aitta.kv.types.Elements;
import io.aitta.kv.types.PackedRows;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.ChangeOrBuilder;
import io.aitta.proto.record.v1.Effects;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.IndexChange;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Publication;
import io.aitta.proto.record.v1.Published;
import io.aitta.proto.record.v1.SnapshotRow;
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.TurnWrites;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.ErrorReason;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.LongPredicate;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The keys as the operations of one log entry see them on the primary. It turns each write into a {@link Change} that
 * says everything that a replica must do, such as which old rows to delete, so that replicas apply it without reading.
 * A change is visible to all later reads of the entry at once.
 *
 * <p>Each operation runs between {@link #begin} and either {@link #commit} or {@link #rollBack}. The {@link WriteSet}
 * checks that order.
 */
final class WriteView extends KeySpace {
    /**
     * The deletion of a collection lists its rows only if their names total at most this many bytes. Otherwise it uses
     * a range tombstone. See {@link Elements#FEW_ROWS}.
     */
    private static final int LISTED_NAME_BYTES = 8 << 10;

    private final WriteSet writes;

    /** Invariant: the clock stands still from the first write of an operation to the end of that operation. */
    private final LogClock clock;

    /** Whether the table publishes the keyspace event {@code expired}. Every set then reads the old row. */
    private final boolean announcesExpired;

    private final ToIntFunction<Publication> subscribers;
    private final boolean isTrial;

    /** At a coordinator, {@link #followingByPartition} before the entry. Null elsewhere. */
    private final @Nullable Supplier<NavigableMap<Integer, Following>> lockedPartitions;

    /**
     * False only if the partition has no collection and no chunked string. Setting a key then need not read the old
     * value, because it has no further rows to delete. Invariant: no change creates such rows while this is false.
     */
    private boolean mayHoldCollections;

    /** True during {@link #ignoringExpiry}. */
    private boolean isReplaying;

    /** Whether the current operation has left out optional work, because its rows are not in memory. */
    private boolean hasYielded;

    /** The drafts of the current operation. Null unless that operation logs only its {@link NetEffect}. */
    private @Nullable Drafts drafts;

    private LongPredicate isFirstSplitWithdrawn = epoch -> false;

    private RequestRetention requests = RequestRetention.unknown();

    private WriteView(
            MeteredRows rows,
            LogTail before,
            LogClock clock,
            RemovalHistory.OfPartition history,
            boolean announcesExpired,
            ToIntFunction<Publication> subscribers,
            boolean isTrial,
            @Nullable Supplier<NavigableMap<Integer, Following>> lockedPartitions) {
        super(rows, before.nextPosition());
        this.clock = clock;
        this.announcesExpired = announcesExpired;
        this.subscribers = subscribers;
        this.isTrial = isTrial;
        this.lockedPartitions = lockedPartitions;
        writes = new WriteSet(before, history);
        mayHoldCollections = before.mayHoldCollections();
    }

    /**
     * The view for the entry that follows {@code before}.
     *
     * @param subscribers counts the subscribers of a message, which is the reply of PUBLISH
     */
    static WriteView ofEntry(
            MeteredRows rows,
            LogTail before,
            LogClock clock,
            RemovalHistory.OfPartition history,
            boolean announcesExpired,
            ToIntFunction<Publication> subscribers) {
        return new WriteView(rows, before, clock, history, announcesExpired, subscribers, false, null);
    }

    /** The view for the turn of a coordinator, which keeps no history of removals. */
    static WriteView ofTurn(
            MeteredRows rows,
            LogTail before,
            LogClock clock,
            EvaluatorSettings settings,
            Supplier<NavigableMap<Integer, Following>> lockedPartitions) {
        var history = new RemovalHistory(0).begin(0);
        boolean announcesExpired = settings.announcesExpired().getAsBoolean();
        return new WriteView(
                rows, before, clock, history, announcesExpired, settings.subscribers(), false, lockedPartitions);
    }

    /** The view for a {@link Trial}, which shares no state with the primary's evaluator. */
    static WriteView ofTrial(MeteredRows rows, ApplyStateRecord applied, LogClock clock, boolean announcesExpired) {
        var before = new LogTail(
                rows.slots(), 0, ApplyStates.revisionOf(applied), applied.getMayHoldCollections(), Optional.empty());
        var history = new RemovalHistory(0).begin(0);
        return new WriteView(rows, before, clock, history, announcesExpired, message -> 0, true, null);
    }

    // ---- the bounds of an operation ----------------------------------------------------------------------------

    /** @param maxBytes the size limit of the operation */
    void begin(int maxBytes) {
        writes.begin();
        rows().savepoint(maxBytes);
        hasYielded = false;
    }

    /** Runs an operation after {@link #begin}. If this method throws, the caller must roll back. */
    void run(Operation operation, CommandTable commands, Outcome.Builder outcome) throws Rejected {
        var own = Operations.logsNetEffect(operation) ? new Drafts(rows()) : null;
        drafts = own;
        try {
            OperationType.of(operation).action().run(operation, commands, this, outcome);
        } finally {
            drafts = null;
        }
        if (own != null && (own.hasHadAny() || writes.ownChanges().size() > 1)) {
            var net = new NetEffect(writes.ownChanges());
            if (own.hasHadAny() || net.isWorthwhile(rows().operationLogBytes())) {
                rewrite(net, own.byPosition());
            }
        }
    }

    /**
     * Logs the changes of the current operation anew: the superseded ones without their content, and the others with
     * their drafts. The rows are written anew too, because they must be those that a replica derives from the log.
     */
    private void rewrite(NetEffect net, Map<Integer, Draft> remaining) {
        var changes = writes.takeOwnChanges();
        rows().rollBack();
        forgetCachedRow();
        var untouched = new HashSet<ByteString>();
        for (int i = 0; i < changes.size(); i++) {
            var change = changes.get(i);
            var draft = remaining.get(i);
            if (net.isSuperseded(i)) {
                untouched.add(change.getKey());
                log(NetEffect.eventsOf(change));
            } else if (draft != null) {
                rows().requireWritable(draft.bytes());
                var complete = change.toBuilder();
                draft.fields().accept(complete);
                log(complete.build());
            } else {
                log(NetEffect.discardsValue(change) && untouched.remove(change.getKey()) ? ofOldValue(change) : change);
            }
        }
    }

    /** Makes a change discard the value that its key had before the operation, instead of a superseded value. */
    private Change ofOldValue(Change discarding) {
        var change = discarding.toBuilder()
                .clearDroppedFields()
                .clearDropsAllFields()
                .clearStaleExpiryMillis();
        if (discarding.getKind() == Change.Kind.SET) {
            overwritten(change).ifPresent(old -> dropFields(old, replaceExpiry(old, change)));
        } else {
            row(change.getKey()).ifPresent(old -> dropFields(old, change.setStaleExpiryMillis(Expiry.dueMillis(old))));
        }
        return change.build();
    }

    void commit() {
        writes.commit();
    }

    void rollBack() {
        writes.rollBack();
        rows().rollBack();
        forgetCachedRow();
    }

    @Override
    public boolean isReadOnly() {
        return false;
    }

    @Override
    public boolean hasWritten() {
        return writes.hasWritten();
    }

    /** What the operations have written so far. */
    WriteSet writes() {
        return writes;
    }

    void expectCollections() {
        mayHoldCollections = true;
    }

    LogClock clock() {
        return clock;
    }

    boolean mayHoldCollections() {
        return mayHoldCollections;
    }

    @Override
    public long revision() {
        return writes.revision();
    }

    @Override
    public boolean isTrial() {
        return isTrial;
    }

    @Override
    public boolean shouldYield() {
        return hasYielded || super.shouldYield();
    }

    /** Makes {@link #shouldYield} true for the rest of the current operation. */
    void yieldNow() {
        hasYielded = true;
    }

    // ---- reading -----------------------------------------------------------------------------------------------

    @Override
    public boolean mayHaveChanged(WatchedKey watched) {
        var key = watched.getKey();
        if (differsFrom(watched)) {
            return true;
        } else if (!watched.hasRevision()) {
            return false;
        }
        // The key was missing at WATCH and is missing now. If it had a value in between, that value has either expired
        // and is still in the key's row, or was removed and is in the history.
        return watched.getVersion() == 0
                && (row(key).map(StoredValue::getVersion).orElse(0L) > watched.getRevision()
                        || writes.mayHaveRemoved(key, watched.getRevision()));
    }

    @Override
    public long clockMillis() {
        return clock.millis();
    }

    @Override
    public long latestMillis() {
        return clock.latestMillis();
    }

    @Override
    public void tick() {
        Invariant.check(!writes.hasWritten(), "the clock advances during a write");
        clock.tick();
    }

    @Override
    public long readTime() {
        return clock.read();
    }

    // ---- writing -----------------------------------------------------------------------------------------------

    @Override
    public void put(ByteString key, ByteString value, long expiresAtMillis, KeyspaceEvent event) {
        requireStorable(key);
        var change = change(Change.Kind.SET, key)
                .setEvent(event.text())
                .setValue(value)
                .setExpiresAtMillis(expiresAtMillis);
        overwritten(change).ifPresent(old -> overwrite(old, change));
        if (value.size() > Chunks.MAX_UNCHUNKED) {
            change.setFieldCount(Chunks.count(value.size()));
            mayHoldCollections = true;
        }
        add(change);
    }

    /** The row that a change of the kind SET overwrites; empty if there is none, or if the change does not depend on it. */
    private Optional<StoredValue> overwritten(ChangeOrBuilder set) {
        if (!mayHoldCollections && set.getExpiresAtMillis() == 0 && !announcesExpired) {
            return Optional.empty();
        }
        return row(set.getKey());
    }

    /** Redis commands may name the empty key, so that programs can read or delete it, but must not create it. */
    private static void requireStorable(ByteString key) {
        if (key.isEmpty()) {
            throw new MeteredRows.LimitExceeded(ErrorReason.REQUEST_TOO_LARGE, "a key has at least one byte");
        }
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

    @Override
    public void putCollection(Change.Builder change) {
        requireStorable(change.getKey());
        row(change.getKey()).ifPresent(old -> replaceExpiry(old, change));
        mayHoldCollections = true;
        rows().countLogged(-writes.dropSupersededMetadata(change.getKey()));
        add(change.setKind(Change.Kind.FIELDS_CHANGED).setVersion(version()));
    }

    @Override
    public boolean takesDrafts() {
        return drafts != null;
    }

    @Override
    public void putDraft(Change.Builder change, Draft draft) {
        putCollection(change);
        requireNonNull(drafts).add(change.getKey(), writes.ownChanges().size() - 1, draft);
    }

    @Override
    public RowReader rowsOf(ByteString key) {
        return drafts == null ? rows() : drafts.rowsOf(key);
    }

    @Override
    public void deleteCollection(Change.Builder change, @Nullable List<ByteString> names) {
        get(change.getKey()).ifPresent(old -> {
            change.setKind(Change.Kind.DELETE).setVersion(version()).setStaleExpiryMillis(Expiry.dueMillis(old));
            add(names == null || PackedRows.isPacked(old) ? dropFields(old, change) : dropFields(names, change));
            writes.removed(Removal.ofKey(change.getKey(), old.getVersion()));
        });
    }

    @Override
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

    @Override
    public void delete(ByteString key, KeyspaceEvent event) {
        writes.countAsWrite();
        row(key).ifPresent(old -> delete(
                old,
                isExpired(old)
                        ? expired(key, old)
                        : change(Change.Kind.DELETE, key).setEvent(event.text())));
    }

    /** Deletes a key whose row {@code old} has expired. */
    void deleteExpired(ByteString key, StoredValue old) {
        Invariant.check(isExpired(old), "a key is removed before it has expired");
        delete(old, expired(key, old));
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
        writes.removed(Removal.ofKey(change.getKey(), old.getVersion()));
    }

    @Override
    public void deleteRange(KeySpan span) {
        long newestVersion = writes.hasWritten() ? version() : revision();
        var change = change(Change.Kind.RANGE_DELETED, span.from()).setTo(span.to());
        change.setKeepsRequests(requests.mayHaveRows() && span.equals(KeySpan.ALL));
        add(RangeDeletion.plan(change, slots(), rows()).setDropsAllFields(mayHoldCollections));
        noteRangeRemoval(change, newestVersion);
    }

    private void noteRangeRemoval(ChangeOrBuilder change, long newestVersion) {
        change.getDroppedKeysList().forEach(key -> writes.removed(Removal.ofKey(key, newestVersion)));
        change.getDroppedBucketsList().forEach(bucket -> writes.removed(Removal.ofBucket(bucket, newestVersion)));
        if (change.getKey().isEmpty() && change.getTo().isEmpty()) {
            writes.removedAll(newestVersion);
        }
    }

    /** Deletes an entry of the expiry index that no longer belongs to its key. This does not count as a write. */
    void deleteStale(ExpiryEntry entry) {
        log(Change.newBuilder()
                .setKey(entry.key())
                .setStaleExpiryMillis(entry.expiresAtMillis())
                .build());
    }

    /**
     * The row of the key that an expiry index entry refers to, expired or not; empty if the entry is stale, because the
     * key was deleted or has another expiry time now.
     */
    Optional<StoredValue> rowOf(ExpiryEntry entry) {
        return row(entry.key()).filter(value -> Expiry.dueMillis(value) == entry.expiresAtMillis());
    }

    @Override
    public int publish(Publication message) {
        rows().countLogged(CodedOutputStream.computeMessageSize(Published.MESSAGES_FIELD_NUMBER, message));
        hold(message.getSerializedSize());
        writes.publish(message);
        return subscribers.applyAsInt(message);
    }

    // ---- request ids -------------------------------------------------------------------------------------------

    void continueRequests(RequestRetention ofPrimary) {
        requests = ofPrimary;
    }

    RequestRetention requests() {
        return requests;
    }

    /** Writes one of the {@link RequestRows}. This does not count as a write. */
    void putRequest(ByteString firstKey, SnapshotRow.Builder row) {
        var change = Change.newBuilder().setKey(firstKey).setRequest(row).build();
        requests.onWrite(change);
        log(change);
    }

    /** Deletes the windows of {@link RequestRows} that have been kept for long enough, if there are any. */
    void forgetOldRequests() {
        if (!rows().locked().isAll()) {
            requests.dueDeletion()
                    .ifPresent(change ->
                            log(change.setSlots(SlotRanges.encode(slots())).build()));
        }
    }

    // ---- transactions across partitions ------------------------------------------------------------------------

    /** Sets the keys that the following operations must not touch. */
    void respect(LockedKeys locked) {
        rows().respect(locked);
        forgetCachedRow();
    }

    /**
     * Makes a committed write set the current operation, which must then be committed too.
     *
     * @param changes the write set's changes, restricted to this partition's slots
     */
    void adopt(TurnWrites committed, List<Change> changes) {
        writes.raiseRevision(committed.getRevision());
        clock.raiseTo(committed.getTimestampMillis(), committed.getTimeMicros());
        for (var ofTurn : changes) {
            var change = ofTurn.hasRequest() ? adoptRequest(ofTurn) : ofTurn;
            writes.raiseRevision(change.getVersion());
            mayHoldCollections |= change.getFieldCount() > 0;
            rows().writeCommitted(change, CodedOutputStream.computeMessageSize(Effects.CHANGES_FIELD_NUMBER, change));
            writes.addCommitted(change);
            switch (change.getKind()) {
                case DELETE, EXPIRED -> writes.removed(Removal.ofKey(change.getKey(), change.getVersion()));
                case RANGE_DELETED -> noteRangeRemoval(change, change.getVersion());
                default -> {}
            }
        }
        forgetCachedRow();
    }

    /** A coordinator does not know which of the alternating windows is current. */
    private Change adoptRequest(Change row) {
        boolean alternates = RequestRows.windowIn(row.getRequest().getKey().toByteArray()) >= RequestRows.FIRST_WINDOW;
        var own = alternates ? RequestRows.movedTo(requests.current(), row) : row;
        requests.onWrite(own);
        return own;
    }

    @Override
    public void changeIndex(IndexChange change) {
        add(Change.newBuilder().setIndex(change));
    }

    // ---- importing from a Redis server -------------------------------------------------------------------------

    void withdrawFirstSplits(LongPredicate isWithdrawn) {
        isFirstSplitWithdrawn = isWithdrawn;
    }

    @Override
    public boolean isFirstSplitWithdrawn(long splitEpoch) {
        return isFirstSplitWithdrawn.test(splitEpoch);
    }

    @Override
    public Optional<Following> following() {
        return writes.following();
    }

    @Override
    public void setFollowing(Following next) {
        add(Change.newBuilder().setFollowing(next));
    }

    @Override
    public NavigableMap<Integer, Following> followingByPartition() {
        if (lockedPartitions == null) {
            return new TreeMap<>(
                    isTrial ? Map.of() : Map.of(slots().first(), following().orElse(Following.getDefaultInstance())));
        }
        return LiveImportState.after(lockedPartitions.get(), writes.changes());
    }

    @Override
    public void setFollowingOf(int firstSlot, Following next) {
        var change = Change.newBuilder().setFollowing(next);
        add(
                lockedPartitions == null
                        ? change
                        : change.setSlots(SlotRanges.encode(new SlotRange(firstSlot, firstSlot))));
    }

    @Override
    public void ignoringExpiry(Runnable replayed) {
        Invariant.check(!isReplaying, "a replay is nested in another");
        isReplaying = true;
        try {
            replayed.run();
        } finally {
            isReplaying = false;
        }
    }

    @Override
    public boolean isReplaying() {
        return isReplaying;
    }

    // ---- building changes --------------------------------------------------------------------------------------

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
        writes.countAsWrite();
        log(change.build());
    }

    private void log(Change change) {
        Invariant.check(
                mayHoldCollections || change.getFieldCount() == 0 || change.getKind() == Change.Kind.EXPIRY_CHANGED,
                "a change writes a collection, but the partition counts as having none");
        forgetCachedRow();
        rows().countLogged(CodedOutputStream.computeMessageSize(Effects.CHANGES_FIELD_NUMBER, change));
        RowLayout.write(change, rows());
        writes.add(change);
        if (drafts != null) {
            drafts.follow(change);
        }
    }
}

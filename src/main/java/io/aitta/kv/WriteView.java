package io.aitta.kv;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.kv.RemovalHistory.Removal;
import io.aitta.kv.leases.LeaseTimers;
import io.aitta.kv.rows.ApplyStates;
import io.aitta.kv.rows.Chunks;
import io.aitta.kv.rows.Expiry;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.rows.LiveImportState;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.kv.space.Draft;
import io.aitta.kv.space.KeySpace;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.kv.space.LockedKeys;
import io.aitta.kv.space.MeteredRows;
import io.aitta.kv.space.Rejected;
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
import io.aitta.proto.record.v1.StoredValue;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.ErrorReason;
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

    private final WriteSet writes;

    /** Invariant: the clock stands still from the first write of an operation to the end of that operation. */
    private final LogClock clock;

    private final OldValues oldValues;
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

    /** Null in a trial and at a coordinator. */
    private @Nullable LeaseTimers leaseTimers;

    private WriteView(
            MeteredRows rows,
            LogTail before,
            LogClock clock,
            RemovalHistory.OfPartition history,
            EventOptions events,
            ToIntFunction<Publication> subscribers,
            boolean isTrial,
            @Nullable Supplier<NavigableMap<Integer, Following>> lockedPartitions) {
        super(rows, before.nextPosition());
        this.clock = clock;
        this.subscribers = subscribers;
        this.isTrial = isTrial;
        this.lockedPartitions = lockedPartitions;
        writes = new WriteSet(before, history);
        mayHoldCollections = before.mayHoldCollections();
        oldValues = new OldValues(this, events);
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
            EventOptions events,
            ToIntFunction<Publication> subscribers) {
        return new WriteView(rows, before, clock, history, events, subscribers, false, null);
    }

    /** The view for the turn of a coordinator, which keeps no history of removals. */
    static WriteView ofTurn(
            MeteredRows rows,
            LogTail before,
            LogClock clock,
            EvaluatorSettings settings,
            Supplier<NavigableMap<Integer, Following>> lockedPartitions) {
        var history = new RemovalHistory(0).begin(0);
        var events = settings.events().get();
        return new WriteView(rows, before, clock, history, events, settings.subscribers(), false, lockedPartitions);
    }

    /** The view for a {@link Trial}, which shares no state with the primary's evaluator. */
    static WriteView ofTrial(MeteredRows rows, ApplyStateRecord applied, LogClock clock, EventOptions events) {
        var before = new LogTail(
                rows.slots(), 0, ApplyStates.revisionOf(applied), applied.getMayHoldCollections(), Optional.empty());
        var history = new RemovalHistory(0).begin(0);
        return new WriteView(rows, before, clock, history, events, message -> 0, true, null);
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
                net.rewrite(this, oldValues, own.byPosition());
            }
        }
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

    /** {@link #row}, for this package. */
    Optional<StoredValue> storedRow(ByteString key) {
        return row(key);
    }

    /** {@link #forgetCachedRow}, for this package. */
    void forgetStoredRow() {
        forgetCachedRow();
    }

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
        put(key, value, expiresAtMillis, event, event.isInPlace() ? leaseOf(key) : 0);
    }

    @Override
    public void putKeepingLease(ByteString key, ByteString value, long expiresAtMillis, KeyspaceEvent event) {
        put(key, value, expiresAtMillis, event, leaseOf(key));
    }

    private long leaseOf(ByteString key) {
        return row(key).filter(old -> !isExpired(old))
                .map(StoredValue::getLease)
                .orElse(0L);
    }

    @Override
    public void putLeased(ByteString key, ByteString value, long expiresAtMillis, long lease) {
        put(key, value, expiresAtMillis, KeyspaceEvent.IMPLIED, lease);
    }

    private void put(ByteString key, ByteString value, long expiresAtMillis, KeyspaceEvent event, long lease) {
        requireStorable(key);
        var change = change(Change.Kind.SET, key)
                .setLease(lease)
                .setEvent(event.text())
                .setValue(value)
                .setExpiresAtMillis(expiresAtMillis);
        oldValues.overwritten(change).ifPresent(old -> oldValues.overwrite(old, change));
        if (value.size() > Chunks.MAX_UNCHUNKED) {
            change.setFieldCount(Chunks.count(value.size()));
            mayHoldCollections = true;
        }
        add(change);
    }

    /** Clients may name the empty key, which is always missing, but must not create it. */
    private static void requireStorable(ByteString key) {
        if (key.isEmpty()) {
            throw new MeteredRows.LimitExceeded(ErrorReason.REQUEST_TOO_LARGE, "a key has at least one byte");
        } else if (LeaseKeys.contains(key)) {
            throw new MeteredRows.LimitExceeded(ErrorReason.MALFORMED_REQUEST, LeaseKeys.RESERVED);
        }
    }

    @Override
    public void putCollection(Change.Builder change) {
        var old = row(change.getKey()).orElse(null);
        if (old != null) {
            OldValues.replaceExpiry(old, oldValues.addPrevious(old, change)).setLease(old.getLease());
        } else if (!LeaseKeys.contains(change.getKey())) {
            requireStorable(change.getKey());
        }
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
            // A command that stores an empty result may delete a string.
            oldValues.addPrevious(old, change);
            add(
                    names == null || PackedRows.isPacked(old)
                            ? oldValues.dropFields(old, change)
                            : OldValues.dropFields(names, change));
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
                .setLease(old.getLease())
                .setExpiresAtMillis(expiresAtMillis);
        add(OldValues.replaceExpiry(old, change));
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

    @Override
    public void deleteLeased(ByteString key) {
        get(key).ifPresent(old -> delete(old, change(Change.Kind.DELETE, key).setLeaseEnded(true)));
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
        add(oldValues.remove(old, change));
        writes.removed(Removal.ofKey(change.getKey(), old.getVersion()));
    }

    @Override
    public void deleteRange(KeySpan span) {
        long newestVersion = writes.hasWritten() ? version() : revision();
        var change = change(Change.Kind.RANGE_DELETED, span.from()).setTo(span.to());
        change.setKeepsRequests(requests.mayHaveRows() && span.equals(KeySpan.ALL));
        change.setSparesLeases(mayHoldLeases());
        add(RangeDeletion.plan(change, slots(), rows()).setDropsAllFields(mayHoldCollections));
        noteRangeRemoval(change, newestVersion);
    }

    void noteRangeRemoval(ChangeOrBuilder change, long newestVersion) {
        change.getDroppedKeysList().forEach(key -> writes.removed(Removal.ofKey(key, newestVersion)));
        change.getDroppedBucketsList().forEach(bucket -> writes.removed(Removal.ofBucket(bucket, newestVersion)));
        if (change.getKey().isEmpty() && change.getTo().isEmpty()) {
            writes.removedAll(newestVersion);
        }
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

    // ---- leases ------------------------------------------------------------------------------------------------

    void timeLeasesBy(LeaseTimers ofPrimary) {
        leaseTimers = ofPrimary;
    }

    /** A trial and a coordinator get timers of their own, which nobody looks at. */
    LeaseTimers leaseTimers() {
        return leaseTimers != null ? leaseTimers : new LeaseTimers(() -> 0, new HeapPool(Long.MAX_VALUE), 0);
    }

    boolean mayHoldLeases() {
        return leaseTimers == null || !leaseTimers.isEmpty();
    }

    // ---- transactions across partitions ------------------------------------------------------------------------

    /** Sets the keys that the following operations must not touch. */
    void respect(LockedKeys locked) {
        rows().respect(locked);
        forgetCachedRow();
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

    private void add(Change.Builder change) {
        writes.countAsWrite();
        log(change.build());
    }

    void log(Change change) {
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

package io.aitta.kv.coordinator;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.RecoveryEpochs;
import io.aitta.common.SlotRange;
import io.aitta.kv.Pins;
import io.aitta.kv.coordinator.Participant.Outage;
import io.aitta.kv.coordinator.TurnMessage.ReadRows;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.LockOutcome;
import io.aitta.proto.record.v1.LockRequest;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.TurnNumber;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The locks that one turn holds in one partition, and the locks and rows that it still has to request there. Further
 * locks and rows are recorded as needed only while no request is outstanding. They are then obtained by at most one
 * lock request, followed by any number of reads. Only {@link #proceed} and {@link #reportOutage} use the
 * {@link Participant}, so a {@link WaitingAttempt} may call the other methods on its own thread. Not thread-safe.
 */
final class LockSet {

    /**
     * A partition keeps its locked keys in its apply state, which it writes with every batch of rows. A turn that needs
     * more keys than this, or more bytes of them, locks the whole partition instead.
     */
    static final int MAX_KEYS = 1_000;

    private static final int MAX_KEY_BYTES = 64 << 10;

    /** What the turn waits for. */
    private enum Pending {
        NOTHING,
        LOCKS,
        ROWS,
        /** A read has failed, and is sent again after a pause. */
        RETRY
    }

    /** The row keys from {@code from} (inclusive) to {@code to} (exclusive). */
    record Span(byte[] from, byte[] to) {}

    final Participant participant;
    final SlotRange slots;
    private final TurnNumber turn;

    private final Set<ByteString> locked = new HashSet<>();
    private boolean isAllLocked;
    private final Map<WatchedKey, Boolean> changed = new HashMap<>();
    private final Map<SessionRecord, ByteString> knownOutcomes = new HashMap<>();
    private final Set<Pin> pinned = new HashSet<>();

    private final Map<ByteString, String> declinedPins = new HashMap<>();

    /** The pins that the partition may have logged, even if it has not responded. */
    private final Set<Pin> requestedPins = new LinkedHashSet<>();

    /** The newest response that has granted locks, without its rows; null until then. */
    private @Nullable LockOutcome grant;

    private long lockIndex;

    private final Set<ByteString> wantedKeys = new LinkedHashSet<>();
    private boolean wantsAll;
    private final Set<WatchedKey> wantedWatches = new LinkedHashSet<>();
    private final Set<SessionRecord> wantedSessions = new LinkedHashSet<>();
    private final Set<Pin> wantedPins = new LinkedHashSet<>();
    final WantedRows wantedRows = new WantedRows();

    /** The size of the locked and the wanted keys. */
    private long keyBytes;

    private Pending pending = Pending.NOTHING;

    /** When the turn began to wait for the next response. */
    private long sinceNanos;

    private long retryAtNanos;

    /** The last read that {@link #proceed} has sent, and its rows; null until then. */
    private @Nullable ReadRows sent;

    private WantedRows.@Nullable Read read;

    /** Whether a read has found the {@link #outage}, and the participant has not been told yet. */
    private boolean hasUnreportedOutage;

    /**
     * Set once the partition is considered down. The turn then sends it no more requests, but can still use the locks
     * and rows that it already has.
     */
    private @Nullable Outage outage;

    LockSet(Participant participant, SlotRange slots, TurnNumber turn) {
        this.turn = turn;
        this.participant = participant;
        this.slots = slots;
        outage = participant.outage();
    }

    // ---- needs: each method returns whether the need is met, and otherwise records it -----------------------------

    /** A key that is not locked yet also has its row fetched, unless the lock request's response has that row. */
    boolean needKey(ByteString key) {
        if (isAllLocked || locked.contains(key)) {
            return true;
        }
        wantedRows.add(RowLayout.value(key));
        if (!wantsAll && wantedKeys.add(key)) {
            keyBytes += key.size();
            wantsAll = locked.size() + wantedKeys.size() > MAX_KEYS || keyBytes > MAX_KEY_BYTES;
        }
        return false;
    }

    /** Needs the lock that covers a row. */
    boolean needLockOf(byte[] rowKey) {
        // The row of a request id is covered by the lock of the request's first key, which the operation has declared.
        return isAllLocked
                || RowLayout.typeOf(rowKey) == RowLayout.REQUEST && grant != null
                || ownerOf(rowKey).map(this::needKey).orElseGet(this::needAll);
    }

    /** Needs the lock that covers the rows from {@code from} (inclusive) to {@code to} (exclusive). */
    boolean needLockOf(byte[] from, byte[] to) {
        boolean isOfOneKey = !isAllLocked
                && elementsAround(from)
                        .filter(span -> Arrays.compareUnsigned(to, span.to) <= 0)
                        .isPresent();
        return isOfOneKey ? needLockOf(from) : needAll();
    }

    /** The rows of the same type around a locked row that are locked too; empty if the lock covers only that row. */
    Optional<Span> lockedAround(byte[] rowKey) {
        int bucket = RowLayout.bucketOf(rowKey);
        byte type = RowLayout.typeOf(rowKey);
        return isAllLocked
                ? Optional.of(new Span(RowLayout.start(bucket, type), RowLayout.end(bucket, type)))
                : elementsAround(rowKey);
    }

    /** The key whose lock covers a row; empty if only a lock on the whole partition does. */
    private static Optional<ByteString> ownerOf(byte[] rowKey) {
        return switch (RowLayout.typeOf(rowKey)) {
            case RowLayout.VALUE -> Optional.of(RowLayout.keyIn(rowKey));
            case RowLayout.FIELD -> FieldKey.keyOf(RowLayout.keyIn(rowKey));
            default -> Optional.empty();
        };
    }

    /** The rows of all elements of a collection, given one such row; empty for any other row. */
    private static Optional<Span> elementsAround(byte[] rowKey) {
        int bucket = RowLayout.bucketOf(rowKey);
        return ownerOf(rowKey)
                .filter(key -> RowLayout.typeOf(rowKey) == RowLayout.FIELD)
                .map(key -> new Span(
                        RowLayout.row(bucket, RowLayout.FIELD, FieldKey.prefixOf(key)),
                        RowLayout.row(
                                bucket,
                                RowLayout.FIELD,
                                FieldKey.boundOf(KeySpan.ofKey(key).to()))));
    }

    boolean isAllLocked() {
        return isAllLocked;
    }

    boolean needAll() {
        wantsAll |= !isAllLocked;
        return isAllLocked;
    }

    /** The key must be needed too. */
    boolean needWatch(WatchedKey watched) {
        boolean isKnown = changed.containsKey(watched);
        if (!isKnown) {
            wantedWatches.add(watched);
        }
        return isKnown;
    }

    /**
     * Needs the stored outcome of an earlier attempt. The caller must also call {@link #needKey} for the operation's
     * first key.
     */
    boolean needSession(SessionRecord session) {
        boolean isKnown = knownOutcomes.containsKey(session);
        if (!isKnown) {
            wantedSessions.add(session);
        }
        return isKnown;
    }

    /** Needs the locks of all keys, and a log entry that pins their state. */
    boolean needPin(Pin pin) {
        boolean isPinned = pinned.contains(pin);
        if (!isPinned) {
            wantsAll = true;
            wantedPins.add(pin);
        }
        return isPinned;
    }

    /** Has the next lock request close the turn's pins, except for those with these names. */
    void closePinsExcept(Set<ByteString> names) {
        for (var pin : requestedPins) {
            if (Pins.opens(pin) && !names.contains(pin.getName())) {
                participant.closePin(pin.getName());
            }
        }
    }

    /** Whether further operations should wait for the next turn, so that their keys do not lock the whole partition. */
    boolean hasManyKeys() {
        return !isAllLocked
                && !wantsAll
                && (locked.size() + wantedKeys.size() > MAX_KEYS / 2 || keyBytes > MAX_KEY_BYTES / 2);
    }

    // ---- requests and responses -----------------------------------------------------------------------------------

    /**
     * Asks for what is needed, and stops waiting for a partition that has taken too long. Returns a read to send.
     *
     * @param fetchesRows false to wait only for locks. The rows then stay wanted
     */
    Optional<ReadRows> proceed(boolean fetchesRows, long nowNanos) {
        reportOutage();
        if (!fetchesRows && pending != Pending.LOCKS) {
            pending = Pending.NOTHING;
        }
        // A read in flight does not time out here, because it may be large or wait for the disk. Only a lock request,
        // or a read that has already failed, can mark the partition as down.
        if ((pending == Pending.LOCKS || pending == Pending.RETRY) && nowNanos - sinceNanos > participant.waitNanos()) {
            participant.markDown("it has not responded for " + (nowNanos - sinceNanos) / 1_000_000 + " ms", nowNanos);
        }
        if (outage == null) {
            outage = participant.outage();
        }
        if (outage != null) {
            forgetWantedLocks();
            wantedRows.clear();
            pending = Pending.NOTHING;
        } else if (pending == Pending.NOTHING && wantsLocks()) {
            participant.want(wantedLocks());
            requestedPins.addAll(wantedPins);
            pending = Pending.LOCKS;
            sinceNanos = nowNanos;
        } else if (pending == Pending.NOTHING && fetchesRows && !wantedRows.isEmpty()
                || pending == Pending.RETRY && nowNanos - retryAtNanos >= 0) {
            sinceNanos = pending == Pending.RETRY ? sinceNanos : nowNanos;
            pending = Pending.ROWS;
            read = wantedRows.next();
            sent = messageFor(read);
            return Optional.of(sent);
        }
        return Optional.empty();
    }

    ReadRows messageFor(WantedRows.Read rows) {
        Invariant.check(!wantsLocks(), "a turn reads rows before it has their locks");
        return new ReadRows(participant.id, lockIndex, rows.toRequest(turn, grantEpoch()));
    }

    /** Adds the response to a read to the fetched rows, unless the partition no longer holds the turn's locks. */
    void receive(WantedRows.Read rows, Rows response, FetchedRows fetched, long nowNanos) {
        if (response.getIsUnlocked()) {
            fail("a later coordinator has released the locks", nowNanos);
        } else {
            wantedRows.receive(rows, response, fetched);
        }
    }

    /** Makes the turn go on without further rows of this partition. */
    void fail(String why, long nowNanos) {
        outage = new Outage(nowNanos, why);
        hasUnreportedOutage = true;
    }

    /** Tells the participant of a {@link #fail}, so that the lanes are notified when the partition responds again. */
    void reportOutage() {
        if (hasUnreportedOutage && outage != null) {
            participant.markDown(outage.why(), outage.sinceNanos());
            hasUnreportedOutage = false;
        }
    }

    boolean wantsLocks() {
        return wantsAll || !wantedKeys.isEmpty() || !wantedWatches.isEmpty() || !wantedSessions.isEmpty();
    }

    private LockRequest wantedLocks() {
        var request = LockRequest.newBuilder()
                .addAllWatched(wantedWatches)
                .addAllSessions(wantedSessions)
                .addAllPins(wantedPins);
        return (wantsAll ? request.setAll(SlotRanges.encode(slots)) : request.addAllKeys(wantedKeys)).build();
    }

    private void forgetWantedLocks() {
        wantedKeys.clear();
        wantsAll = false;
        wantedWatches.clear();
        wantedSessions.clear();
        wantedPins.clear();
    }

    void onGranted(LockRequest request, LockOutcome outcome, long index, FetchedRows fetched) {
        Invariant.check(pending == Pending.LOCKS, "a partition grants locks that the turn does not wait for");
        locked.addAll(request.getKeysList());
        isAllLocked |= request.hasAll();
        pinned.addAll(request.getPinsList());
        outcome.getDeclinedPinsList().forEach(declined -> declinedPins.put(declined.getName(), declined.getMessage()));
        for (int i = 0; i < request.getWatchedCount(); i++) {
            changed.put(request.getWatched(i), outcome.getChanged(i));
        }
        for (int i = 0; i < request.getSessionsCount(); i++) {
            knownOutcomes.put(request.getSessions(i), outcome.getKnownOutcomes(i));
        }
        for (var row : outcome.getRowsList()) {
            fetched.put(
                    row.getKey().toByteArray(),
                    row.getRow().isEmpty() ? FetchedRows.ABSENT : row.getRow().toByteArray());
        }
        grant = outcome.toBuilder().clearRows().build();
        lockIndex = index;
        forgetWantedLocks();
        wantedRows.removeKnown(fetched);
        pending = Pending.NOTHING;
    }

    /** @param rows null if the read has failed */
    void onRead(ReadRows request, @Nullable Rows rows, FetchedRows fetched, long nowNanos) {
        if (pending != Pending.ROWS || request != sent) {
            return;
        }
        if (rows == null) {
            pending = Pending.RETRY;
            retryAtNanos = nowNanos + Participant.MIN_PAUSE_NANOS;
        } else {
            receive(requireNonNull(read), rows, fetched, nowNanos);
            pending = Pending.NOTHING;
        }
    }

    boolean awaitsLocks() {
        return pending == Pending.LOCKS;
    }

    boolean isWaiting() {
        return pending != Pending.NOTHING;
    }

    // ---- what the partition has said ------------------------------------------------------------------------------

    @Nullable
    Outage outage() {
        return outage;
    }

    @Nullable
    LockOutcome grant() {
        return grant;
    }

    /** The recovery epoch in which the partition has granted all locks of this turn. */
    long grantEpoch() {
        return RecoveryEpochs.ofRevision(
                requireNonNull(grant, "no lock is granted").getRevision());
    }

    long lockIndex() {
        return lockIndex;
    }

    Optional<String> rejectionOfPin(ByteString name) {
        return Optional.ofNullable(declinedPins.get(name));
    }

    boolean hasChanged(WatchedKey watched) {
        return requireNonNull(changed.get(watched), "the watched key was not compared");
    }

    ByteString knownOutcome(SessionRecord session) {
        return requireNonNull(knownOutcomes.get(session), "the session was not looked up");
    }
}

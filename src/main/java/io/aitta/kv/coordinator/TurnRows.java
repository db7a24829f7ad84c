package io.aitta.kv.coordinator;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.RangeUse;
import io.aitta.kv.coordinator.TurnMessage.LockResponse;
import io.aitta.kv.coordinator.TurnMessage.ReadRows;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.PartitionIndex;
import io.aitta.proto.record.v1.PinOperation;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.SealLevel;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.proto.v1.TurnNumber;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The whole table, as far as one turn has locked and read it. Operations read it through a {@link TurnReader}. An
 * operation that has missed a lock or a row runs again when {@link #isWaiting} has become false.
 *
 * <p>Each {@code need} method returns whether the turn has what is asked for, and otherwise records the need. It also
 * notes the partition as one that the current operation uses. Not thread-safe.
 */
final class TurnRows {

    /**
     * A partition that an operation needs, but that is down.
     *
     * @param sinceNanos when the partition was first found to be down
     */
    record Unavailable(int partition, long sinceNanos, String why) {}

    /** A turn takes no further operation once the ranges of its operations take this many seeks: 64 in every bucket. */
    private static final int MAX_PREFETCHED_RANGES = 16_384;

    private final Participants participants;

    /** The table's partitions. They are fixed for the turn, because a partition does not split while it holds locks. */
    private final SlotMap slotMap;

    private final Map<Integer, LockSet> lockSets = new TreeMap<>();
    final FetchedRows fetched = new FetchedRows();

    /** The partitions that the current operation has used. */
    private final BitSet used = new BitSet();

    private @Nullable Unavailable unavailable;
    private int prefetchedRanges;

    TurnRows(Participants participants) {
        this.participants = participants;
        slotMap = participants.slotMap();
    }

    TurnNumber turn() {
        return participants.turn();
    }

    /** Starts to record which partitions an operation uses, and whether it lacks one. */
    void beginOperation() {
        used.clear();
        unavailable = null;
    }

    /** The partition that is down, if the current operation has needed one. */
    Optional<Unavailable> unavailable() {
        return Optional.ofNullable(unavailable);
    }

    /** The entries with which the partitions of the current operation have taken the turn's locks. */
    List<PartitionIndex> lockedAt() {
        var positions = new ArrayList<PartitionIndex>(2);
        for (int partition = used.nextSetBit(0); partition >= 0; partition = used.nextSetBit(partition + 1)) {
            long index = lockSetOf(partition).lockIndex();
            positions.add(PartitionIndex.newBuilder()
                    .setPartition(partition)
                    .setIndex(index)
                    .build());
        }
        return positions;
    }

    // ---- needs --------------------------------------------------------------------------------------------------

    boolean needKey(ByteString key) {
        var lockSet = lockSetOf(key);
        return note(lockSet, lockSet.needKey(key));
    }

    /** Needs all keys of every partition that owns some of these slots. */
    boolean needSlots(SlotRange slots) {
        boolean isMet = true;
        for (int partition : partitionsOf(slots)) {
            var lockSet = lockSetOf(partition);
            isMet &= note(lockSet, lockSet.needAll());
        }
        return isMet;
    }

    /** Asks for the rows that an operation will probably read of a range. The caller must need the range's slots. */
    void prefetch(RangeUse range) {
        var slots = range.keys().slots();
        var span = range.keys().span();
        if (span.isEmpty()) {
            return;
        }
        for (int bucket = slots.firstBucket(); bucket <= slots.lastBucket(); bucket++) {
            byte[] from = RowLayout.valuesStart(bucket, span);
            var rows = new WantedRows.Range(
                    UnsafeByteOperations.unsafeWrap(from),
                    UnsafeByteOperations.unsafeWrap(RowLayout.valuesEnd(bucket, span)),
                    range.reverse(),
                    range.rowsPerBucket(),
                    Long.MAX_VALUE,
                    !range.needsBytes());
            prefetchedRanges += holdingOfRow(from).wantedRows.add(rows) ? 1 : 0;
        }
    }

    /** Needs the pin of every partition that owns some slots of a snapshot. */
    boolean needPins(PinOperation snapshot) {
        var needed = partitionsOf(SlotRanges.decode(snapshot.getSlots())).stream()
                .map(this::lockSetOf)
                .toList();
        // Each attempt would leave pins in the other partitions, which nobody can read or close.
        for (var lockSet : needed) {
            if (lockSet.outage() != null && !lockSet.needPin(snapshot.getPin())) {
                return note(lockSet, false);
            }
        }
        boolean isMet = true;
        for (var lockSet : needed) {
            snapshot.getClosesList().forEach(lockSet::needPin);
            isMet &= note(lockSet, lockSet.needPin(snapshot.getPin()));
        }
        return isMet;
    }

    /** Why some partition has not logged the pin with this name; empty if all have. */
    Optional<String> rejectionOfPin(ByteString name) {
        return lockSets.values().stream()
                .flatMap(lockSet -> lockSet.rejectionOfPin(name).stream())
                .findFirst();
    }

    /** Whether all partitions have taken their first locks of the turn after this time, in Unix milliseconds. */
    boolean wereLockedAfter(long millis) {
        return lockSets.values().stream()
                .map(LockSet::grant)
                .allMatch(grant -> grant == null || grant.getLockedSinceMillis() > millis);
    }

    /** See {@link LockSet#closePinsExcept}. */
    void closePinsExcept(Set<ByteString> names) {
        lockSets.values().forEach(lockSet -> lockSet.closePinsExcept(names));
    }

    /** Needs the lock of a watched key, and its partition's comparison: see {@link #hasChanged}. */
    boolean needWatch(WatchedKey watched) {
        var lockSet = lockSetOf(watched.getKey());
        boolean hasKey = lockSet.needKey(watched.getKey());
        boolean hasWatch = lockSet.needWatch(watched);
        return note(lockSet, hasKey && hasWatch);
    }

    /** Needs the lock of an operation's first key, and what that key's partition has in the write session. */
    boolean needSession(ByteString firstKey, SessionRecord session) {
        var lockSet = lockSetOf(firstKey);
        boolean hasKey = lockSet.needKey(firstKey);
        boolean hasSession = lockSet.needSession(session);
        return note(lockSet, hasKey && hasSession);
    }

    /** Needs the locks for a change. An operation can write a key that it has neither declared nor read. */
    boolean needLocksFor(Change change) {
        return change.getKind() == Change.Kind.RANGE_DELETED
                ? needSlots(new KeySpan(change.getKey(), change.getTo()).slots())
                : needKey(change.getKey());
    }

    /** Records that the current operation uses a partition, and returns {@code isMet}. */
    boolean note(LockSet lockSet, boolean isMet) {
        used.set(lockSet.participant.id);
        var outage = lockSet.outage();
        if (!isMet && outage != null) {
            unavailable = new Unavailable(lockSet.participant.id, outage.sinceNanos(), outage.why());
        }
        return isMet;
    }

    /** Whether further operations should be left to the next turn, so that no partition is locked as a whole, or for long. */
    boolean hasManyKeys() {
        for (var lockSet : lockSets.values()) {
            if (lockSet.hasManyKeys()) {
                return true;
            }
        }
        return prefetchedRanges >= MAX_PREFETCHED_RANGES;
    }

    /** Whether some lock is needed that {@link #proceed} has not obtained yet. */
    boolean wantsLocks() {
        return lockSets.values().stream().anyMatch(LockSet::wantsLocks);
    }

    /** Prepares for a {@link WaitingAttempt}, whose thread must not look up a {@link Participant}. */
    void detach() {
        slotMap.ranges().keySet().forEach(this::lockSetOf);
    }

    /** Tells the participants what a {@link WaitingAttempt} has found. */
    void reportOutages() {
        lockSets.values().forEach(LockSet::reportOutage);
    }

    // ---- requests and responses ---------------------------------------------------------------------------------

    /**
     * Asks for what is needed: it adds reads to {@code messages}, and has the participants send lock requests.
     *
     * @param fetchesRows false to ask only for locks
     */
    void proceed(List<TurnMessage> messages, boolean fetchesRows, long nowNanos) {
        for (var lockSet : lockSets.values()) {
            lockSet.proceed(fetchesRows, nowNanos).ifPresent(messages::add);
        }
    }

    /** Whether a partition has not yet responded to what {@link #proceed} has asked for. */
    boolean isWaiting() {
        for (var lockSet : lockSets.values()) {
            if (lockSet.isWaiting()) {
                return true;
            }
        }
        return false;
    }

    boolean awaitsLocks() {
        return lockSets.values().stream().anyMatch(LockSet::awaitsLocks);
    }

    void onGranted(LockResponse response) {
        var outcome = response.outcome();
        lockSetOf(response.request().partition())
                .onGranted(response.request().lockRequest(), outcome, response.index(), fetched);
    }

    /**
     * Handles the response to a read, which may belong to an earlier turn.
     *
     * @param rows null if the read has failed
     */
    void onRead(ReadRows read, @Nullable Rows rows, long nowNanos) {
        var lockSet = lockSets.get(read.partition());
        if (lockSet != null) {
            lockSet.onRead(read, rows, fetched, nowNanos);
        }
    }

    /** Stops fetching in advance. An operation that needs one of these rows asks for it again. */
    void forgetWantedRows() {
        lockSets.values().forEach(lockSet -> lockSet.wantedRows.clear());
    }

    // ---- what the partitions have said --------------------------------------------------------------------------

    /** Whether a key may have changed between WATCH and its lock. */
    boolean hasChanged(WatchedKey watched) {
        return lockSetOf(watched.getKey()).hasChanged(watched);
    }

    /** The serialized outcome of an earlier attempt, or a rejection; empty if the operation may run. */
    ByteString knownOutcome(ByteString firstKey, SessionRecord session) {
        return lockSetOf(firstKey).knownOutcome(session);
    }

    /** Why the partition of a locked key takes no more data; empty if it does. */
    String growthRejectionOf(ByteString key) {
        return requireNonNull(lockSetOf(key).grant(), "the key is not locked").getGrowthRejection();
    }

    /** The strictest seal of the partitions that have granted locks to this turn. */
    SealLevel sealLevel() {
        var strictest = SealLevel.SEAL_LEVEL_NONE;
        for (var lockSet : lockSets.values()) {
            var grant = lockSet.grant();
            if (grant != null && grant.getSealValue() > strictest.getNumber()) {
                strictest = grant.getSeal();
            }
        }
        return strictest;
    }

    /** The states of a live import in the partitions that are locked as a whole, by their first slots. */
    NavigableMap<Integer, Following> followingByPartition() {
        var states = new TreeMap<Integer, Following>();
        for (var lockSet : lockSets.values()) {
            var grant = lockSet.grant();
            if (grant != null && lockSet.isAllLocked()) {
                states.put(lockSet.slots.first(), grant.getFollowing());
            }
        }
        return states;
    }

    // ---- partitions ---------------------------------------------------------------------------------------------

    /** The partitions that have granted locks. */
    List<Integer> lockedPartitions() {
        return lockSets.values().stream()
                .filter(lockSet -> lockSet.grant() != null)
                .map(lockSet -> lockSet.participant.id)
                .toList();
    }

    long grantEpochOf(int partition) {
        return lockSetOf(partition).grantEpoch();
    }

    int partitionOf(ByteString key) {
        return slotMap.partitionOf(key.toByteArray());
    }

    List<Integer> partitionsOf(SlotRange slots) {
        return slotMap.ranges().entrySet().stream()
                .filter(owned -> owned.getValue().overlaps(slots))
                .map(Map.Entry::getKey)
                .toList();
    }

    SlotRange slotsOf(int partition) {
        return requireNonNull(slotMap.ranges().get(partition));
    }

    private LockSet lockSetOf(ByteString key) {
        return lockSetOf(partitionOf(key));
    }

    LockSet holdingOfRow(byte[] rowKey) {
        return lockSetOf(slotMap.partitionOfSlot(RowLayout.bucketOf(rowKey) * KeyHash.SLOTS_PER_BUCKET));
    }

    private LockSet lockSetOf(int partition) {
        return lockSets.computeIfAbsent(
                partition, id -> new LockSet(participants.of(id), slotsOf(id), participants.turn()));
    }
}

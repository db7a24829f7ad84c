package io.aitta.kv.turns;

import static java.util.Objects.requireNonNull;

import com.google.common.primitives.Ints;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotMap;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.FieldKey;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.RowLayout;
import io.aitta.kv.rows.RowReader;
import io.aitta.kv.rows.RowReader.NotCached;
import io.aitta.kv.turns.TurnMessage.ReadRows;
import io.aitta.kv.turns.TurnMessage.Stepped;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.Following;
import io.aitta.proto.record.v1.PartitionIndex;
import io.aitta.proto.record.v1.Rows;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.WatchedKey;
import io.aitta.transfer.Pump.Failure;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * The whole table, as far as one turn has locked and read it. To an operation, a row that is not here yet is a cold
 * row: reading it throws {@link RowReader.NotCached}, and records the row and its key's lock as needed. The operation
 * runs again when {@link #isWaiting} has become false.
 *
 * <p>Each {@code need} method returns whether the turn has what is asked for, and otherwise records the need. It also
 * notes the partition as one that the current operation uses. Not thread-safe.
 */
public final class TurnRows {

    /** The first read of a range fetches this many rows, or {@link #FIRST_BYTES}, whichever is less. */
    private static final int FIRST_ROWS = 32;

    private static final int FIRST_BYTES = 64 << 10;

    /** A visit that runs out of rows asks for this many times what it has seen, so it is repeated only a few times. */
    private static final int GROWTH = 3;

    /**
     * A partition that an operation needs, and that the turn goes without.
     *
     * @param sinceNanos when the partition was first found to be down
     */
    public record Unavailable(int partition, long sinceNanos, String why) {}

    private final Participants participants;

    /** Fixed for the turn, because no lock spans a split. */
    private final SlotMap slotMap;

    private final Map<Integer, Holding> holdings = new TreeMap<>();
    private final RowCopy copy = new RowCopy();

    /** The partitions that the current operation has used. */
    private final BitSet used = new BitSet();

    private @Nullable Unavailable unavailable;

    /** The highest revision and time that a partition has reported with its locks. */
    private long revision;

    private long timeMicros;

    public TurnRows(Participants participants) {
        this.participants = participants;
        slotMap = participants.slotMap();
    }

    /** Starts to record which partitions an operation uses, and whether it lacks one. */
    public void beginOperation() {
        used.clear();
        unavailable = null;
    }

    /** The partition that is down, if the current operation has needed one. */
    public Optional<Unavailable> unavailable() {
        return Optional.ofNullable(unavailable);
    }

    /** The entries with which the partitions of the current operation have taken the turn's locks. */
    public List<PartitionIndex> lockedAt() {
        var positions = new ArrayList<PartitionIndex>(2);
        for (int partition = used.nextSetBit(0); partition >= 0; partition = used.nextSetBit(partition + 1)) {
            long index = holdingOf(partition).lockIndex();
            positions.add(PartitionIndex.newBuilder()
                    .setPartition(partition)
                    .setIndex(index)
                    .build());
        }
        return positions;
    }

    // ---- needs --------------------------------------------------------------------------------------------------

    public boolean needKey(ByteString key) {
        var holding = holdingOf(key);
        return note(holding, holding.needKey(key));
    }

    /** Needs all keys of every partition that owns some of these slots. */
    public boolean needSlots(SlotRange slots) {
        boolean isMet = true;
        for (int partition : partitionsOf(slots)) {
            var holding = holdingOf(partition);
            isMet &= note(holding, holding.needAll());
        }
        return isMet;
    }

    /** Needs the lock of a watched key, and its partition's comparison: see {@link #hasChanged}. */
    public boolean needWatch(WatchedKey watched) {
        var holding = holdingOf(watched.getKey());
        boolean hasKey = holding.needKey(watched.getKey());
        boolean hasWatch = holding.needWatch(watched);
        return note(holding, hasKey && hasWatch);
    }

    /** Needs the lock of an operation's first key, and what that key's partition has in the write session. */
    public boolean needSession(ByteString firstKey, SessionRecord session) {
        var holding = holdingOf(firstKey);
        boolean hasKey = holding.needKey(firstKey);
        boolean hasSession = holding.needSession(session);
        return note(holding, hasKey && hasSession);
    }

    /** Needs the locks for a change. An operation can write a key that it has neither declared nor read. */
    public boolean needLocksFor(Change change) {
        return change.getKind() == Change.Kind.RANGE_DELETED
                ? needSlots(new KeySpan(change.getKey(), change.getTo()).slots())
                : needKey(change.getKey());
    }

    private boolean note(Holding holding, boolean isMet) {
        used.set(holding.participant.id);
        var outage = holding.outage();
        if (!isMet && outage != null) {
            unavailable = new Unavailable(holding.participant.id, outage.sinceNanos(), outage.why());
        }
        return isMet;
    }

    /** Whether further operations should be left to the next turn, so that no partition is locked as a whole. */
    public boolean hasManyKeys() {
        for (var holding : holdings.values()) {
            if (holding.hasManyKeys()) {
                return true;
            }
        }
        return false;
    }

    // ---- reading ------------------------------------------------------------------------------------------------

    /**
     * The rows for one run of an operation.
     *
     * @param guesses how many missing rows or ranges count as empty before {@link RowReader.NotCached} is thrown. Only
     *     a trial may guess
     */
    public RowReader reader(int guesses) {
        return new Reader(guesses);
    }

    private final class Reader implements RowReader {
        private int guessesLeft;

        Reader(int guesses) {
            guessesLeft = guesses;
        }

        @Override
        public byte @Nullable [] get(byte[] key) {
            var holding = holdingOfRow(key);
            byte[] row = copy.get(key);
            if (note(holding, row != null)) {
                return row == RowCopy.ABSENT ? null : row;
            }
            ownerOf(key).ifPresentOrElse(holding::needKey, holding::needAll);
            holding.wantedRows.add(key);
            guess();
            return null;
        }

        @Override
        public boolean visit(byte[] from, byte[] to, boolean reverse, BiPredicate<byte[], byte[]> visitor) {
            var holding = holdingOfRow(from);
            long[] seen = new long[2];
            var visit = copy.visit(from, to, reverse, (key, row) -> {
                seen[0]++;
                seen[1] += key.length + row.length;
                return visitor.test(key, row);
            });
            if (!(visit instanceof RowCopy.Visit.Missing missing)) {
                note(holding, true);
                return ((RowCopy.Visit.Ended) visit).isStopped();
            }
            note(holding, false);
            ownerOf(from, to).ifPresentOrElse(holding::needKey, holding::needAll);
            holding.wantedRows.add(new WantedRows.Range(
                    UnsafeByteOperations.unsafeWrap(missing.from()),
                    UnsafeByteOperations.unsafeWrap(missing.to()),
                    reverse,
                    Math.max(FIRST_ROWS, Ints.saturatedCast(GROWTH * seen[0])),
                    Math.max(FIRST_BYTES, GROWTH * seen[1])));
            guess();
            return false;
        }

        private void guess() {
            if (guessesLeft-- <= 0) {
                throw new NotCached();
            }
        }

        /** Not reported to this node, because the row comes from another store, or was guessed. */
        @Override
        public Failure corrupt(String evidence) {
            return new Failure(evidence, null);
        }
    }

    /** The key whose lock covers a row; empty if only a lock on the whole partition does. */
    private static Optional<ByteString> ownerOf(byte[] rowKey) {
        return switch (RowLayout.typeOf(rowKey)) {
            case RowLayout.VALUE -> Optional.of(RowLayout.keyIn(rowKey));
            case RowLayout.FIELD -> FieldKey.keyOf(RowLayout.keyIn(rowKey));
            default -> Optional.empty();
        };
    }

    private static Optional<ByteString> ownerOf(byte[] from, byte[] to) {
        if (RowLayout.typeOf(from) != RowLayout.FIELD) {
            return Optional.empty();
        }
        return ownerOf(from).filter(key -> {
            var nextKey = FieldKey.boundOf(KeySpan.ofKey(key).to());
            return Arrays.compareUnsigned(to, RowLayout.row(RowLayout.bucketOf(from), RowLayout.FIELD, nextKey)) <= 0;
        });
    }

    // ---- requests and responses ---------------------------------------------------------------------------------

    /** Asks for what is needed: it adds reads to {@code messages}, and has the participants send Steps. */
    public void proceed(List<TurnMessage> messages, long nowNanos) {
        for (var holding : holdings.values()) {
            holding.proceed(participants.turn(), nowNanos).ifPresent(messages::add);
        }
    }

    /** Whether a partition has not yet responded to what {@link #proceed} has asked for. */
    public boolean isWaiting() {
        for (var holding : holdings.values()) {
            if (holding.isWaiting()) {
                return true;
            }
        }
        return false;
    }

    public void onGranted(Stepped response) {
        var outcome = response.outcome();
        holdingOf(response.request().partition()).onGranted(response.request().step(), outcome, response.index(), copy);
        revision = Math.max(revision, outcome.getRevision());
        timeMicros = Math.max(timeMicros, outcome.getTimeMicros());
    }

    /**
     * Handles the response to a read, which may belong to an earlier turn.
     *
     * @param rows null if the read has failed
     */
    public void onRead(ReadRows read, @Nullable Rows rows, long nowNanos) {
        var holding = holdings.get(read.partition());
        if (holding != null) {
            holding.onRead(read, rows, copy, nowNanos);
        }
    }

    /** Stops reading ahead, because the rows take too much memory. A read in flight is still received. */
    public void forgetWantedRows() {
        holdings.values().stream().filter(holding -> !holding.isWaiting()).forEach(idle -> idle.wantedRows.clear());
    }

    // ---- what the partitions have said --------------------------------------------------------------------------

    public long revision() {
        return revision;
    }

    /** In Unix microseconds; later than any time that these partitions have shown to a client. */
    public long timeMicros() {
        return timeMicros;
    }

    /** Whether a key may have changed between WATCH and its lock. */
    public boolean hasChanged(WatchedKey watched) {
        return holdingOf(watched.getKey()).hasChanged(watched);
    }

    /** The serialized outcome of an earlier attempt, or a rejection; empty if the operation may run. */
    public ByteString knownOutcome(ByteString firstKey, SessionRecord session) {
        return holdingOf(firstKey).knownOutcome(session);
    }

    /** Why the partition of a locked key takes no more data; empty if it does. */
    public String growthRejectionOf(ByteString key) {
        return requireNonNull(holdingOf(key).grant(), "the key is not locked").getGrowthRejection();
    }

    /** The states of a live import in the partitions that are locked as a whole, by their first slots. */
    public NavigableMap<Integer, Following> followingByPartition() {
        var states = new TreeMap<Integer, Following>();
        for (var holding : holdings.values()) {
            var grant = holding.grant();
            if (grant != null && holding.isAllLocked()) {
                states.put(holding.slots.first(), grant.getFollowing());
            }
        }
        return states;
    }

    public int rowCount() {
        return copy.size();
    }

    public long heapBytes() {
        return copy.heapBytes();
    }

    // ---- partitions ---------------------------------------------------------------------------------------------

    /** The partitions that have granted locks. */
    List<Integer> lockedPartitions() {
        return holdings.values().stream()
                .filter(holding -> holding.grant() != null)
                .map(holding -> holding.participant.id)
                .toList();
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

    private Holding holdingOf(ByteString key) {
        return holdingOf(partitionOf(key));
    }

    private Holding holdingOfRow(byte[] rowKey) {
        return holdingOf(slotMap.partitionOfSlot(RowLayout.bucketOf(rowKey) * KeyHash.SLOTS_PER_BUCKET));
    }

    private Holding holdingOf(int partition) {
        return holdings.computeIfAbsent(partition, id -> new Holding(participants.of(id), slotsOf(id)));
    }
}

package io.aitta.kv.coordinator;

import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.SlotRanges;
import io.aitta.proto.record.v1.Change;
import io.aitta.proto.record.v1.SessionRecord;
import io.aitta.proto.record.v1.TurnWrites;
import io.aitta.proto.v1.TurnNumber;
import java.util.Map;
import java.util.TreeMap;

/**
 * Divides what a turn has written among the partitions. Every partition that has granted locks gets a write set, if
 * only to raise its time: a key that the turn has found expired must not reappear there. Not thread-safe.
 */
final class WriteSets {

    private final TurnRows rows;
    private final Map<Integer, TurnWrites.Builder> byPartition = new TreeMap<>();

    /** @param rows of a turn that takes no more locks */
    WriteSets(TurnRows rows) {
        this.rows = rows;
        rows.lockedPartitions().forEach(partition -> byPartition.put(partition, TurnWrites.newBuilder()));
    }

    void add(Change change) {
        if (change.hasFollowing()) {
            rows.partitionsOf(SlotRanges.decode(change.getSlots()))
                    .forEach(partition ->
                            of(partition).addChanges(change.toBuilder().clearSlots()));
            return;
        } else if (change.getKind() != Change.Kind.RANGE_DELETED) {
            of(rows.partitionOf(change.getKey())).addChanges(change);
            return;
        }
        for (int partition : rows.partitionsOf(new KeySpan(change.getKey(), change.getTo()).slots())) {
            of(partition).addChanges(change);
        }
    }

    /** Adds an outcome to the write session that the partition of the operation's first key keeps. */
    void add(ByteString firstKey, SessionRecord outcome) {
        of(rows.partitionOf(firstKey)).addSessions(outcome);
    }

    private TurnWrites.Builder of(int partition) {
        var writes = byPartition.get(partition);
        if (writes == null) {
            throw Invariant.broken("a turn writes to partition %d, where it holds no locks", partition);
        }
        return writes;
    }

    /** The write sets by partition, given the coordinator's revision and time after the turn. */
    Map<Integer, TurnWrites> build(TurnNumber turn, long revision, long timestampMillis, long shownMicros) {
        int visible =
                (int) byPartition.values().stream().filter(WriteSets::isVisible).count();
        var built = new TreeMap<Integer, TurnWrites>();
        byPartition.forEach((partition, writes) -> built.put(
                partition,
                writes.setTurn(turn)
                        .setRecoveryEpoch(rows.grantEpochOf(partition))
                        .setRevision(revision)
                        .setTimestampMillis(timestampMillis)
                        .setTimeMicros(shownMicros)
                        .setPartitions(visible)
                        .build()));
        return built;
    }

    /** Whether watchers and backups see a change of this write set. */
    private static boolean isVisible(TurnWrites.Builder writes) {
        return writes.getChangesList().stream().anyMatch(change -> change.getKind() != Change.Kind.KIND_UNSPECIFIED);
    }
}

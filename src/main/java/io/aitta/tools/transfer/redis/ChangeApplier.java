package io.aitta.tools.transfer.redis;

import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.aitta.common.Invariant;
import io.aitta.common.KeyHash;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.LeaseKeys;
import io.aitta.kv.space.KeyspaceEvent;
import io.aitta.proto.v1.Event;
import io.aitta.redis.codec.RedisEdits;
import io.aitta.tools.transfer.BinlogCursor;
import io.aitta.tools.transfer.PartitionStream;
import io.aitta.tools.transfer.TableFollower;
import io.aitta.tools.transfer.redis.RedisExporter.Host;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Applies the binlogs to a {@link RedisCopy}: those of the partitions that have been copied, and of their children. */
final class ChangeApplier implements TableFollower.Copy {
    private final ExportedTable table;
    private final RedisCopy copy;
    private final RedisDatabase redis;
    private final ExportProgress progress;

    /** The {@link Host#nanos} at which a change other than an expiry was last read from the table. */
    private long writtenNanos;

    ChangeApplier(ExportedTable table, RedisCopy copy, ExportProgress progress) {
        this.table = table;
        this.copy = copy;
        this.redis = copy.redis;
        this.progress = progress;
        this.writtenNanos = progress.host.nanos();
    }

    long writtenNanos() {
        return writtenNanos;
    }

    @Override
    public Map<Integer, Long> indexes() {
        return Maps.transformValues(copy.state().positions(), BinlogCursor.Position::index);
    }

    @Override
    public TableFollower.Read read(int partition, long maxBytes, long untilIndex) throws IOException {
        var cursor = copy.state().cursorOf(partition);
        var request = cursor.request(maxBytes).setUntilIndex(untilIndex).setWithCommands(true);
        var changes = new ArrayList<Event>();
        BinlogCursor.Outcome outcome;
        try (var stream = new PartitionStream(table.client(), request.build())) {
            outcome = cursor.read(() -> progress.next(stream), events -> changes.addAll(events.getEventsList()));
        }
        if (!(outcome instanceof BinlogCursor.Advanced read)) {
            Invariant.checkKind(
                    outcome, outcome instanceof BinlogCursor.Lost || outcome instanceof BinlogCursor.TableReplaced);
            throw outcome instanceof BinlogCursor.Lost lost ? changesLost(partition, lost) : table.replaced();
        }
        return new TableFollower.Read(partition, read, changes);
    }

    @Override
    public void apply(List<TableFollower.Read> reads) throws IOException {
        var next = copy.state();
        var changes = new ArrayList<Event>();
        for (var read : reads) {
            next = next.afterChanges(
                    read.partition(), read.result(), read.changes().size());
            changes.addAll(read.changes());
        }
        if (next.equals(copy.state())) {
            return;
        }
        if (!changes.stream().allMatch(ChangeApplier::isExpiry)) {
            writtenNanos = progress.host.nanos();
        }
        RedisEdits.of(deleteRanges(changes), copy.lists).forEach(redis::add);
        copy.commit(next);
        progress.addBytes(changes.stream().mapToLong(Event::getSerializedSize).sum());
        if (next.follows()
                && next.hasAllSlots()
                && reads.stream().anyMatch(read -> read.result().isCutOff())) {
            progress.listener.followed(next.rows(), progress.lag());
        }
    }

    private TransferFailure changesLost(int partition, BinlogCursor.Lost lost) {
        if (lost.isFork()) {
            return new TransferFailure("partition " + partition + " has lost writes, in a forced recovery or because"
                    + " its disk was put back, and Redis may have their only copy. " + RedisDatabase.ACCEPT
                    + ". To accept the table as it is, flush the database in Redis and start again without --resume");
        }
        return new TransferFailure("partition " + partition + " no longer has the changes that Redis lacks, because"
                + " its binlog is too short (aitta.replication.retention-size)" + RedisDatabase.START_AGAIN);
    }

    private static boolean isExpiry(Event change) {
        return change.getKind() == Event.Kind.KIND_EXPIRED
                || KeyspaceEvent.of(change.getCommand()) == KeyspaceEvent.HEXPIRED;
    }

    /**
     * Applies the range deletions among the changes, and returns the other changes that still matter. A range deletion
     * takes many requests, so it cannot be part of the atomic batch, and is applied before it. This is safe because a
     * deletion is idempotent, and because earlier changes of the deleted keys are left out of the result.
     */
    private List<Event> deleteRanges(List<Event> changes) throws IOException {
        var deletions = new ArrayList<Event>();
        var others = new ArrayList<Event>();
        for (Event change : Lists.reverse(changes)) {
            if (change.getKind() == Event.Kind.KIND_RANGE_DELETED) {
                deletions.add(change);
            } else if (!LeaseKeys.contains(change.getKey())
                    && !copy.isInCopy(change, change.getKey())
                    && !isDeleted(change.getKey(), deletions)) {
                others.add(change);
            }
        }
        if (!deletions.isEmpty()) {
            redis.deleteAll(key -> isDeleted(key, deletions));
            copy.lists.forget(key -> isDeleted(key, deletions));
        }
        return Lists.reverse(others);
    }

    private boolean isDeleted(ByteString key, List<Event> deletions) {
        return deletions.stream()
                .anyMatch(range -> new KeySpan(range.getKey(), range.getTo()).contains(key)
                        && new SlotRange(range.getFirstSlot(), range.getLastSlot())
                                .contains(KeyHash.slotOf(key.toByteArray()))
                        && !copy.isInCopy(range, key));
    }
}

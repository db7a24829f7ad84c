package io.aitta.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.common.Fingerprint;
import io.aitta.common.Invariant;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.proto.v1.Table;
import io.aitta.tools.backup.ChunkReader.Summary;
import io.aitta.tools.backup.Manifest.PartitionFile;
import io.aitta.tools.backup.Manifest.Segment;
import io.aitta.tools.transfer.BinlogCursor;
import io.aitta.tools.transfer.BinlogCursor.Position;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The progress of one partition's backup, and which segment to read next. The state follows from the segments alone, so
 * a resumed run rebuilds it by adding them again. Not thread-safe.
 *
 * <p>Each segment of rows is read from a new snapshot, so no node holds a snapshot for long, and any node can continue.
 * If the partition was written between two such snapshots, the changes between their log indexes follow at once. The
 * binlog must therefore keep changes only for the duration of one segment, or of an interruption.
 *
 * <p>A restore applies all these changes on top of all rows. A row may already include some of them, but a change
 * overwrites or deletes rows without depending on their content. So each row ends with its last change, or was never
 * changed, and the result is the state at the index of the last snapshot.
 */
final class CopyState {
    private final Table table;
    private final int partition;
    private final List<Segment> segments = new ArrayList<>();

    /** The position up to which the segments have all changes. Null before the first segment. */
    private @Nullable Position reached;

    /** The end record of the latest snapshot, whose position the changes must reach. Null before the first segment. */
    private @Nullable BackupEnd target;

    /** The cursor at which the next segment of rows starts; empty if no more rows follow. */
    private ByteString cursor = ByteString.EMPTY;

    private boolean isExtending;

    CopyState(Table table, int partition) {
        this.table = table;
        this.partition = partition;
    }

    boolean isComplete() {
        return target != null && !lacksChanges() && cursor.isEmpty();
    }

    private boolean lacksChanges() {
        if (target == null || reached == null) {
            return false;
        }
        var wanted = target.getPosition();
        return wanted.getIndex() != reached.index() || wanted.getTerm() != reached.term() || hasForked();
    }

    /** Whether the changes have led to the index of the newest rows, but in another history than that of those rows. */
    private boolean hasForked() {
        return target != null
                && reached != null
                && target.getPosition().getIndex() == reached.index()
                && Fingerprint.conflict(target.getPosition().getFingerprint(), reached.fingerprint());
    }

    /** The request for all rows, from one snapshot. */
    ReadPartitionRequest wholePartition() {
        return ReadPartitionRequest.newBuilder()
                .setTable(table.getName())
                .setPartition(partition)
                .build();
    }

    /**
     * The request for the next segment: the missing changes if there are any, and otherwise the next rows.
     *
     * @param maxBytes the size limit of the segment
     */
    ReadPartitionRequest nextRequest(long maxBytes) {
        if (!lacksChanges()) {
            return wholePartition().toBuilder()
                    .setMaxBytes(maxBytes)
                    .setCursor(cursor)
                    .build();
        }
        return new BinlogCursor(table.getName(), table.getCreatedEpoch(), partition, requireNonNull(reached))
                .request(maxBytes)
                .setUntilIndex(requireNonNull(target).getPosition().getIndex())
                .build();
    }

    /**
     * Adds the next segment.
     *
     * @return the segments that are now useless, because the node has started again with the first row, or has
     *     another history than before
     * @throws BackupException if the segment has changes that do not follow the earlier ones
     */
    List<Segment> add(Summary next) {
        if (!next.begin().getWhole()) {
            addChanges(next);
            segments.add(next.segment());
            return hasForked() ? startAgain() : List.of();
        }
        List<Segment> discarded = List.of();
        if (!next.begin().getContinued()) {
            discarded = startAgain();
            reached = Position.of(next.end());
        }
        target = next.end();
        cursor = next.end().getCursor();
        segments.add(next.segment());
        return discarded;
    }

    /** The end record of the snapshot, or of the cut, at which the file ends. Only valid after the first segment. */
    BackupEnd target() {
        return requireNonNull(target, "no segment was added");
    }

    /** Moves the end of a complete file to a later position, so that the changes up to there follow. */
    void extendTo(BackupEnd later) {
        Invariant.check(isComplete(), "a file is extended before it has all rows");
        target = later;
        isExtending = true;
    }

    /** Whether the file has all its rows, and only changes follow. */
    boolean isExtending() {
        return isExtending;
    }

    /** Forgets all segments, and returns them. */
    private List<Segment> startAgain() {
        var discarded = List.copyOf(segments);
        segments.clear();
        isExtending = false;
        reached = null;
        target = null;
        cursor = ByteString.EMPTY;
        return discarded;
    }

    private void addChanges(Summary next) {
        if (target == null || reached == null || reached.index() != next.begin().getAfterIndex()) {
            throw new BackupException.Corrupt(
                    "the segments of the interrupted backup do not fit; leave out --resume to start a new backup");
        }
        var sent = Position.of(next.end());
        reached = new Position(sent.index(), target.getPosition().getTerm(), sent.fingerprint());
    }

    /** Describes the result. Only valid if it {@link #isComplete}. */
    PartitionFile file() {
        requireNonNull(target, "no segment was added");
        requireNonNull(reached, "no segment was added");
        return new PartitionFile(
                partition,
                new SlotRange(target.getFirstSlot(), target.getLastSlot()),
                reached.index(),
                reached.term(),
                reached.fingerprint(),
                target.getTimestampMillis(),
                segments.stream()
                        .filter(segment -> !segment.changes())
                        .mapToLong(Segment::events)
                        .sum(),
                segments.stream().mapToLong(Segment::bytes).sum(),
                segments.get(0).crc32c(),
                segments);
    }
}

package io.aitta.api.watch;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.PartitionAccess.ChangesReply;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.ScanQuery;
import io.aitta.partition.replica.requests.PartitionAccess.ScanReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.proto.v1.BackupBegin;
import io.aitta.proto.v1.BackupEnd;
import io.aitta.proto.v1.BackupEvents;
import io.aitta.proto.v1.BackupPosition;
import io.aitta.proto.v1.BackupRecord;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.proto.v1.Event;
import io.aitta.proto.v1.ReadPartitionRequest;
import io.aitta.raft.Term;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;

/**
 * Reads one partition for a backup, as of the log index at which the primary serves the first read. That includes all
 * writes that were acknowledged before. Given the position of an earlier backup, it reads only the changes since then.
 * If the binlog no longer has all those changes, or the position belongs to another history, it scans the whole
 * partition from one snapshot instead. If changes are removed from the binlog during the read, it fails with
 * SCAN_EXPIRED. It keeps no state between streams: a stream that ends early tells the client where to continue.
 *
 * <p>The caller asks for one record at a time. Any thread may call {@link #close}.
 */
final class PartitionReader {
    /** The approximate size of a record. It may exceed this by one row, or by the changes of one log entry. */
    static final int RECORD_BYTES = 256 << 10;

    private static final int RECORD_ROWS = 8_192;

    private final PartitionAccess partitions;
    private final PartitionId partition;
    private final Optional<BackupPosition> earlier;
    private final Selection selection;
    private final WatchEvents.Form form;
    private final long recordNanos;
    /** The stream ends early once its events have reached this size. */
    private final long maxBytes;
    /** Records that were read and not returned yet. */
    private final ArrayDeque<BackupRecord> ready = new ArrayDeque<>();

    /** The log position as of which the partition is read; null until the first page has arrived. */
    private @Nullable BackupPosition position;

    private final BackupEnd.Builder end = BackupEnd.newBuilder();
    /**
     * The cursor for the next page of the scan; null before the first page of a new scan, after the last page, and if
     * only changes are read.
     */
    private @Nullable ByteString next;

    private String snapshot = "";
    /** The log index up to which changes were read. */
    private long index;

    /**
     * The last log index whose changes are included. If the request names none, this is 0 until the first page arrives,
     * and then the primary's applied index.
     */
    private long untilIndex;

    private boolean whole;
    private boolean ended;
    private long events;
    private long bytes;
    private boolean closed;

    /** @param recordNanos how long one record may take to be read */
    PartitionReader(PartitionAccess partitions, PartitionId partition, ReadPartitionRequest request, long recordNanos) {
        this.partitions = partitions;
        this.partition = partition;
        this.earlier = request.hasAfter() ? Optional.of(request.getAfter()) : Optional.empty();
        var key = request.getKey();
        this.selection = key.isEmpty()
                ? Selection.of(KeySpan.ALL)
                : new Selection(KeySpan.ofKey(key), SlotRange.ofKey(key.toByteArray()), false);
        this.form = request.getWithCommands() ? WatchEvents.Form.WRITTEN_ROWS : WatchEvents.Form.STORED_ROWS;
        this.recordNanos = recordNanos;
        this.maxBytes = request.getMaxBytes() > 0 ? request.getMaxBytes() : Long.MAX_VALUE;
        this.next = request.getCursor().isEmpty() ? null : request.getCursor();
        this.untilIndex = request.getUntilIndex();
    }

    /** Returns the next record; empty after the end. */
    CompletionStage<Optional<BackupRecord>> next() {
        if (!ready.isEmpty() || ended) {
            return CompletableFuture.completedFuture(Optional.ofNullable(ready.poll()));
        }
        return (earlier.isPresent() && !whole ? changes() : scan()).thenApply(read -> Optional.of(ready.poll()));
    }

    /** Stops reading, so that the snapshot can be closed. */
    synchronized void close() {
        closed = true;
        releaseSnapshot();
    }

    private synchronized void releaseSnapshot() {
        if (!snapshot.isEmpty()) {
            partitions.release(partition, snapshot);
            snapshot = "";
        }
    }

    private synchronized void keepSnapshot(String newSnapshot) {
        snapshot = newSnapshot;
        if (closed) {
            releaseSnapshot();
        }
    }

    // ---- changes

    private CompletionStage<Void> changes() {
        long after = position == null ? earlier.get().getIndex() : index;
        if (after < 0) {
            // A negative index cannot be a valid log position.
            return scanInstead();
        }
        return partitions
                .changes(
                        partition,
                        new Query.Changes(after, KeySpan.ALL, recordBytes(), false),
                        ReadLevel.STRONG,
                        System.nanoTime() + recordNanos)
                .thenCompose(reply -> {
                    if (reply instanceof Rejection rejected) {
                        throw ApiException.of(rejected);
                    }
                    if (position != null && !continues(reply)) {
                        // Some changes were sent already, so the client must begin again. It then gets all data.
                        throw ApiException.of(new Rejection(
                                ErrorReason.SCAN_EXPIRED,
                                "the changes of " + partition + " were removed from the binlog while they were read"));
                    }
                    return reply instanceof ChangesReply.Page page && addChanges(page)
                            ? CompletableFuture.completedFuture(null)
                            : scanInstead();
                });
    }

    /**
     * Whether a later page continues the same log as the first page. It may come from another primary, but not from a
     * later recovery epoch.
     */
    private boolean continues(ChangesReply reply) {
        return reply instanceof ChangesReply.Page page
                && page.index() >= position().getIndex()
                && !new Term(position().getTerm()).isOfEarlierRecoveryEpochThan(new Term(page.term()));
    }

    /**
     * Turns a page of changes into records.
     *
     * @return false if the earlier position belongs to another history, so that the partition must be scanned
     */
    private boolean addChanges(ChangesReply.Page page) {
        if (position == null) {
            setPosition(page.index(), page.term(), page.timestampMillis(), page.slots());
            untilIndex = untilIndex == 0 ? page.index() : untilIndex;
            if (!isOfThisHistory(earlier.get())) {
                return false;
            }
            begin(earlier.get().getIndex());
        }
        var entries = page.changes().entries().stream()
                .filter(entry -> entry.index() <= untilIndex)
                .toList();
        entries.stream()
                .filter(entry -> entry.changes().hasSplit())
                .forEach(entry -> end.putSplits(entry.changes().getSplit().getChild(), entry.index()));
        if (!entries.isEmpty()) {
            for (var response : WatchEvents.responses(partition.partition(), entries, form)) {
                add(response.getEventsList());
            }
        }
        index = Math.min(untilIndex, page.changes().lookedAtTo());
        if (index == untilIndex || bytes >= maxBytes) {
            if (index < position().getIndex()) {
                end.setLastIndex(index);
            }
            end();
        } else if (entries.isEmpty()) {
            // An empty record shows the client that the read is still in progress.
            add(List.of());
        }
        return true;
    }

    /**
     * Whether an earlier position belongs to the same log. It does not if the table was created again, or after a
     * forced recovery.
     */
    private boolean isOfThisHistory(BackupPosition before) {
        return before.getTableEpoch() == position().getTableEpoch()
                && before.getIndex() <= untilIndex
                && untilIndex <= position().getIndex()
                && before.getTerm() >= 0
                && !new Term(before.getTerm())
                        .isOfEarlierRecoveryEpochThan(new Term(position().getTerm()));
    }

    // ---- all data

    private CompletionStage<Void> scanInstead() {
        whole = true;
        position = null;
        return scan();
    }

    private CompletionStage<Void> scan() {
        var query = new ScanQuery(selection, null, next, RECORD_ROWS, recordBytes(), false, snapshot, false, true);
        return partitions
                .scan(partition, query, ReadLevel.STRONG, System.nanoTime() + recordNanos)
                .thenAccept(reply -> {
                    if (reply instanceof Rejection rejected) {
                        throw ApiException.of(rejected);
                    }
                    addRows((ScanReply.Page) reply);
                });
    }

    private void addRows(ScanReply.Page page) {
        keepSnapshot(page.snapshot());
        if (position == null) {
            whole = true;
            setPosition(page.index(), page.term(), page.timestampMillis(), page.slots());
            begin(0);
        }
        checkSnapshot(page.index());
        add(RowEvents.of(page.rows().rows()));
        next = page.rows().next();
        if (next == null) {
            end();
        } else if (bytes >= maxBytes) {
            end.setCursor(next);
            end();
            releaseSnapshot();
        }
    }

    // ---- records

    private int recordBytes() {
        return (int) Math.min(RECORD_BYTES, maxBytes);
    }

    private BackupPosition position() {
        return requireNonNull(position, "no page has arrived yet");
    }

    private void setPosition(long atIndex, long term, long atMillis, SlotRange slots) {
        position = BackupPosition.newBuilder()
                .setTableEpoch(partition.tableEpoch())
                .setIndex(atIndex)
                .setTerm(term)
                .build();
        end.setTimestampMillis(atMillis).setFirstSlot(slots.first()).setLastSlot(slots.last());
    }

    private void checkSnapshot(long atIndex) {
        if (atIndex != position().getIndex()) {
            throw new IllegalStateException("a reading of " + partition + " as of log index "
                    + position().getIndex() + " continued at " + atIndex);
        }
    }

    private void begin(long afterIndex) {
        ready.add(BackupRecord.newBuilder()
                .setBegin(BackupBegin.newBuilder()
                        .setWhole(whole)
                        .setContinued(next != null)
                        .setIndex(position().getIndex())
                        .setAfterIndex(afterIndex)
                        .setTableEpoch(partition.tableEpoch())
                        .setPartition(partition.partition()))
                .build());
    }

    private void add(List<Event> more) {
        events += more.size();
        var record = BackupRecord.newBuilder()
                .setEvents(BackupEvents.newBuilder().addAllEvents(more))
                .build();
        bytes += more.isEmpty() ? 0 : record.getSerializedSize();
        ready.add(record);
    }

    private void end() {
        ended = true;
        ready.add(BackupRecord.newBuilder()
                .setEnd(end.setPosition(position).setEvents(events))
                .build());
    }
}

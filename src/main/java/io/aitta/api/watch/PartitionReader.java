package io.aitta.api.watch;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.aitta.api.ApiException;
import io.aitta.common.Fingerprint;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.kv.rows.KeySpan;
import io.aitta.kv.rows.Selection;
import io.aitta.kv.types.CollectionCodec;
import io.aitta.partition.replica.binlog.ChangeLog.Changed;
import io.aitta.partition.replica.requests.ChangesReply;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.ScanQuery;
import io.aitta.partition.replica.requests.ScanReply;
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
 * writes that were acknowledged before, with the help of a {@link LockBarrier}. Given the position of an earlier backup, it reads only the changes since then.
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

    /** Whether the read must still wait for transactions across partitions. */
    private boolean needsBarrier = true;

    private final boolean isOfOneKey;
    private final WatchEvents.Form form;
    private final CollectionCodec collections;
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

    @GuardedBy("this")
    private String snapshot = "";
    /** The log index up to which changes were read. */
    private long index;

    /**
     * The last log index whose changes are included. If the request names none, this is 0 until the first page arrives,
     * and then the primary's applied index.
     */
    private long untilIndex;

    /** The newest entry with a change that was sent; null if there is none. */
    private @Nullable Changed newestSent;

    private boolean whole;
    private boolean forked;
    private boolean ended;
    private long events;
    private long bytes;

    @GuardedBy("this")
    private boolean closed;

    /** @param recordNanos how long one record may take to be read */
    PartitionReader(
            PartitionAccess partitions,
            CollectionCodec collections,
            PartitionId partition,
            ReadPartitionRequest request,
            long recordNanos) {
        this.partitions = partitions;
        this.partition = partition;
        this.earlier = request.hasAfter() ? Optional.of(request.getAfter()) : Optional.empty();
        var key = request.getKey();
        this.selection = key.isEmpty()
                ? Selection.of(KeySpan.ALL)
                : new Selection(KeySpan.ofKey(key), SlotRange.ofKey(key.toByteArray()), false);
        this.isOfOneKey = !key.isEmpty();
        this.collections = collections;
        this.form = request.getWithCommands() ? WatchEvents.Form.WRITTEN_ROWS : WatchEvents.Form.STORED_ROWS;
        this.recordNanos = recordNanos;
        this.maxBytes = request.getMaxBytes() > 0 ? request.getMaxBytes() : Long.MAX_VALUE;
        this.next = request.getCursor().isEmpty() ? null : request.getCursor();
        this.untilIndex = request.getUntilIndex();
    }

    /** Returns the next record, to be serialized (see {@link RowEvents#toWireRecord}); empty after the end. */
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
        return changesAfter(after, recordBytes()).thenCompose(reply -> {
            if (position != null && !continues(reply)) {
                // Some changes were sent already, so the client must begin again. It then gets all data.
                throw ApiException.of(new Rejection(
                        ErrorReason.SCAN_EXPIRED,
                        "the changes of " + partition + " were removed from the binlog while they were read"));
            }
            if (!(reply instanceof ChangesReply.Page page)) {
                return scanInstead();
            }
            if (needsBarrier && page.isLocked()) {
                needsBarrier = false;
                return barrier().after(page).thenCompose(passed -> changes());
            }
            return position == null ? addFirstChanges(page) : addChanges(page);
        });
    }

    private LockBarrier barrier() {
        return new LockBarrier(partitions, partition, System.nanoTime() + recordNanos);
    }

    private void setNewestTurn(ChangesReply.Page page) {
        needsBarrier = false;
        if (page.hasFence()) {
            end.setNewestTurn(page.fence()).setLocked(page.isLocked());
        }
    }

    /** The reply is never a rejection: the stage fails instead. */
    private CompletionStage<ChangesReply> changesAfter(long after, int limitBytes) {
        var query = new Query.Changes(after, KeySpan.ALL, limitBytes, false);
        return partitions
                .changes(partition, query, ReadLevel.STRONG, System.nanoTime() + recordNanos)
                .thenApply(reply -> {
                    if (reply instanceof Rejection rejected) {
                        throw ApiException.of(rejected);
                    }
                    return reply;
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

    /** Begins the stream of changes, or scans the partition if the earlier position belongs to another history. */
    private CompletionStage<Void> addFirstChanges(ChangesReply.Page page) {
        setPosition(page.index(), page.term(), page.timestampMillis(), page.slots());
        setNewestTurn(page);
        untilIndex = untilIndex == 0 ? page.index() : untilIndex;
        return isOfThisHistory(earlier.get(), page).thenCompose(isSame -> {
            if (!isSame) {
                forked = true;
                return scanInstead();
            }
            begin(earlier.get().getIndex());
            return addChanges(page);
        });
    }

    /** Turns a page of changes into records. */
    private CompletionStage<Void> addChanges(ChangesReply.Page page) {
        var entries = page.changes().entries().stream()
                .filter(entry -> entry.index() <= untilIndex)
                .toList();
        entries.stream()
                .filter(entry -> entry.changes().hasSplit())
                .forEach(entry -> end.putSplits(entry.changes().getSplit().getChild(), entry.index()));
        if (!entries.isEmpty()) {
            for (var response : WatchEvents.responses(partition.partition(), entries, form, collections)) {
                add(response.getEventsList());
            }
        }
        newestSent = newestChange(entries, untilIndex, newestSent);
        index = Math.min(untilIndex, page.changes().lookedAtTo());
        if (index == untilIndex || bytes >= maxBytes) {
            return fingerprintOfSent().thenAccept(this::endChanges);
        }
        if (entries.isEmpty()) {
            // An empty record shows the client that the read is still in progress.
            add(List.of());
        }
        return CompletableFuture.completedFuture(null);
    }

    private void endChanges(long fingerprint) {
        if (index < position().getIndex()) {
            end.setLastIndex(index).setLastFingerprint(fingerprint);
        } else {
            position = position().toBuilder().setFingerprint(fingerprint).build();
        }
        end();
    }

    // ---- histories

    /**
     * Whether an earlier position belongs to the same log. It does not if the table was created again, after a forced
     * recovery, or if the disk was put back to a time before that position.
     */
    private CompletionStage<Boolean> isOfThisHistory(BackupPosition before, ChangesReply.Page page) {
        boolean isPossible = before.getTableEpoch() == partition.tableEpoch()
                && before.getIndex() <= untilIndex
                && untilIndex <= page.index()
                && before.getTerm() >= 0
                && !new Term(before.getTerm()).isOfEarlierRecoveryEpochThan(new Term(page.term()));
        // Spares an idle partition from reading its last entry, which may be large, for each request.
        boolean isIdle = before.getIndex() == page.index()
                && Fingerprint.hasTimestamp(before.getFingerprint(), page.timestampMillis());
        if (!isPossible || isIdle || before.getFingerprint() == Fingerprint.UNKNOWN) {
            return CompletableFuture.completedFuture(isPossible);
        }
        return fingerprintAt(before.getIndex())
                .thenApply(found -> !Fingerprint.conflict(found, before.getFingerprint()));
    }

    /** The fingerprint at the index up to which changes were sent. */
    private CompletionStage<Long> fingerprintOfSent() {
        if (newestSent != null) {
            boolean isInWindow = index - newestSent.index() < Fingerprint.WINDOW;
            return CompletableFuture.completedFuture(isInWindow ? fingerprintOf(newestSent) : Fingerprint.NO_CHANGE);
        }
        var before = earlier.get();
        return index == before.getIndex() && before.getFingerprint() != Fingerprint.UNKNOWN
                ? CompletableFuture.completedFuture(before.getFingerprint())
                : fingerprintAt(index);
    }

    private CompletionStage<Long> fingerprintAt(long at) {
        return searchBackward(Math.max(0, at - Fingerprint.WINDOW), at, 1);
    }

    /**
     * Finds the newest change in the entries after {@code floor} and up to {@code to}. It is usually in the last entry,
     * so only {@code span} entries are read at first, and four times as many in each further step.
     */
    private CompletionStage<Long> searchBackward(long floor, long to, long span) {
        if (to <= floor) {
            return CompletableFuture.completedFuture(Fingerprint.NO_CHANGE);
        }
        long after = Math.max(floor, to - span);
        return searchForward(after, to, null).thenCompose(found -> {
            if (found == Fingerprint.NO_CHANGE) {
                return searchBackward(floor, after, 4 * span);
            }
            // The binlog may begin within the span.
            return found == Fingerprint.UNKNOWN && to - after > 1
                    ? searchBackward(floor, to, 1)
                    : CompletableFuture.completedFuture(found);
        });
    }

    private CompletionStage<Long> searchForward(long after, long to, @Nullable Changed newest) {
        if (after >= to) {
            return CompletableFuture.completedFuture(newest == null ? Fingerprint.NO_CHANGE : fingerprintOf(newest));
        }
        return changesAfter(after, to - after == 1 ? 1 : RECORD_BYTES).thenCompose(reply -> {
            if (!(reply instanceof ChangesReply.Page page) || page.changes().lookedAtTo() <= after) {
                return CompletableFuture.completedFuture(Fingerprint.UNKNOWN);
            }
            var changes = page.changes();
            return searchForward(changes.lookedAtTo(), to, newestChange(changes.entries(), to, newest));
        });
    }

    private static @Nullable Changed newestChange(List<Changed> entries, long to, @Nullable Changed otherwise) {
        return entries.stream()
                .filter(entry -> entry.index() <= to && entry.changes().getChangesCount() > 0)
                .reduce((older, newer) -> newer)
                .orElse(otherwise);
    }

    private static long fingerprintOf(Changed entry) {
        var last = entry.changes().getChanges(entry.changes().getChangesCount() - 1);
        return Fingerprint.of(
                entry.index(),
                entry.changes().getTimestampMillis(),
                last.getKey().asReadOnlyByteBuffer(),
                last.getValue().asReadOnlyByteBuffer());
    }

    // ---- all data

    private synchronized String snapshot() {
        return snapshot;
    }

    private CompletionStage<Void> scanInstead() {
        whole = true;
        position = null;
        return scan();
    }

    private CompletionStage<Void> scan() {
        if (needsBarrier) {
            return barrier().pass().thenAccept(this::setNewestTurn).thenCompose(passed -> scan());
        }
        var query = ScanQuery.of(selection, ScanQuery.Content.EVERYTHING, RECORD_ROWS, recordBytes())
                .withAfter(next)
                .withSnapshot(snapshot());
        return partitions
                .scan(partition, query, ReadLevel.STRONG, System.nanoTime() + recordNanos)
                .thenCompose(reply -> {
                    if (reply instanceof Rejection rejected) {
                        throw ApiException.of(rejected);
                    }
                    var page = (ScanReply.Page) reply;
                    keepSnapshot(page.snapshot());
                    return beginRows(page).thenRun(() -> addRows(page));
                });
    }

    /** Takes the position from the first page. Does nothing for later pages. */
    private CompletionStage<Void> beginRows(ScanReply.Page page) {
        if (position != null) {
            return CompletableFuture.completedFuture(null);
        }
        whole = true;
        setPosition(page.index(), page.term(), page.timestampMillis(), page.slots());
        begin(0);
        return isOfOneKey
                ? CompletableFuture.completedFuture(null)
                : fingerprintAt(page.index())
                        .thenAccept(found -> position =
                                position().toBuilder().setFingerprint(found).build());
    }

    private void addRows(ScanReply.Page page) {
        checkSnapshot(page.index());
        var rows = RowEvents.of(page.rows().rows());
        add(rows.toWireRecord(), rows.count());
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
                        .setForked(forked)
                        .setContinued(next != null)
                        .setIndex(position().getIndex())
                        .setAfterIndex(afterIndex)
                        .setTableEpoch(partition.tableEpoch())
                        .setPartition(partition.partition()))
                .build());
    }

    private void add(List<Event> more) {
        add(
                BackupRecord.newBuilder()
                        .setEvents(BackupEvents.newBuilder().addAllEvents(more))
                        .build(),
                more.size());
    }

    private void add(BackupRecord record, int count) {
        events += count;
        bytes += count == 0 ? 0 : record.getSerializedSize();
        ready.add(record);
    }

    private void end() {
        ended = true;
        ready.add(BackupRecord.newBuilder()
                .setEnd(end.setPosition(position).setEvents(events))
                .build());
    }
}

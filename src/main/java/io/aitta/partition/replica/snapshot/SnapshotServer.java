package io.aitta.partition.replica.snapshot;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.raft.BinlogEvent;
import io.aitta.raft.Entry;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * Sends snapshots of this node's replicas to other nodes: the rows of the store in key order, followed by the retained
 * entries up to the snapshot, so that watches and incremental backups can continue on the receiver.
 *
 * <p>The receiver requests each chunk, which provides back-pressure. A request either names a row or an entry, or
 * follows the previous request, so that many can be in flight. After a lost connection, the receiver names the last row
 * that it has, and the transfer resumes there. For that, a snapshot stays open for {@link SnapshotLimits#resumeTimeout}
 * after its last chunk. A request for a closed snapshot is rejected: only a request for the first row opens a snapshot.
 *
 * <p>Runs on the dispatcher for bulk work, because it reads the store. Rows are read in tasks beside the actor, one at a time
 * for each transfer, so that the transfers of a node are not limited to one core and one disk request together.
 */
public final class SnapshotServer extends AbstractBehavior<SnapshotServer.Command> {

    public sealed interface Command {}

    /** Where a chunk begins. */
    sealed interface Position {
        /**
         * The chunk begins after a row of the store.
         *
         * @param row the key of the last row that the receiver has; null to start the transfer
         */
        record AfterRow(PartitionId partition, byte @Nullable [] row) implements Position {}

        /**
         * The chunk begins with the oldest retained entry after this index. With index 0, the source chooses the first
         * entry.
         */
        record AfterEntry(long index) implements Position {}

        /**
         * The chunk begins where the response to the request with this correlation ends. If that response had the last
         * row or the last entry, this request gets no response.
         */
        record AfterRequest(long correlation) implements Position {}
    }

    /**
     * Requests one chunk. Unless it follows the previous request, it cancels all earlier requests that have no response
     * yet.
     *
     * @param transfer id of the snapshot transfer, which the receiver has chosen
     * @param correlation increases with each request of the transfer
     */
    record Pull(NodeId receiver, long transfer, long correlation, Position position, Consumer<Reply> replyTo)
            implements Command {}

    private record RowsRead(
            Transfer transfer,
            Pull pull,
            ReplicaStore.@Nullable Chunk rows,
            @Nullable Throwable failure) implements Command {}

    private record HistoryRead(
            Pull pull,
            @Nullable List<Entry> entries,
            @Nullable Throwable failure) implements Command {}

    /** The receiver no longer needs the snapshot. A timer sends this too, if the receiver is silent for too long. */
    record Release(long transfer) implements Command {}

    /** The bandwidth limit allows the next chunk. */
    private record Continue(long transfer) implements Command {}

    sealed interface Reply {}

    /**
     * A chunk of the snapshot's rows.
     *
     * @param applyState the apply state of the snapshot; the same in all chunks of a transfer
     * @param totalBytes approximate size of the snapshot
     * @param maxWindow the number of requests that the receiver may have in flight. Below 2, it must not use
     *     {@link Position.AfterRequest}
     */
    record Chunk(ApplyStateRecord applyState, ReplicaStore.Chunk rows, long totalBytes, int maxWindow)
            implements Reply {}

    /**
     * @param event an encoded {@link BinlogEvent.HistoryFetched}, which has a checksum; empty if no more entries follow
     */
    record HistoryChunk(byte[] event) implements Reply {}

    /**
     * A response without data. A row or an entry that is larger than a chunk uses up the following requests too, so that
     * the window limits the bytes in flight.
     */
    enum Skipped implements Reply {
        INSTANCE
    }

    /** No snapshot can be sent now. The receiver should try again later, perhaps with another node. */
    record RetryLater(String reason) implements Reply {}

    private static final class Transfer {
        final long id;
        final NodeId receiver;
        final SnapshotSource replica;
        final long totalBytes;
        final long historyBytes;
        final ReplicaStore.View snapshot;
        /** The requests without a response, the oldest first. */
        final Deque<Pull> waiting = new ArrayDeque<>();

        long lastCorrelation;
        /** Where the next chunk begins; null after the last row, and after the last entry. */
        @Nullable
        Position next;
        /** The request for which the store or the binlog is being read; null if there is none. */
        @Nullable
        Pull reading;

        /** The last read of rows, even if its request was cancelled. Until it is done, it alone may use the snapshot. */
        CompletableFuture<?> rowsRead = CompletableFuture.completedFuture(null);
        /**
         * The bytes by which the responses so far have exceeded the chunk size, and that no {@link Skipped} response
         * has made up for yet.
         */
        long excessBytes;

        long sentBytes;
        /** When the last request arrived, or the last chunk was sent. */
        long activeNanos;

        Transfer(Pull first, SnapshotSource replica) {
            this.id = first.transfer();
            this.receiver = first.receiver();
            this.replica = replica;
            this.totalBytes = replica.store().snapshotBytes();
            this.snapshot = replica.store().transferView();
            this.historyBytes =
                    replica.historyBytesOfSnapshot(snapshot.applyState().getAppliedIndex(), totalBytes);
        }

        void closeSnapshot() {
            rowsRead.whenComplete((rows, failure) -> snapshot.close());
        }

        void report(boolean isComplete) {
            long index = snapshot.applyState().getAppliedIndex();
            replica.onSnapshotSent(
                    receiver, new OutgoingSnapshot(id, index, totalBytes + historyBytes, sentBytes, isComplete));
        }
    }

    private final Function<PartitionId, @Nullable SnapshotSource> replicas;
    private final NodeClock clock;
    private final long heapBytes;
    private final SnapshotLimits limits;
    private final TimerScheduler<Command> timers;
    private final Map<Long, Transfer> open = new LinkedHashMap<>();

    /** @param replicas finds this node's replica of a partition; returns null if there is none */
    public static Behavior<Command> create(
            Function<PartitionId, @Nullable SnapshotSource> replicas,
            NodeClock clock,
            long heapBytes,
            SnapshotLimits limits) {
        return Behaviors.setup(context -> Behaviors.withTimers(
                timers -> new SnapshotServer(context, timers, replicas, clock, heapBytes, limits)));
    }

    private SnapshotServer(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            Function<PartitionId, @Nullable SnapshotSource> replicas,
            NodeClock clock,
            long heapBytes,
            SnapshotLimits limits) {
        super(context);
        this.replicas = replicas;
        this.clock = clock;
        this.heapBytes = heapBytes;
        this.limits = limits;
        this.timers = timers;
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Pull.class, this::onPull)
                .onMessage(RowsRead.class, this::onRowsRead)
                .onMessage(HistoryRead.class, this::onHistoryRead)
                .onMessage(Continue.class, next -> serve(openTransfer(next.transfer())))
                .onMessage(Release.class, release -> close(release.transfer()))
                .onSignal(PostStop.class, stop -> onPostStop())
                .build();
    }

    private Behavior<Command> onPull(Pull pull) {
        var rejection = open.containsKey(pull.transfer()) ? Optional.<String>empty() : begin(pull);
        if (rejection.isPresent()) {
            pull.replyTo().accept(new RetryLater(rejection.get()));
            return this;
        }
        var transfer = openTransfer(pull.transfer());
        if (pull.position() instanceof Position.AfterRequest previous) {
            if (previous.correlation() != transfer.lastCorrelation) {
                // The previous request was lost. The receiver learns of that, and names its position again.
                return this;
            }
        } else if (pull.correlation() < transfer.lastCorrelation) {
            return this;
        } else {
            transfer.waiting.clear();
            transfer.reading = null;
            transfer.excessBytes = 0;
            transfer.next = pull.position();
        }
        transfer.lastCorrelation = pull.correlation();
        transfer.waiting.add(pull);
        keepOpen(transfer);
        return serve(transfer);
    }

    private Transfer openTransfer(long id) {
        return requireNonNull(open.get(id), "the transfer is not open");
    }

    /** @return why the transfer cannot be started; empty if it was */
    private Optional<String> begin(Pull pull) {
        if (!(pull.position() instanceof Position.AfterRow start) || start.row() != null) {
            return Optional.of("the snapshot was closed");
        }
        var replica = replicas.apply(start.partition());
        if (replica == null) {
            return Optional.of("there is no replica of " + start.partition() + " here");
        }
        // A replica fetches one snapshot at a time, so an earlier transfer to the same replica will never resume. Such
        // a transfer is left over if the receiver has restarted, for example.
        open.values().stream()
                .filter(earlier -> earlier.receiver.equals(pull.receiver())
                        && earlier.replica.id().equals(start.partition()))
                .findAny()
                .ifPresent(earlier -> close(earlier.id));
        if (open.size() >= limits.maxSnapshots()) {
            open.values().stream().filter(this::isAbandoned).toList().forEach(abandoned -> close(abandoned.id));
        }
        if (open.size() >= limits.maxSnapshots()) {
            return Optional.of(limits.maxSnapshots()
                    + " snapshots are being sent already (aitta.replica.max-concurrent-snapshots)");
        }
        try {
            open.put(pull.transfer(), new Transfer(pull, replica));
        } catch (StoreException e) {
            return Optional.of(reportFailure(replica, e));
        }
        limits.outgoing.incrementAndGet();
        return Optional.empty();
    }

    /**
     * Whether a transfer can be closed to make way for a new transfer, because this replica is no longer primary and
     * the receiver is silent. A receiver cancels its fetch when another primary makes an offer. Its {@link Release} is
     * then likely to be lost, because the usual cause of a new primary is that this node was cut off.
     */
    private boolean isAbandoned(Transfer transfer) {
        long silentNanos = clock.nanos() - transfer.activeNanos;
        return !transfer.replica.isPrimary() && silentNanos > limits.timeout().toNanos();
    }

    private String reportFailure(SnapshotSource replica, StoreException failure) {
        getContext().getLog().warn("Sending a snapshot of {} failed", replica.id(), failure);
        return "the store failed: " + failure.getMessage();
    }

    private void keepOpen(Transfer transfer) {
        transfer.activeNanos = clock.nanos();
        timers.startSingleTimer(new Release(transfer.id), limits.resumeTimeout(transfer.sentBytes));
    }

    /** Responds to waiting requests, as far as the bandwidth limit allows. */
    private Behavior<Command> serve(Transfer transfer) {
        while (!transfer.waiting.isEmpty()
                && transfer.reading == null
                && transfer.rowsRead.isDone()
                && !timers.isTimerActive(new Continue(transfer.id))) {
            var pull = transfer.waiting.remove();
            if (transfer.next == null) {
                transfer.waiting.clear();
            } else if (transfer.excessBytes >= limits.chunkBytes()) {
                transfer.excessBytes -= limits.chunkBytes();
                pull.replyTo().accept(Skipped.INSTANCE);
            } else if (transfer.next instanceof Position.AfterEntry after) {
                readHistory(transfer, pull, after.index());
            } else {
                readRows(transfer, pull, ((Position.AfterRow) transfer.next).row());
            }
        }
        return this;
    }

    private void readRows(Transfer transfer, Pull pull, byte @Nullable [] afterRow) {
        var read = CompletableFuture.supplyAsync(
                () -> transfer.snapshot.next(afterRow, limits.chunkBytes()),
                getContext().getExecutionContext());
        transfer.reading = pull;
        transfer.rowsRead = read;
        getContext().pipeToSelf(read, (rows, failure) -> new RowsRead(transfer, pull, rows, failure));
    }

    private Behavior<Command> onRowsRead(RowsRead read) {
        var transfer = read.transfer();
        if (open.get(transfer.id) != transfer) {
            return this;
        }
        if (transfer.reading != read.pull()) {
            // The receiver has named another position meanwhile.
            return serve(transfer);
        }
        transfer.reading = null;
        if (read.rows() != null) {
            sendRows(transfer, read.pull(), read.rows());
            return serve(transfer);
        }
        Throwable failure = read.failure() instanceof CompletionException wrapper ? wrapper.getCause() : read.failure();
        if (!(failure instanceof StoreException ofStore)) {
            throw new IllegalStateException("reading a snapshot of " + transfer.replica.id() + " failed", failure);
        }
        close(transfer.id);
        read.pull().replyTo().accept(new RetryLater(reportFailure(transfer.replica, ofStore)));
        return this;
    }

    private void sendRows(Transfer transfer, Pull pull, ReplicaStore.Chunk rows) {
        transfer.next = rows.isLast() ? null : new Position.AfterRow(transfer.replica.id(), rows.lastRow());
        var chunk = new Chunk(transfer.snapshot.applyState(), rows, transfer.totalBytes, maxWindow());
        send(transfer, pull, chunk, rows.rows().length);
    }

    private int maxWindow() {
        return limits.maxWindow(heapBytes);
    }

    private void readHistory(Transfer transfer, Pull pull, long after) {
        transfer.reading = pull;
        getContext()
                .pipeToSelf(
                        transfer.replica.historyOfSnapshot(after, transfer.snapshot.applyState(), transfer.totalBytes),
                        (entries, failure) -> new HistoryRead(pull, entries, failure));
    }

    private Behavior<Command> onHistoryRead(HistoryRead read) {
        var transfer = open.get(read.pull().transfer());
        if (transfer == null || transfer.reading != read.pull()) {
            // The receiver no longer waits for this response.
            return this;
        }
        if (read.failure() != null) {
            // Continue without the history, because the group may need the new replica urgently.
            getContext()
                    .getLog()
                    .warn("A snapshot of {} is sent without its history", transfer.replica.id(), read.failure());
        }
        List<Entry> entries = read.entries() != null ? read.entries() : List.of();
        transfer.reading = null;
        transfer.next = entries.isEmpty()
                ? null
                : new Position.AfterEntry(
                        entries.get(entries.size() - 1).index().value());
        byte[] event = entries.isEmpty() ? new byte[0] : BinlogCodec.encode(new BinlogEvent.HistoryFetched(entries));
        send(transfer, read.pull(), new HistoryChunk(event), event.length);
        return serve(transfer);
    }

    private void send(Transfer transfer, Pull pull, Reply chunk, int bytes) {
        transfer.sentBytes += bytes;
        transfer.report(chunk instanceof HistoryChunk && transfer.next == null);
        // Once a whole window has been skipped, the receiver has taken the large chunk.
        long windowBytes = (long) maxWindow() * limits.chunkBytes();
        transfer.excessBytes = Math.max(0, Math.min(windowBytes, transfer.excessBytes + bytes - limits.chunkBytes()));
        keepOpen(transfer);
        long waitNanos = limits.sending.nanosAfter(bytes, clock.nanos());
        if (waitNanos > 0) {
            timers.startSingleTimer(new Continue(transfer.id), Duration.ofNanos(waitNanos));
        }
        pull.replyTo().accept(chunk);
    }

    private Behavior<Command> close(long id) {
        timers.cancel(new Continue(id));
        timers.cancel(new Release(id));
        var transfer = open.remove(id);
        if (transfer != null) {
            limits.outgoing.decrementAndGet();
            transfer.waiting.clear();
            transfer.closeSnapshot();
        }
        return this;
    }

    private Behavior<Command> onPostStop() {
        open.values().forEach(Transfer::closeSnapshot);
        open.clear();
        return this;
    }
}

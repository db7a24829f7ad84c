package io.aitta.partition.replica.snapshot;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Backoff;
import io.aitta.common.HeapPool;
import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.partition.replica.flow.WritePacer;
import io.aitta.partition.replica.snapshot.SnapshotServer.Position;
import io.aitta.partition.replica.snapshot.SnapshotServer.Reply;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.ApplyStateRecord;
import io.aitta.raft.BinlogEvent;
import io.aitta.storage.journal.BinlogCodec;
import io.aitta.storage.journal.JournalFormatException;
import io.aitta.storage.rocksdb.ReplicaStore;
import io.aitta.storage.rocksdb.StoreException;
import java.time.Duration;
import java.util.Optional;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * Fetches a snapshot of one replica from a {@link SnapshotServer} into a staging area. Then it fetches the retained
 * entries up to the snapshot, which the {@link SnapshotTarget} writes to the binlog. When it is done, it passes the
 * result to the target and stops. If it does not get all rows, it removes the staged data.
 *
 * <p>A lost connection, a timeout and a corrupt chunk all interrupt the transfer: the requests in flight are dropped,
 * and the transfer resumes after the last row or entry that was written. Every chunk must have the apply state of the
 * first chunk, so rows of two snapshots are never mixed.
 *
 * <p>The caller must have called {@link SnapshotLimits#beginFetch}; this actor calls {@code endFetch}.
 */
public final class SnapshotFetcher extends AbstractBehavior<SnapshotFetcher.Command> {
    public sealed interface Command {}

    /** @param atNanos when the response reached this node, which excludes its time in the mailbox */
    private record Responded(long correlation, Reply reply, long atNanos) implements Command {}

    /**
     * Sent by the target when the last chunk of entries is durable, so that the fetcher may pass on the next
     * chunk.
     */
    public enum Next implements Command {
        INSTANCE
    }

    private enum Signal implements Command {
        CONNECTION_LOST,
        /** No response has arrived for a while. */
        TIMED_OUT,
        /** The bandwidth limit allows the next request. No request is sent while this timer is active. */
        MAY_REQUEST,
        /** The delay after an interruption is over. No request is sent while this timer is active. */
        MAY_RESUME
    }

    /** A complete snapshot that is not in use yet. */
    public record Snapshot(ReplicaStore.Staging staging, ApplyStateRecord applyState) {}

    /**
     * The interruptions since the last chunk was written.
     *
     * @param timeouts how many of the interruptions were timeouts. Each timeout doubles the next timeout, so that a
     *     large row can cross a slow link
     */
    private record Outage(long sinceNanos, int timeouts) {}

    private final NodeId source;
    private final SnapshotTarget target;
    private final NodeClock clock;
    private final WritePacer pacer;
    private final SnapshotLimits limits;
    private final ReplicaMetrics metrics;
    private final TimerScheduler<Command> timers;
    private final ReplicaStore.Staging staging;
    private final SnapshotTransport.Transfer transfer;
    private final SnapshotWindow window = new SnapshotWindow();
    private final HeapPool.Charge heap;

    /** The apply state of the snapshot; null until the first chunk has been written. */
    private @Nullable ApplyStateRecord applyState;

    /**
     * The position after the last row or entry that was written, where the transfer resumes after an interruption. It
     * is a {@link Position.AfterEntry} once all rows are staged.
     */
    private Position position;

    /** See {@link SnapshotServer.Chunk#maxWindow}. */
    private int windowOfSource;

    /** The current run of interruptions; null while the transfer makes progress. */
    private @Nullable Outage outage;

    private long bytes;
    /** Whether the target is persisting a chunk of entries. Responses wait in the window meanwhile. */
    private boolean awaitsLog;
    /** Whether the log has received the snapshot, and so must install or discard it. */
    private boolean isDelivered;

    public static Behavior<Command> create(
            NodeId source,
            SnapshotTarget target,
            NodeClock clock,
            WritePacer pacer,
            HeapPool memory,
            SnapshotTransport snapshots,
            SnapshotLimits limits,
            ReplicaMetrics metrics) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            try {
                return new SnapshotFetcher(
                        context, timers, source, target, clock, pacer, memory, snapshots, limits, metrics);
            } catch (RuntimeException notBegun) {
                // The actor failed to start and is not being watched yet, so release the permit here.
                limits.endFetch();
                throw notBegun;
            }
        }));
    }

    private SnapshotFetcher(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            NodeId source,
            SnapshotTarget target,
            NodeClock clock,
            WritePacer pacer,
            HeapPool memory,
            SnapshotTransport snapshots,
            SnapshotLimits limits,
            ReplicaMetrics metrics) {
        super(context);
        // Otherwise the first timer message would name the logger after a class of Pekko, whose INFO lines are off.
        context.setLoggerName(SnapshotFetcher.class);
        this.source = source;
        this.target = target;
        this.clock = clock;
        this.pacer = pacer;
        this.limits = limits;
        this.metrics = metrics;
        this.timers = timers;
        this.staging = target.store().stage();
        this.heap = memory.newCharge();
        this.position = new Position.AfterRow(target.id(), null);
        var self = context.getSelf();
        this.transfer = snapshots.open(source, new SnapshotTransport.Receiver() {
            @Override
            public void responded(long correlation, Reply reply) {
                self.tell(new Responded(correlation, reply, clock.nanos()));
            }

            @Override
            public void connectionLost() {
                self.tell(Signal.CONNECTION_LOST);
            }
        });
        self.tell(Signal.MAY_RESUME);
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Responded.class, this::onResponded)
                .onMessage(Next.class, next -> onHistoryKept())
                .onMessage(Signal.class, this::onSignal)
                .onSignal(PostStop.class, stop -> onPostStop())
                .build();
    }

    private Behavior<Command> onSignal(Signal signal) {
        return switch (signal) {
            case CONNECTION_LOST -> window.awaitsResponse() ? interrupt("the connection was lost", 0) : this;
            case TIMED_OUT -> interrupt("it does not respond", 1);
            case MAY_REQUEST -> requestMore();
            case MAY_RESUME -> transfer.isSourceReachable() ? requestMore() : interrupt("it cannot be reached", 0);
        };
    }

    // ---- requests -----------------------------------------------------------------------------------------------

    private Behavior<Command> requestMore() {
        int maxWindow = Math.min(windowOfSource, limits.maxWindow(heap.pool().limitBytes()));
        while (window.hasCapacity(maxWindow)
                && !timers.isTimerActive(Signal.MAY_REQUEST)
                && !timers.isTimerActive(Signal.MAY_RESUME)) {
            boolean follows = window.isEstablished() && windowOfSource > 1;
            long nowNanos = clock.nanos();
            window.sent(
                    transfer.pull(follows ? new Position.AfterRequest(window.lastCorrelation()) : position), nowNanos);
            pace(limits.chunkBytes());
        }
        heap.set((long) window.inFlight() * limits.chunkBytes());
        if (window.awaitsResponse() && !timers.isTimerActive(Signal.TIMED_OUT)) {
            long timeoutNanos = limits.timeout().toNanos();
            var backoff = new Backoff(timeoutNanos, 8 * timeoutNanos);
            timers.startSingleTimer(
                    Signal.TIMED_OUT, Duration.ofNanos(backoff.delay(outage == null ? 0 : outage.timeouts())));
        }
        return this;
    }

    /**
     * Charges the bandwidth limit, and delays the next request accordingly. A request is charged as a whole chunk, and
     * the charge is corrected when its response arrives. A store that is behind with its compactions delays requests
     * too.
     */
    private void pace(int deltaBytes) {
        long nowNanos = clock.nanos();
        long waitNanos = Math.max(limits.fetching.nanosAfter(deltaBytes, nowNanos), pacer.delayNanos(nowNanos));
        if (waitNanos > 0) {
            timers.startSingleTimer(Signal.MAY_REQUEST, Duration.ofNanos(waitNanos));
        } else {
            timers.cancel(Signal.MAY_REQUEST);
        }
    }

    private void dropRequests() {
        pace(-window.inFlight() * limits.chunkBytes());
        window.clear();
        heap.set(0);
        timers.cancel(Signal.TIMED_OUT);
    }

    /** @param timeouts 1 if the cause is a timeout, otherwise 0 */
    private Behavior<Command> interrupt(String cause, int timeouts) {
        dropRequests();
        long nowNanos = clock.nanos();
        outage = outage == null
                ? new Outage(nowNanos, timeouts)
                : new Outage(outage.sinceNanos(), outage.timeouts() + timeouts);
        if (nowNanos - outage.sinceNanos() > limits.resumeTimeout(bytes).toNanos()) {
            return onSourceLost(cause);
        }
        timers.startSingleTimer(Signal.MAY_RESUME, limits.retryDelay());
        return this;
    }

    // ---- responses ----------------------------------------------------------------------------------------------

    private Behavior<Command> onResponded(Responded response) {
        if (!window.responded(response.correlation(), response.reply(), response.atNanos())) {
            return this;
        }
        timers.cancel(Signal.TIMED_OUT);
        return takeResponses();
    }

    private Behavior<Command> onHistoryKept() {
        awaitsLog = false;
        return takeResponses();
    }

    private Behavior<Command> takeResponses() {
        Reply reply;
        while (!awaitsLog && (reply = window.take()) != null) {
            var next = onReply(reply);
            if (next != this) {
                return next;
            }
        }
        return requestMore();
    }

    private Behavior<Command> onReply(Reply reply) {
        if (reply instanceof SnapshotServer.Chunk chunk) {
            return onRows(chunk);
        } else if (reply instanceof SnapshotServer.HistoryChunk history) {
            return onHistory(history.event());
        }
        pace(-limits.chunkBytes());
        Invariant.checkKind(
                reply, reply instanceof SnapshotServer.RetryLater || reply instanceof SnapshotServer.Skipped);
        return reply instanceof SnapshotServer.RetryLater rejection ? onSourceLost(rejection.reason()) : this;
    }

    private Behavior<Command> onRows(SnapshotServer.Chunk chunk) {
        var rows = chunk.rows();
        pacer.proposed(rows.rows().length, clock.nanos());
        pace(rows.rows().length - limits.chunkBytes());
        if (applyState != null && !applyState.equals(chunk.applyState())) {
            return abort("it began at index " + applyState.getAppliedIndex() + ", but a chunk is of another snapshot,"
                    + " at index " + chunk.applyState().getAppliedIndex());
        }
        if (!limits.mayContinue(bytes + rows.rows().length, chunk.totalBytes(), clock.nanos())) {
            return abort("the disk of this node is nearly full");
        }
        try {
            staging.write(rows);
        } catch (IllegalArgumentException corrupt) {
            return onCorruptChunk(corrupt);
        } catch (StoreException failed) {
            limits.pause(clock.nanos());
            return abort("it could not be written here: " + failed.getMessage());
        }
        applyState = chunk.applyState();
        windowOfSource = chunk.maxWindow();
        position = rows.isLast() ? new Position.AfterEntry(0) : new Position.AfterRow(target.id(), rows.lastRow());
        received(rows.rows().length, chunk.totalBytes());
        if (rows.isLast()) {
            dropRequests();
        }
        return this;
    }

    private Behavior<Command> onHistory(byte[] event) {
        pace(event.length - limits.chunkBytes());
        if (event.length == 0) {
            return deliver();
        }
        if (!limits.hasSpaceFor(bytes + event.length)) {
            return deliverWithoutHistory("the disk of this node is nearly full");
        }
        BinlogEvent.HistoryFetched part;
        try {
            part = (BinlogEvent.HistoryFetched) BinlogCodec.decodeEvent(event);
        } catch (JournalFormatException corrupt) {
            return onCorruptChunk(corrupt);
        }
        position = new Position.AfterEntry(
                part.entries().get(part.entries().size() - 1).index().value());
        received(event.length, 0);
        awaitsLog = true;
        target.keepHistory(getContext().getSelf(), part);
        return this;
    }

    private Behavior<Command> onCorruptChunk(RuntimeException evidence) {
        getContext()
                .getLog()
                .warn("A corrupt chunk of {} came from {}: {}", target.id(), source, evidence.getMessage());
        return interrupt("its chunks are corrupt", 0);
    }

    private void received(int chunkBytes, long totalBytes) {
        if (outage != null && bytes > 0) {
            metrics.snapshotResumed();
            getContext().getLog().info("The snapshot of {} from {} has resumed at byte {}", target.id(), source, bytes);
        }
        outage = null;
        bytes += chunkBytes;
        metrics.snapshotBytesReceived(chunkBytes);
        target.report(new SnapshotProgress(bytes, Math.max(bytes, totalBytes)));
    }

    // ---- the end ------------------------------------------------------------------------------------------------

    /**
     * Ends a transfer whose source is gone. If all rows have arrived, the snapshot is delivered without the remaining
     * entries, because fetching the rows again may take hours.
     */
    private Behavior<Command> onSourceLost(String reason) {
        return position instanceof Position.AfterEntry ? deliverWithoutHistory(reason) : abort(reason);
    }

    private Behavior<Command> deliverWithoutHistory(String reason) {
        getContext().getLog().warn("The snapshot of {} from {} lacks its history: {}", target.id(), source, reason);
        return deliver();
    }

    private Behavior<Command> deliver() {
        getContext().getLog().info("Fetched a snapshot of {} from {}: {} bytes", target.id(), source, bytes);
        var snapshot = new Snapshot(staging, requireNonNull(applyState, "no rows have arrived"));
        isDelivered = true;
        target.fetched(getContext().getSelf(), Optional.of(snapshot));
        return Behaviors.stopped();
    }

    private Behavior<Command> abort(String reason) {
        getContext().getLog().info("Fetching a snapshot of {} from {} was aborted: {}", target.id(), source, reason);
        target.fetched(getContext().getSelf(), Optional.empty());
        return Behaviors.stopped();
    }

    private Behavior<Command> onPostStop() {
        target.report(null);
        limits.fetching.nanosAfter(-window.inFlight() * limits.chunkBytes(), clock.nanos());
        heap.set(0);
        limits.endFetch();
        transfer.release();
        try {
            if (!isDelivered) {
                staging.discard();
            }
        } catch (StoreException failure) {
            getContext()
                    .getLog()
                    .info("The partial snapshot of {} stays until a restart: {}", target.id(), failure.getMessage());
        }
        return this;
    }
}

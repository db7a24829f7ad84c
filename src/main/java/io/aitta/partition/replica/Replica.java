package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ReplicaState.Lingering;
import io.aitta.partition.replica.ReplicaState.LogFailed;
import io.aitta.partition.replica.ReplicaState.LogRestarting;
import io.aitta.partition.replica.ReplicaState.Running;
import io.aitta.partition.replica.ReplicaState.StopCause;
import io.aitta.partition.replica.ReplicaState.Stopping;
import io.aitta.partition.replica.requests.BulkReply;
import io.aitta.partition.replica.requests.Query;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.metrics.ReplicaMetrics;
import io.aitta.platform.metrics.WriteStages;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Effect;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.ChildFailed;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * The entry point of one replica, an entity of Cluster Sharding. Its child {@link ReplicaLog} has the binlog and the
 * protocol, so requests need not wait for journal writes: {@link WaitingRequests} batches, serves and forwards them
 * meanwhile. This class starts and stops the log, and if the log fails, responds to its writes in flight and tells the
 * peers that this replica has resigned.
 *
 * <p>Its lifecycle ({@link ReplicaState}):
 *
 * <pre>
 *     +------------------ the log publishes a status -------------------+
 *     v         LOG_GONE                      RESTART_LOG               |
 *  Running -----------------> LogFailed ------------------------> LogRestarting
 *     |                         |   ^---------- LOG_GONE ------------+  |
 *     +-------------------------+---------------------------------------+
 *     | RETIRE or STOP
 *     v        the log is gone, no STOP yet                STOP
 *  Stopping --------------------------------> Lingering ----------> (stopped)
 *     |                  the log is gone, after STOP                    ^
 *     +-----------------------------------------------------------------+
 * </pre>
 */
public final class Replica extends AbstractBehavior<Replica.Command> {
    /** The dispatcher for replicas and for the rest of the write path. */
    public static final String DISPATCHER = "aitta.replica-dispatcher";

    /** The dispatcher for bulk reads and writes of the store. */
    public static final String BULK_DISPATCHER = "aitta.bulk-dispatcher";

    public sealed interface Command {}

    /**
     * A request of a client. Its times are by this node's {@link System#nanoTime()}; {@code RequestCodec} converts
     * them.
     */
    public sealed interface Request extends Command {
        /**
         * When the request arrived at the node that the client sent it to. Time in the network between nodes does not
         * count toward its age.
         */
        long sinceNanos();

        long deadlineNanos();

        Requester replyTo();

        /** The number of times that the request has been forwarded. */
        int hops();

        /** The id by which the node that sent the request matches the response to it. */
        long correlation();

        /** Forwards the request to a replica of another node. */
        void forward(ReplicaRefs.Ref to);

        default boolean isLate(long nowNanos) {
            return deadlineNanos() - nowNanos <= 0;
        }

        /** Responds with a rejection, which tells the sender that the request has had no effect. */
        default void reject(ErrorReason reason, String message) {
            reject(new Rejection(reason, message));
        }

        default void reject(Rejection rejection) {
            replyTo().tell(new Settled(correlation(), rejection));
        }
    }

    /**
     * A lane's batch of operations, or a lane's poll for the results of its blocked clients. It is queued and forwarded
     * as a unit, and gets one response.
     *
     * @param stamp the write session and sequence number that deduplicate a retry; null if the batch is never sent
     *     again. See {@link io.aitta.kv.Evaluator.Request}
     * @param fast whether the response is sent as soon as the operations are in the log, unless an operation is
     *     rejected
     * @param tags for each operation, its connection and whether it may be deferred; empty if no operation may be
     *     deferred. See {@link io.aitta.kv.Deferral}
     * @param deadlines for each operation, when its client stops waiting, on the clock of {@code deadlineNanos}. Empty
     *     except for a table's coordinator, which must not hold locks for longer
     */
    public record Write(
            long correlation,
            @Nullable SessionStamp stamp,
            boolean fast,
            long sinceNanos,
            long deadlineNanos,
            Requester replyTo,
            int hops,
            List<byte[]> operations,
            List<Integer> tags,
            List<Long> deadlines)
            implements Request {
        /** A batch whose operations are never deferred. */
        public Write(
                long correlation,
                @Nullable SessionStamp stamp,
                boolean fast,
                long sinceNanos,
                long deadlineNanos,
                Requester replyTo,
                int hops,
                List<byte[]> operations) {
            this(correlation, stamp, fast, sinceNanos, deadlineNanos, replyTo, hops, operations, List.of(), List.of());
        }

        int count() {
            return operations.size();
        }

        long bytes() {
            long bytes = 0;
            for (var operation : operations) {
                bytes += operation.length;
            }
            return bytes;
        }

        @Override
        public void forward(ReplicaRefs.Ref to) {
            to.tell(new Write(
                    correlation,
                    stamp,
                    fast,
                    sinceNanos,
                    deadlineNanos,
                    replyTo,
                    hops + 1,
                    operations,
                    tags,
                    deadlines));
        }
    }

    /** A read of any kind: see {@link Query}. */
    public record Read(
            ReadLevel level,
            long sinceNanos,
            long deadlineNanos,
            Requester replyTo,
            long correlation,
            int hops,
            Query query)
            implements Request {
        @Override
        public void forward(ReplicaRefs.Ref to) {
            to.tell(new Read(level, sinceNanos, deadlineNanos, replyTo, correlation, hops + 1, query));
        }
    }

    /** Messages without content. */
    public enum Signal implements Command {
        /** Makes Cluster Sharding start the replica. */
        WAKE,
        /** The table was dropped or the replica moved away. Waiting and later requests are forwarded. */
        RETIRE,
        /** Sent by the shard when the replica retires or the node stops. */
        STOP,
        /** There were no requests for a while. */
        IDLE,
        /** Sent by the log when its status has changed, or when it has made progress while requests wait. */
        LOG_PROGRESSED,

        /** Sent periodically while requests are waiting. */
        TICK,
        /** The next batch may be sent to the log. */
        NEXT_BATCH,
        RESTART_LOG,
        /** The log has stopped. This arrives after all of its messages. */
        LOG_GONE
    }

    /** Sent by the log when a batch is in the binlog, with the writes that did not fit into the entry. */
    record Appended(List<Write> rest) implements Command {}

    /** Sent by the log with writes that were not appended to the binlog. */
    record Returned(List<Write> writes, Effect.Reason reason, String message) implements Command {}

    /** Responses to the node that sent a request. */
    public sealed interface Response {
        long correlation();
    }

    /**
     * The result of a read. A read can be repeated, so an overloaded transport may replace this response by a
     * rejection.
     */
    public sealed interface ReadResponse extends Response {}

    /**
     * The outcomes of a prefix of a write's operations, at least one. The remaining operations have had no effect.
     *
     * @param stages how long each stage of the entry took, for slow writes; otherwise null
     * @param executionNanos by position, for the operations whose execution was long enough to report
     */
    public record Written(
            long correlation,
            long index,
            List<byte[]> outcomes,
            @Nullable WriteStages stages,
            Map<Integer, Long> executionNanos)
            implements Response {
        public Written(long correlation, long index, List<byte[]> outcomes, @Nullable WriteStages stages) {
            this(correlation, index, outcomes, stages, Map.of());
        }

        /** The stages of the operation at a position; null if the write was too fast to report them. */
        public @Nullable WriteStages stagesOf(int position) {
            Long nanos = executionNanos.isEmpty() ? null : executionNanos.get(position);
            return stages == null || nanos == null ? stages : stages.withExecution(nanos);
        }
    }

    /**
     * The outcomes of all reads, or of a prefix of them: see {@link ReadGate#readFirst}.
     *
     * @param index no value that was read is newer than the log entry at this index
     * @param strong whether the values were read by the primary under its lease
     */
    public record ReadValues(long correlation, long index, boolean strong, List<GetOutcome> outcomes)
            implements ReadResponse {}

    /**
     * The response to a query that {@link BulkReader} serves: any query but {@link Query.Keys}.
     *
     * @param freshIndex everything that was committed before the read began is at or below this index; 0 if not known
     */
    public record ReadResult(long correlation, long freshIndex, BulkReply reply) implements ReadResponse {}

    /**
     * The operations of a connection that were set aside may be sent again: their rows have been prefetched, or their
     * keys unlocked. This notice may arrive before the {@link Written} which says that they were set aside.
     */
    public record Notice(PartitionId partition, int connection) implements Response {
        /** Always 0, because this message is a notification and not the response to a request. */
        @Override
        public long correlation() {
            return 0;
        }
    }

    /** @param response a rejection, or an unknown outcome of a write */
    public record Settled(long correlation, WriteReply response) implements Response {}

    private static final Duration RESTART_MIN = Duration.ofSeconds(1);
    static final Duration RESTART_MAX = Duration.ofSeconds(10);
    /**
     * A request is rejected after it has been forwarded this often. Most hops follow a pause, so that takes at least a
     * quarter of a second.
     */
    public static final int MAX_HOPS = 16;
    /** How long a retired replica keeps forwarding requests from nodes with a stale topology. */
    private static final Duration LINGER = Duration.ofMillis(200);

    /** Creates the actor of the binlog. */
    @FunctionalInterface
    public interface LogFactory {
        Behavior<ReplicaLog.Command> create(LocalReplica local, InFlightWrites inFlight);
    }

    private final PartitionId id;
    private final LocalReplicas replicas;
    private final RaftTransport transport;
    private final ReplicaMetrics metrics;
    private final ReplicaCounters counters;
    private final BiConsumer<PartitionId, Term> onPrimary;
    private final LogFactory logs;
    private final Consumer<ActorRef<Command>> passivate;
    private final TimerScheduler<Command> timers;
    private final LocalReplica local;
    private final WaitingRequests requests;

    private ReplicaState state = new Running();
    private InFlightWrites inFlight;
    private Duration restartAfter = RESTART_MIN;
    private Term reportedTerm = Term.ZERO;

    /**
     * The start time of the last primary transfer whose end this actor has noticed, so that each transfer is measured
     * only once; 0 if there was none since the log started.
     */
    private long endedTransferNanos;

    /**
     * @param requests creates the queues, given this replica's current state
     * @param passivate asks the shard to send {@link Signal#STOP}, and to buffer later messages to this entity
     */
    Replica(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            LocalReplica local,
            Function<Supplier<ReplicaState>, WaitingRequests> requests,
            Consumer<ActorRef<Command>> passivate,
            LogFactory logs,
            LocalReplicas replicas,
            RaftTransport transport,
            ReplicaMetrics metrics,
            ReplicaCounters counters,
            BiConsumer<PartitionId, Term> onPrimary) {
        super(context);
        this.id = local.id();
        this.replicas = replicas;
        this.transport = transport;
        this.metrics = metrics;
        this.counters = counters;
        this.onPrimary = onPrimary;
        this.passivate = passivate;
        this.logs = logs;
        this.timers = timers;
        this.local = local;
        this.requests = requests.apply(() -> state);
        startLog();
        replicas.add(local);
        if (replicas.leaving().contains(id)) {
            // ReplicaHost may have started the removal before this replica was registered, in which case it will not
            // stop it.
            context.getSelf().tell(Signal.RETIRE);
        }
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Write.class, this::onWrite)
                .onMessage(Appended.class, this::onAppended)
                .onMessageEquals(Signal.LOG_PROGRESSED, this::onProgress)
                .onMessage(Read.class, this::onRead)
                .onMessage(Returned.class, this::onReturned)
                .onMessageEquals(Signal.TICK, this::onTick)
                .onMessageEquals(Signal.WAKE, () -> this)
                .onMessageEquals(Signal.NEXT_BATCH, this::onProgress)
                .onMessageEquals(Signal.RESTART_LOG, this::onRestartLog)
                .onMessageEquals(Signal.RETIRE, this::onRetire)
                .onMessageEquals(Signal.STOP, this::onStop)
                .onMessageEquals(Signal.IDLE, this::onIdle)
                .onMessageEquals(Signal.LOG_GONE, this::onLogGone)
                .onSignal(Terminated.class, this::onLogTerminated)
                .onSignal(PostStop.class, stop -> onPostStop())
                .build();
    }

    // ---- requests and the log's progress ------------------------------------------------------------------------

    private Behavior<Command> onWrite(Write write) {
        requests.onWrite(write);
        return this;
    }

    private Behavior<Command> onRead(Read read) {
        requests.onRead(read);
        return this;
    }

    private Behavior<Command> onTick() {
        requests.onTick();
        return this;
    }

    private Behavior<Command> onAppended(Appended appended) {
        requests.onAppended(appended);
        return stopLogIfDone();
    }

    private Behavior<Command> onReturned(Returned returned) {
        requests.onReturned(returned);
        return stopLogIfDone();
    }

    private Behavior<Command> onProgress() {
        var published = local.progress().open();
        if (published != null) {
            state = state.afterStatus();
            reportIfPrimary(published.raft());
        }
        requests.handleWaiting();
        if (published != null && published.transferBegunNanos() != endedTransferNanos) {
            noteEndOfTransfer(published.raft(), published.transferBegunNanos());
        }
        return this;
    }

    private void noteEndOfTransfer(Status status, long begunNanos) {
        if (requests.primaryElsewhere(status).isPresent()) {
            long waited = local.nowNanos() - begunNanos;
            counters.primaryTransfers().add(waited);
            metrics.primaryTransferred(waited);
            endedTransferNanos = begunNanos;
        } else if (status.role() == Status.Role.PRIMARY && !status.transferring()) {
            // The primary transfer has failed.
            endedTransferNanos = begunNanos;
        }
    }

    private void reportIfPrimary(Status status) {
        if (status.serving() && status.term().isNewerThan(reportedTerm)) {
            reportedTerm = status.term();
            restartAfter = RESTART_MIN;
            metrics.elected(id);
            onPrimary.accept(id, status.term());
        }
    }

    // ---- starting and stopping the log -------------------------------------------------------------------------

    private void startLog() {
        inFlight = new InFlightWrites(local::nowNanos, local.commands(), metrics);
        requests.onLogStarted();
        endedTransferNanos = 0;
        var log = getContext()
                .spawnAnonymous(logs.create(local, inFlight), Props.empty().withDispatcherFromConfig(DISPATCHER));
        getContext().watch(log);
        local.logStarted(log);
    }

    /**
     * Called when the {@link ReplicaLog} actor has terminated. Unless this replica is stopping, the log has failed, for
     * example because of the journal or the store. The writes in flight then have an unknown outcome, and another
     * replica should become primary.
     */
    private Behavior<Command> onLogGone() {
        local.electionTicket.setRunning(false);
        requests.takeBackProposal(inFlight);
        if (state instanceof Stopping stopping) {
            return onLogStopped(stopping);
        }
        state = new LogFailed(withdraw());
        inFlight.respondAllUnknown("the binlog of " + id + " on " + local.node() + " failed");
        state.resigned().ifPresent(this::announceResignation);
        metrics.binlogFailed();
        getContext().getLog().warn("The binlog of {} stopped; it is opened again in {}", id, restartAfter);
        timers.startSingleTimer(Signal.RESTART_LOG, restartAfter);
        restartAfter =
                restartAfter.multipliedBy(2).compareTo(RESTART_MAX) < 0 ? restartAfter.multipliedBy(2) : RESTART_MAX;
        requests.handleWaiting();
        return this;
    }

    /** Clears the published status, which stops local reads. Returns the new value of {@link ReplicaState#resigned}. */
    private Optional<Status> withdraw() {
        var resigned = local.status()
                .filter(status -> status.role() == Status.Role.PRIMARY)
                .or(state::resigned);
        local.progress().withdraw();
        return resigned;
    }

    /**
     * Tells the peers that this primary has resigned. This is repeated until the log is back, because a message may be
     * lost.
     */
    private void announceResignation(Status resigned) {
        for (var peer : resigned.membership().all()) {
            if (!peer.equals(local.node())) {
                transport.post(id, peer, new PeerMessage.Resigned(resigned.term()));
            }
        }
    }

    private Behavior<Command> onLogTerminated(Terminated terminated) {
        if (terminated instanceof ChildFailed failed) {
            local.progress().noteFailure(failed.getCause());
        }
        getContext().getSelf().tell(Signal.LOG_GONE);
        return this;
    }

    private Behavior<Command> onRestartLog() {
        state = new LogRestarting(state.resigned());
        state.resigned().ifPresent(this::announceResignation);
        startLog();
        return this;
    }

    /**
     * Retires the replica. Passivation is deferred until the replica has lingered, because the shard buffers all
     * requests to a passivating entity, so they would not be forwarded.
     */
    private Behavior<Command> onRetire() {
        return state instanceof Lingering ? this : stopFor(StopCause.RETIRE);
    }

    private Behavior<Command> onIdle() {
        if (state.isRetired()) {
            passivate.accept(getContext().getSelf());
        }
        return this;
    }

    private Behavior<Command> onStop() {
        return state instanceof Lingering ? Behaviors.stopped() : stopFor(StopCause.STOP);
    }

    private Behavior<Command> stopFor(StopCause cause) {
        if (state instanceof Stopping stopping) {
            state = stopping.alsoFor(cause);
            return this;
        }
        boolean isLogGone = state instanceof LogFailed;
        var successor = requests.successor();
        replicas.remove(local);
        var stopping = new Stopping(cause, successor, withdraw());
        state = stopping;
        requests.letSessionsWaitForPrimary();
        requests.handleWaiting();
        return isLogGone ? onLogStopped(stopping) : stopLogIfDone();
    }

    /**
     * Stops the log. A retiring replica first waits for its outstanding batch: such a replica is rarely the primary, so
     * the writes are usually returned and can be forwarded. A coordinator does not wait, because its batch may need
     * locks from partitions that were removed with it.
     */
    private Behavior<Command> stopLogIfDone() {
        if (state instanceof Stopping && !(state.isRetired() && requests.isProposing() && !id.isCoordinator())) {
            getContext().stop(local.log());
        }
        return this;
    }

    /**
     * Finishes stopping, now that the {@link ReplicaLog} actor has terminated. A retired replica lingers to forward
     * requests.
     */
    private Behavior<Command> onLogStopped(Stopping stopping) {
        // The replica may have become primary after it had been told to stop.
        var resigned = withdraw();
        // This node may stay reachable for several seconds, so the peers would not notice that their primary is gone.
        resigned.ifPresent(this::announceResignation);
        timers.cancelAll();
        // If a load has replaced the table, reject the writes that change nothing, instead of leaving their outcome
        // unknown. That would be wrong after a move: the next primary may still commit these entries, and would then
        // run the batches that the lanes have sent behind them.
        if (local.generation.isReplaced().getAsBoolean() && inFlight.areWithoutEffect()) {
            inFlight.respondAll(new Rejection(ErrorReason.STOPPING, removed()));
        }
        requests.handleWaiting();
        if (stopping.cause() != StopCause.RETIRE) {
            return Behaviors.stopped();
        }
        state = new Lingering(stopping.successor());
        timers.startSingleTimer(Signal.IDLE, LINGER);
        return this;
    }

    private String removed() {
        return "the replica of " + id + " on " + local.node() + " was removed";
    }

    private Behavior<Command> onPostStop() {
        replicas.remove(local);
        local.progress().withdraw();
        local.electionTicket.setRunning(false);
        requests.takeBackProposal(inFlight);
        inFlight.respondAllUnknown("node " + local.node() + " stopped");
        var message = state.isRetired() ? removed() : "node " + local.node() + " is stopping";

        requests.rejectAll(ErrorReason.STOPPING, message);
        requests.chargeWrites();
        local.cachedEntries.clear();
        return this;
    }
}

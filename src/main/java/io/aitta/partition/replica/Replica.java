package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.kv.Operations;
import io.aitta.kv.WorkMemory;
import io.aitta.metrics.WriteStages;
import io.aitta.partition.replica.PartitionAccess.BulkReply;
import io.aitta.partition.replica.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.PartitionAccess.Rejection;
import io.aitta.partition.replica.PartitionAccess.WriteReply;
import io.aitta.partition.replica.ReplicaState.Forwarding;
import io.aitta.partition.replica.ReplicaState.Lingering;
import io.aitta.partition.replica.ReplicaState.LogFailed;
import io.aitta.partition.replica.ReplicaState.LogRestarting;
import io.aitta.partition.replica.ReplicaState.Running;
import io.aitta.partition.replica.ReplicaState.StopCause;
import io.aitta.partition.replica.ReplicaState.Stopping;
import io.aitta.proto.record.v1.GetOutcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Effect;
import io.aitta.raft.Input;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.Terminated;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * The entry point of one replica, an entity of Cluster Sharding. It collects the writes that arrive while the binlog is
 * busy into one batch, serves reads that the calling thread could not serve, and forwards requests to another primary.
 * Its child {@link ReplicaLog} has the binlog and the protocol, so requests here need not wait for journal writes.
 *
 * <p>All queues are bounded, and every queued request has a deadline. Requests that were not handed to the binlog are
 * rejected, never lost.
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
    public sealed interface Command {}

    /**
     * A request of a client. Its times are by this node's {@link System#nanoTime()}; {@link RequestCodec} converts
     * them.
     */
    sealed interface Request extends Command {
        /** When it arrived at the first node, not counting its time in the network. */
        long sinceNanos();

        long deadlineNanos();

        Requester replyTo();

        /** The number of times that the request has been forwarded. */
        int hops();

        /** The number of the request at the node that sent it. */
        long correlation();

        /** Forwards the request to a replica of another node. */
        void forward(ReplicaRefs.Ref to);

        default boolean isLate(long nowNanos) {
            return deadlineNanos() - nowNanos <= 0;
        }

        /** Responds that nothing was done. */
        default void reject(ErrorReason reason, String message) {
            replyTo().tell(new Settled(correlation(), new Rejection(reason, message)));
        }
    }

    /**
     * A lane's batch, or its poll for the results of waiters. It stays whole, and gets one response.
     *
     * @param stamp see {@link io.aitta.kv.Evaluator.Request}; may be null
     * @param fast whether the response is sent as soon as the operations are in the log, unless one is rejected
     */
    public record Write(
            long correlation,
            SessionStamp stamp,
            boolean fast,
            long sinceNanos,
            long deadlineNanos,
            Requester replyTo,
            int hops,
            List<byte[]> operations)
            implements Request {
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
            to.tell(new Write(correlation, stamp, fast, sinceNanos, deadlineNanos, replyTo, hops + 1, operations));
        }
    }

    /** Reads values, a page of a scan, a count or changes. */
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
    enum Signal implements Command {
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

    /** The result of a read, which can be repeated. */
    sealed interface ReadResponse extends Response {}

    /**
     * The outcomes of the first operations of a write, at least one. The others have had no effect.
     *
     * @param stages how long each stage of the entry took, for slow writes; otherwise null
     */
    public record Written(long correlation, long index, List<byte[]> outcomes, WriteStages stages)
            implements Response {}

    /**
     * The outcomes of all reads, or of the first ones: see {@link LocalReplica#readFirst}.
     *
     * @param index the replica had applied the log up to this index or less
     * @param strong whether they were read by the primary under its lease
     */
    public record ReadValues(long correlation, long index, boolean strong, List<GetOutcome> outcomes)
            implements ReadResponse {}

    /**
     * The response to any other query.
     *
     * @param freshIndex everything that was committed before the read began is at or below this index; 0 if not known
     */
    public record ReadResult(long correlation, long freshIndex, BulkReply reply) implements ReadResponse {}

    /** @param response a rejection, or an unknown outcome of a write */
    public record Settled(long correlation, WriteReply response) implements Response {}

    private static final Duration TICK = Duration.ofMillis(20);
    private static final Duration RESTART_MIN = Duration.ofSeconds(1);
    private static final Duration RESTART_MAX = Duration.ofSeconds(10);
    /** After this many hops, requests pause before they are forwarded, because the nodes disagree about the primary. */
    private static final int HOPS_WITHOUT_PAUSE = 3;
    /** The maximum number of hops. At least a quarter of a second passes before a request is rejected. */
    static final int MAX_HOPS = 16;
    /** How long a retired replica keeps forwarding requests from nodes with a stale topology. */
    private static final Duration LINGER = Duration.ofMillis(200);

    /** Creates the actor of the binlog. */
    @FunctionalInterface
    interface LogFactory {
        Behavior<ReplicaLog.Command> create(
                PartitionId id, ReplicaContext replicaContext, LocalReplica local, InFlightWrites inFlight);
    }

    private final PartitionId id;
    private final ReplicaContext replicaContext;
    private final LogFactory logs;
    private final Consumer<ActorRef<Command>> passivate;
    private final TimerScheduler<Command> timers;
    private final LocalReplica local;
    private final WriteQueue writes;
    private final ReadQueue reads;
    /** The batch that is being written to the binlog; null if there is none. */
    private List<Write> proposing;
    /** The number of batches that were sent to this log. */
    private long proposed;

    /**
     * When the pacer lets the next batch go, if one is waiting. Never postponed, or busy partitions could starve this
     * one.
     */
    private OptionalLong pacedUntilNanos = OptionalLong.empty();

    /** Whether the log was asked to renew the lease. */
    private boolean leaseWanted;

    private ReplicaState state = new Running();
    private InFlightWrites inFlight;
    private Duration restartAfter = RESTART_MIN;
    private Term reportedTerm = Term.ZERO;

    /** @param passivate asks the shard to send {@link Signal#STOP}, and to buffer later messages to this entity */
    static Behavior<Command> create(
            PartitionId id, ReplicaContext replicaContext, Consumer<ActorRef<Command>> passivate) {
        return create(id, replicaContext, passivate, ReplicaLog::create);
    }

    static Behavior<Command> create(
            PartitionId id, ReplicaContext replicaContext, Consumer<ActorRef<Command>> passivate, LogFactory logs) {
        return Behaviors.setup(context ->
                Behaviors.withTimers(timers -> new Replica(context, timers, id, replicaContext, passivate, logs)));
    }

    private Replica(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            PartitionId id,
            ReplicaContext replicaContext,
            Consumer<ActorRef<Command>> passivate,
            LogFactory logs) {
        super(context);
        this.id = id;
        this.replicaContext = replicaContext;
        this.passivate = passivate;
        this.logs = logs;
        this.timers = timers;
        this.writes = new WriteQueue(replicaContext.limits());
        this.local = new LocalReplica(
                replicaContext.self(),
                id,
                context.getSelf(),
                replicaContext.store().replica(id),
                replicaContext.replicas());
        this.reads = new ReadQueue(local, replicaContext);
        startLog();
        replicaContext.replicas().add(local);
        if (replicaContext.replicas().leaving().contains(id)) {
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
                .onSignal(Terminated.class, terminated -> onLogTerminated())
                .onSignal(PostStop.class, stop -> onPostStop())
                .build();
    }

    // ---- writes -------------------------------------------------------------------------------------------------

    private Behavior<Command> onWrite(Write write) {
        if (write.isLate(local.nowNanos())) {
            rejectLate(write);
            return this;
        }
        if (!writes.offer(write, this::queueShareBytes)) {
            write.reject(
                    ErrorReason.OVERLOADED,
                    writes.isEmpty()
                            ? WorkMemory.Exhausted.MESSAGE
                            : "partition " + id + " has " + writes.count() + " writes of " + writes.bytes()
                                    + " bytes waiting");
        }
        handleWaiting();
        return this;
    }

    /** This replica's queue limit, which keeps all replicas of the node within a twelfth of the heap. */
    private long queueShareBytes() {
        long others = replicaContext.replicas().all().stream()
                .filter(replica -> replica != local)
                .mapToLong(replica -> replica.queuedWriteBytes)
                .sum();
        return Runtime.getRuntime().maxMemory() / 12 - others - proposingBytes();
    }

    private long proposingBytes() {
        long bytes = 0;
        for (var write : proposing == null ? List.<Write>of() : proposing) {
            bytes += write.bytes();
        }
        return bytes;
    }

    /**
     * Rejects batches that only add data if a disk is nearly full, so that they take no log entry. Writes to {@code _meta} pass, because changes of tables
     * and moves can free space.
     */
    private void rejectGrowthIfDiskIsFull(Status status) {
        if (!id.equals(PartitionId.META)) {
            replicaContext
                    .replicas()
                    .disks()
                    .growthRejection(status.membership())
                    .ifPresent(
                            why -> writes.takeOut(Operations::adds, write -> write.reject(ErrorReason.DISK_FULL, why)));
        }
    }

    private void propose() {
        long now = local.nowNanos();
        var throttle = local.throttle;
        // Topology changes are not paced: they are small, and may reduce the load on the store.
        if (pacedUntilNanos.isEmpty() && !id.equals(PartitionId.META)) {
            pacedUntilNanos =
                    OptionalLong.of(now + replicaContext.replicas().pacer().delayNanos(now));
        }
        long pauseNanos = Math.max(pacedUntilNanos.orElse(now) - now, throttle.nextBatchAtNanos(now) - now);
        if (pauseNanos > 0) {
            if (!timers.isTimerActive(Signal.NEXT_BATCH)) {
                timers.startSingleTimer(Signal.NEXT_BATCH, Duration.ofNanos(pauseNanos));
            }
            return;
        }
        pacedUntilNanos = OptionalLong.empty();
        int mostOperations =
                throttle.mostOperations(writes.count(), replicaContext.limits().batchOperations());
        var batch = writes.takeBatch(mostOperations, now, Replica::rejectLate);
        if (batch.isEmpty()) {
            return;
        }

        throttle.batchWent(now);
        proposing = batch;
        proposed++;
        local.log.tell(new ReplicaLog.Propose(batch, mostOperations));
    }

    private Behavior<Command> onAppended(Appended appended) {
        proposing = null;
        writes.putBack(appended.rest());
        handleWaiting();
        return stopLogIfDone();
    }

    private Behavior<Command> onReturned(Returned returned) {
        proposing = null;
        if (returned.reason() == Effect.Reason.NO_QUORUM) {
            returned.writes().forEach(write -> write.reject(ErrorReason.NO_QUORUM, returned.message()));
        } else {
            writes.putBack(returned.writes());
        }
        handleWaiting();
        return stopLogIfDone();
    }

    // ---- reads --------------------------------------------------------------------------------------------------

    private Behavior<Command> onRead(Read read) {
        reads.take(read);
        if (!reads.isEmpty()) {
            // Set before the reads are tried, so that the log reports progress from then on.
            local.requestsWait = true;
            handleWaiting();
        }
        return this;
    }

    // ---- waiting requests ---------------------------------------------------------------------------------------

    /** Handles the waiting writes and reads that can be handled now. */
    private void handleWaiting() {
        handleWaiting(false);
    }

    /** @param ticked whether some time has passed since the last call with true */
    private void handleWaiting(boolean ticked) {
        if (state instanceof Forwarding forwarding) {
            forwarding.successor().ifPresent(node -> forward(node, true));
            return;
        }
        reads.serveSessions();
        var status = local.status().orElse(null);
        var stall = local.stalls.stall();
        if (stall.isPresent()) {
            rejectAll(ErrorReason.DISK_STALLED, stall.get().reason());
        } else if (status == null) {
            // The topology may still name this node as primary. For _meta, correcting that takes a write, so writes
            // must still be forwarded.
            (state instanceof Running ? primaryByTopology() : successor()).ifPresent(node -> forward(node, ticked));
        } else if (!(writes.isEmpty() && reads.isEmpty())) {
            handleWaiting(status, ticked);
        }
        local.queuedWrites = writes.count();
        local.queuedWriteBytes = writes.bytes() + proposingBytes();
        local.requestsWait = !reads.isEmpty() || !writes.isEmpty() && proposing == null;
        if (!(reads.isEmpty() && writes.isEmpty()) && !timers.isTimerActive(Signal.TICK)) {
            timers.startSingleTimer(Signal.TICK, reads.sessionsWait() ? ReadQueue.SESSION_TIMEOUT : TICK);
        }
    }

    private void handleWaiting(Status status, boolean ticked) {
        boolean isPrimary = status.role() == Status.Role.PRIMARY;
        if (!status.quorumReachable() && !status.membership().voters().isEmpty()) {
            rejectForLackOfMajority(status);
        } else if (isPrimary && !status.transferring()) {
            if (!reads.serveAll()) {
                renewLease();
            }
            if (proposing == null && mayProposeNext(status)) {
                if (replicaContext.replicas().clock().isSure()) {
                    rejectGrowthIfDiskIsFull(status);
                    propose();
                } else {
                    // The responses to the lease request also carry the clocks of the other nodes.
                    renewLease();
                }
            }
        } else if (!isPrimary) {
            // Do not forward to a primary whose node votes but cannot take requests. It is about to transfer its role.
            primaryElsewhere(status)
                    .filter(replicaContext::reaches)
                    .or(() -> primaryByTopology(status))
                    .ifPresent(primary -> forward(primary, ticked));
        }
    }

    /**
     * Whether the next batch may be proposed. While a batch is not committed, later writes are collected, unless they
     * fill a batch. The cost of a batch hardly depends on its size, so under load fewer and larger batches have a
     * higher throughput.
     */
    private boolean mayProposeNext(Status status) {
        long uncommitted = status.lastIndex().value() - status.commitIndex().value();
        return uncommitted == 0
                ? !writes.isEmpty()
                : writes.fillBatch()
                        && local.batchesMayOverlap
                        && uncommitted < replicaContext.replication().maxUncommitted();
    }

    /**
     * The primary according to the topology, if this replica is not in its group yet. It then gets no messages from the
     * primary.
     */
    private Optional<NodeId> primaryByTopology(Status status) {
        return status.membership().contains(replicaContext.self()) ? Optional.empty() : primaryByTopology();
    }

    private Optional<NodeId> primaryByTopology() {
        return replicaContext.placements().primaryOf(id).filter(replicaContext::reaches);
    }

    private static boolean isPrimary(Status status) {
        return status.role() == Status.Role.PRIMARY;
    }

    private Optional<NodeId> primaryElsewhere(Status status) {
        return status.primary().filter(node -> !node.equals(replicaContext.self()));
    }

    private void rejectForLackOfMajority(Status status) {
        var voters = status.membership().voters();
        var stalled =
                voters.stream().filter(replicaContext.health()::hasHungDisk).toList();
        var missing = voters.stream()
                .filter(node -> !node.equals(replicaContext.self())
                        && !replicaContext.health().isConnected(node))
                .toList();
        var rejection = Rejection.unreachable(
                stalled,
                replicaContext.self() + " reaches no majority of the voters " + voters + " of partition " + id + ": "
                        + missing + " cannot be reached");
        rejectAll(rejection.reason(), rejection.message());
    }

    /**
     * Asks the log to renew the lease, at most once per tick, however many reads wait and however often the log reports
     * progress.
     */
    private void renewLease() {
        if (!leaseWanted) {
            leaseWanted = true;
            local.decide(new Input.ConfirmLease());
        }
    }

    private Behavior<Command> onProgress() {
        var status = local.status();
        if (status.isPresent()) {
            state = state.afterStatus();
        }
        status.ifPresent(this::reportIfPrimary);
        handleWaiting();
        status.ifPresent(this::noteTransfer);
        return this;
    }

    private void noteTransfer(Status status) {
        long since = local.transferSinceNanos;
        if (since != 0 && primaryElsewhere(status).isPresent()) {
            long waited = local.nowNanos() - since;
            replicaContext.replicas().primaryTransfers().add(waited);
            replicaContext.metrics().primaryTransferred(waited);
            local.transferSinceNanos = 0;
        } else if (since != 0 && status.role() == Status.Role.PRIMARY && !status.transferring()) {
            // The primary transfer has failed.
            local.transferSinceNanos = 0;
        }
    }

    private void reportIfPrimary(Status status) {
        if (status.serving() && status.term().isNewerThan(reportedTerm)) {
            reportedTerm = status.term();
            restartAfter = RESTART_MIN;
            replicaContext.metrics().elected();
            replicaContext.onPrimary().accept(id, status.term());
        }
    }

    /** Sends all requests waiting for a primary to that node. */
    private void forward(NodeId primary, boolean ticked) {
        if (!ticked && (writes.hopsOfFirst() >= HOPS_WITHOUT_PAUSE || reads.hopsOfFirst() >= HOPS_WITHOUT_PAUSE)) {
            return;
        }
        var entity = replicaContext.refs().of(id, primary);
        writes.drain(write -> forward(write, entity));
        reads.drainForPrimary(read -> forward(read, entity));
    }

    private void forward(Request request, ReplicaRefs.Ref to) {
        if (request.hops() >= MAX_HOPS) {
            request.reject(
                    ErrorReason.NO_PRIMARY, "forwarded " + MAX_HOPS + " times without finding the primary of " + id);
        } else {
            request.forward(to);
        }
    }

    private Behavior<Command> onTick() {
        leaseWanted = false;
        long now = local.nowNanos();
        var message = "partition " + id + " had no primary in time";
        boolean isPrimary = local.isPrimary();
        writes.expire(now, write -> {
            if (isPrimary) {
                rejectLate(write);
            } else {
                write.reject(ErrorReason.NO_PRIMARY, message);
            }
        });
        reads.expire(now, message);
        handleWaiting(true);
        return this;
    }

    private static void rejectLate(Write write) {
        write.reject(ErrorReason.DEADLINE_EXCEEDED, "the deadline passed before the write was begun");
    }

    private void rejectAll(ErrorReason reason, String message) {
        writes.drain(write -> write.reject(reason, message));
        reads.rejectAll(reason, message);
    }

    // ---- starting and stopping the log -------------------------------------------------------------------------

    private void startLog() {
        inFlight = new InFlightWrites(replicaContext.replicas().clock()::nanos, replicaContext.metrics());
        proposed = 0;
        var log = getContext()
                .spawnAnonymous(
                        logs.create(id, replicaContext, local, inFlight),
                        Props.empty().withDispatcherFromConfig(ReplicaContext.DISPATCHER));
        getContext().watch(log);
        local.log = log;
    }

    /**
     * The journal or the store has failed. Writes in flight have an unknown outcome, and another replica should become
     * primary.
     */
    private Behavior<Command> onLogGone() {
        takeBackProposal();
        if (state instanceof Stopping stopping) {
            return onLogStopped(stopping);
        }
        state = new LogFailed(withdraw());
        inFlight.respondAllUnknown("the binlog of " + id + " on " + replicaContext.self() + " failed");
        state.resigned().ifPresent(this::announceResignation);
        replicaContext.metrics().binlogFailed();
        getContext().getLog().warn("The binlog of {} stopped; it is opened again in {}", id, restartAfter);
        timers.startSingleTimer(Signal.RESTART_LOG, restartAfter);
        restartAfter =
                restartAfter.multipliedBy(2).compareTo(RESTART_MAX) < 0 ? restartAfter.multipliedBy(2) : RESTART_MAX;
        handleWaiting();
        return this;
    }

    /** Stops local reads, and returns the new value of {@link ReplicaState#resigned}. */
    private Optional<Status> withdraw() {
        var resigned = local.status().filter(Replica::isPrimary).or(state::resigned);
        local.publish(null);
        return resigned;
    }

    /**
     * Tells the peers that this primary has resigned. This is repeated until the log is back, because a message may be
     * lost.
     */
    private void announceResignation(Status resigned) {
        for (var peer : resigned.membership().all()) {
            if (!peer.equals(replicaContext.self())) {
                replicaContext.transport().post(id, peer, new PeerMessage.Resigned(resigned.term()));
            }
        }
    }

    /** Requeues the proposed writes that the log did not process. The others have completed or are in flight. */
    private void takeBackProposal() {
        if (proposing != null) {
            writes.putBack(inFlight.begun() < proposed ? proposing : inFlight.rest());
        }
        proposing = null;
    }

    private Behavior<Command> onLogTerminated() {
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
     * Retires the replica. Passivation is deferred until it is idle, because the shard buffers all requests from then
     * on.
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
        var successor = successor();
        replicaContext.replicas().remove(local);
        var stopping = new Stopping(cause, successor, withdraw());
        state = stopping;
        reads.letSessionsWaitForPrimary();
        handleWaiting();
        return isLogGone ? onLogStopped(stopping) : stopLogIfDone();
    }

    /**
     * Stops the log. A retiring replica first waits for its outstanding batch: it is rarely primary, so the writes are
     * usually returned and can be forwarded.
     */
    private Behavior<Command> stopLogIfDone() {
        if (state instanceof Stopping && !(state.isRetired() && proposing != null)) {
            getContext().stop(local.log);
        }
        return this;
    }

    /** The node that gets the requests: the primary, or another node that may know it. */
    private Optional<NodeId> successor() {
        return local.status().flatMap(this::primaryElsewhere).or(() -> replicaContext
                .placements()
                .nodesFor(id, replicaContext::reaches)
                .findFirst());
    }

    /** The log has stopped. */
    private Behavior<Command> onLogStopped(Stopping stopping) {
        // The replica may have become primary after it had been told to stop.
        var resigned = withdraw();
        // This node may stay reachable for several seconds, so the peers would not notice that their primary is gone.
        resigned.ifPresent(this::announceResignation);
        timers.cancelAll();
        handleWaiting();
        if (stopping.cause() != StopCause.RETIRE) {
            return Behaviors.stopped();
        }
        state = new Lingering(stopping.successor());
        timers.startSingleTimer(Signal.IDLE, LINGER);
        return this;
    }

    private Behavior<Command> onPostStop() {
        replicaContext.replicas().remove(local);
        local.publish(null);
        takeBackProposal();
        inFlight.respondAllUnknown("node " + replicaContext.self() + " stopped");
        var message = state.isRetired()
                ? "the replica of " + id + " on " + replicaContext.self() + " was removed"
                : "node " + replicaContext.self() + " is stopping";
        rejectAll(ErrorReason.STOPPING, message);
        return this;
    }
}

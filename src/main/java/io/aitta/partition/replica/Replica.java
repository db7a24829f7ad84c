package io.aitta.partition.replica;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.ReplicaState.Forwarding;
import io.aitta.partition.replica.ReplicaState.LogFailed;
import io.aitta.partition.replica.ReplicaState.Running;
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
import io.aitta.raft.PeerMessage;
import io.aitta.raft.ReadConfirmations.Witness;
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
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One replica: its requests, which {@link WaitingRequests} batches, serves and forwards, and its {@link ReplicaLog}. Both
 * run in one actor, which keeps handling messages while it replays or writes the binlog. This class opens and closes the log.
 * If the log fails, it responds to the writes in flight, and tells the peers that this replica has resigned.
 *
 * <p>Its lifecycle ({@link ReplicaState}):
 *
 * <pre>
 *             an exception
 *  Running <==================> LogFailed
 *     |       after a backoff       |
 *     +-----------------------------+
 *     | RETIRE or STOP
 *     v            STOP
 *  Forwarding ------------> (stopped)
 * </pre>
 */
public final class Replica {
    private static final Logger LOG = LoggerFactory.getLogger(Replica.class);

    /** The dispatcher for replicas and for the rest of the write path. */
    public static final String DISPATCHER = "aitta.replica-dispatcher";

    /** The dispatcher for bulk reads and writes of the store. */
    public static final String BULK_DISPATCHER = "aitta.bulk-dispatcher";

    public sealed interface Command permits Request, Signal, Task, ReplicaLog.Command {}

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

    /**
     * A read of any kind: see {@link Query}.
     *
     * @param witness the replica of the node that has sent the read to this node; null if there is none
     */
    public record Read(
            ReadLevel level,
            long sinceNanos,
            long deadlineNanos,
            Requester replyTo,
            long correlation,
            int hops,
            Query query,
            @Nullable Witness witness)
            implements Request {
        /** A read of this node. */
        public Read(
                ReadLevel level,
                long sinceNanos,
                long deadlineNanos,
                Requester replyTo,
                long correlation,
                int hops,
                Query query) {
            this(level, sinceNanos, deadlineNanos, replyTo, correlation, hops, query, null);
        }

        @Override
        public void forward(ReplicaRefs.Ref to) {
            to.tell(new Read(level, sinceNanos, deadlineNanos, replyTo, correlation, hops + 1, query));
        }
    }

    /** Messages without content. */
    public enum Signal implements Command {
        /** Makes Cluster Sharding start the replica. A running replica only looks at its waiting requests. */
        WAKE,
        /** The table was dropped or the replica moved away. Waiting and later requests are forwarded. */
        RETIRE,
        /** Sent by the shard when the replica retires or the node stops. */
        STOP
    }

    /** Continues work of the actor, after a timer or a response: see {@link ActorTasks}. */
    public record Task(Runnable action) implements Command {}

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
     * @param strong whether the values were read by the primary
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

    private enum Timer {
        RESTART_LOG,
        PASSIVATE
    }

    /** Opens the log of a replica. */
    @FunctionalInterface
    public interface LogFactory {
        ReplicaLog open(ReplicaActor actor, LocalReplica local, InFlightWrites inFlight);
    }

    private final PartitionId id;
    private final LocalReplicas replicas;
    private final RaftTransport transport;
    private final ReplicaMetrics metrics;
    private final ReplicaCounters counters;
    private final BiConsumer<PartitionId, Term> onPrimary;
    private final LogFactory logs;
    private final ActorTasks tasks;
    private final LocalReplica local;
    private final WaitingRequests requests;

    private ReplicaActor actor;
    private ReplicaState state = new LogFailed();
    /** The last status of this replica as primary, if its peers must be told that it has resigned. */
    private Optional<Status> resigned = Optional.empty();

    private Duration restartAfter = RESTART_MIN;
    private Term reportedTerm = Term.ZERO;

    /**
     * The start time of the last primary transfer whose end this replica has noticed, so that each transfer is measured
     * only once; 0 if there was none since the log started.
     */
    private long endedTransferNanos;

    /** @param requests creates the queues, given this replica's current state */
    Replica(
            ReplicaActor actor,
            ActorTasks tasks,
            LocalReplica local,
            Function<Supplier<ReplicaState>, WaitingRequests> requests,
            LogFactory logs,
            LocalReplicas replicas,
            RaftTransport transport,
            ReplicaMetrics metrics,
            ReplicaCounters counters,
            BiConsumer<PartitionId, Term> onPrimary) {
        this.actor = actor;
        this.id = local.id();
        this.replicas = replicas;
        this.transport = transport;
        this.metrics = metrics;
        this.counters = counters;
        this.onPrimary = onPrimary;
        this.logs = logs;
        this.tasks = tasks;
        this.local = local;
        this.requests = requests.apply(() -> state);
        openLog();
        replicas.add(local);
        if (replicas.leaving().contains(id)) {
            // ReplicaHost may have started the removal before this replica was registered, in which case it will not
            // stop it.
            local.actor().tell(Signal.RETIRE);
        }
    }

    public void handle(Command command) {
        switch (command) {
            case ReplicaLog.Command forLog -> {
                if (state instanceof Running running) {
                    running.log().handle(forLog);
                }
            }
            case Task task -> task.action().run();
            case Write write -> requests.onWrite(write);
            case Read read -> requests.onRead(read);
            case Signal _ -> {
                if (command != Signal.WAKE) {
                    stop(command == Signal.RETIRE);
                }
            }
        }
        proceed();
    }

    /** Continues whatever has waited for the last message. */
    private void proceed() {
        if (state instanceof Running running) {
            running.log().proceed();
        }
        requests.handleWaiting();
        var published = local.progress().open();
        if (published != null) {
            reportIfPrimary(published.raft());
            if (published.transferBegunNanos() != endedTransferNanos) {
                noteEndOfTransfer(published.raft(), published.transferBegunNanos());
            }
        }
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

    // ---- opening and closing the log ---------------------------------------------------------------------------

    private void openLog() {
        var inFlight = new InFlightWrites(local::nowNanos, local.commands(), metrics);
        endedTransferNanos = 0;
        state = new Running(logs.open(actor, local, inFlight), inFlight);
    }

    /**
     * Closes the log if it is open, and clears the published status, which stops local reads.
     *
     * @param inFlight responds to the writes that are not committed
     */
    private void closeLog(ReplicaState next, Consumer<InFlightWrites> inFlight) {
        var before = state;
        state = next;
        var status = local.progress().raft();
        if (status != null) {
            resigned = Optional.of(status).filter(last -> last.role() == Status.Role.PRIMARY);
        }
        local.progress().withdraw();
        local.electionTicket.setRunning(false);
        if (before instanceof Running running) {
            running.log().close();
            requests.takeBackBatch();
            inFlight.accept(running.inFlight());
        }
    }

    /**
     * Called when a message has thrown an exception, for example because the journal or the store has failed. The writes in
     * flight then have an unknown outcome, and another replica should become primary.
     *
     * @return whether the replica can {@link #continueIn} the actor's next incarnation; otherwise the actor must stop
     */
    public boolean onFailure(Throwable cause) {
        if (!(state instanceof Running)) {
            return false;
        }
        local.progress().noteFailure(cause);
        String why = "the binlog of " + id + " on " + local.node() + " failed";
        closeLog(new LogFailed(), inFlight -> inFlight.respondAllUnknown(why));
        announceResignation();
        metrics.binlogFailed();
        LOG.warn("The binlog of {} stopped; it is opened again in {}", id, restartAfter);
        tasks.schedule(Timer.RESTART_LOG, restartAfter, () -> {
            announceResignation();
            openLog();
        });
        restartAfter =
                restartAfter.multipliedBy(2).compareTo(RESTART_MAX) < 0 ? restartAfter.multipliedBy(2) : RESTART_MAX;
        requests.handleWaiting();
        return true;
    }

    public void continueIn(ReplicaActor restarted) {
        actor = restarted;
    }

    /**
     * Tells the peers that this primary has resigned. This is repeated until the log is back, because a message may be
     * lost.
     */
    private void announceResignation() {
        resigned.ifPresent(last -> last.membership().all().stream()
                .filter(peer -> !peer.equals(local.node()))
                .forEach(peer -> transport.post(id, peer, new PeerMessage.Resigned(last.term()))));
    }

    /**
     * Closes the log for good. A retired replica lingers before it is passivated, because the shard buffers all requests to
     * a passivating entity, so they would not be forwarded.
     */
    private void stop(boolean retires) {
        if (state instanceof Forwarding) {
            if (!retires) {
                actor.context().stop(actor.context().self());
            }
            return;
        }
        var forwarding = new Forwarding(requests.successor(), retires);
        replicas.remove(local);
        tasks.cancelTimers();
        closeLog(forwarding, this::abandon);
        // This node may stay reachable for several seconds, so the peers would not notice that their primary is gone.
        announceResignation();
        requests.letSessionsWaitForPrimary();
        if (retires) {
            tasks.schedule(Timer.PASSIVATE, LINGER, actor::passivate);
        } else {
            // The requests in the mailbox are forwarded first.
            local.actor().tell(Signal.STOP);
        }
    }

    private void abandon(InFlightWrites inFlight) {
        // If a load has replaced the table, reject the writes that change nothing, instead of leaving their outcome
        // unknown. That would be wrong after a move: the next primary may still commit these entries, and would then
        // run the batches that the lanes have sent behind them.
        if (local.generation.isReplaced().getAsBoolean() && inFlight.areWithoutEffect()) {
            inFlight.respondAll(new Rejection(ErrorReason.STOPPING, removed()));
        } else {
            inFlight.respondAllUnknown("node " + local.node() + " stopped");
        }
    }

    private String removed() {
        return "the replica of " + id + " on " + local.node() + " was removed";
    }

    /** Called when the actor has stopped, for whatever reason. */
    public void onStopped() {
        boolean isRetired = state instanceof Forwarding forwarding && forwarding.isRetired();
        replicas.remove(local);
        tasks.close();
        closeLog(new Forwarding(Optional.empty(), isRetired), this::abandon);
        requests.rejectAll(ErrorReason.STOPPING, isRetired ? removed() : "node " + local.node() + " is stopping");
        requests.chargeWrites();
        local.cachedEntries.clear();
    }
}

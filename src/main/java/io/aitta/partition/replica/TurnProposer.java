package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.SlotMap;
import io.aitta.kv.Coordinator;
import io.aitta.kv.Deferral;
import io.aitta.kv.Evaluator;
import io.aitta.kv.Operations;
import io.aitta.kv.space.WorkMemory;
import io.aitta.kv.turns.TurnMessage;
import io.aitta.kv.turns.TurnSummary;
import io.aitta.partition.replica.Proposer.Evaluated;
import io.aitta.partition.replica.ReplicaLog.Propose;
import io.aitta.partition.replica.requests.PartitionAccess.GetReply;
import io.aitta.partition.replica.requests.PartitionAccess.ReadLevel;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.record.v1.GetOperation;
import io.aitta.proto.record.v1.Operation;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.topology.PartitionInfo;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link Proposer} of a table's coordinator: it ties a {@link Coordinator} to one term, and carries its messages.
 *
 * <p>A turn takes round trips, so this proposer keeps the replica's batch until the turn is evaluated, and then sends the
 * batch to the log again. The replica proposes one batch at a time, and the next only after the commit. So turns do not
 * overlap, and further requests wait in the replica's bounded queue.
 *
 * <p>Used only by {@link ReplicaLog}.
 */
final class TurnProposer extends Proposer {
    private static final Logger LOG = LoggerFactory.getLogger(TurnProposer.class);

    /** An idle coordinator deletes its acknowledged write sets after this long. */
    private static final Duration CLEAN_UP = Duration.ofSeconds(1);

    /** What this proposer sends itself through the log's mailbox. */
    sealed interface Event {}

    /** @param sender the coordinator that has sent the request; it may have been discarded since */
    private record Responded(Coordinator sender, TurnMessage.Response response) implements Event {}

    private enum Timer implements Event {
        TICK,
        CLEAN_UP
    }

    /** A client connection that has an operation set aside in its lane. */
    private record Connection(Requester lane, int number) {}

    private final LocalReplica local;
    private final ReplicaContext node;
    private final ActorRef<ReplicaLog.Command> log;
    private final TimerScheduler<ReplicaLog.Command> timers;

    /** Null unless this replica is the primary in {@link #term}, and has applied its log. */
    private @Nullable Coordinator coordinator;

    private @Nullable Term term;

    /** The batch of the turn that is being evaluated; null once it has been sent to the log again. */
    private @Nullable Propose held;

    /**
     * In the order in which the connections get their notices. Notices are only hints, so at most one batch's worth of
     * connections is kept.
     */
    private final Set<Connection> setAside = new LinkedHashSet<>();

    private List<PartitionInfo> partitions = List.of();
    private SlotMap slotMap = new SlotMap(Map.of());

    TurnProposer(
            LocalReplica local,
            ReplicaContext node,
            ActorRef<ReplicaLog.Command> log,
            TimerScheduler<ReplicaLog.Command> timers) {
        super(local, node.limits());
        this.local = local;
        this.node = node;
        this.log = log;
        this.timers = timers;
    }

    // ---- a turn -------------------------------------------------------------------------------------------------

    /** Also false while the node's topology lacks the table, which happens around its creation and deletion. */
    @Override
    boolean mayEvaluate(Status status) {
        return super.mayEvaluate(status) && currentSlotMap().isComplete();
    }

    @Override
    boolean prepareSessions() {
        return coordinator != null && coordinator.hasSessions() || super.prepareSessions();
    }

    @Override
    boolean isReady(Propose batch, Status status) {
        var current = coordinatorFor(status);
        if (current.isIdle()) {
            var requests = batch.writes().stream()
                    .map(write -> new Evaluator.Request(write.stamp(), write.operations(), write.tags()))
                    .toList();
            current.begin(requests, local.nowMicros(), node.limits().batchBytes(), batch.mostOperations());
            proceed(current);
            held = current.isEvaluated() ? null : batch;
        }
        return current.isEvaluated();
    }

    @Override
    void onDeclined() {
        if (coordinator != null && coordinator.isEvaluated()) {
            coordinator.abort();
            proceed(coordinator);
        }
    }

    @Override
    Proposal evaluate(List<Replica.Write> writes, int mostOperations, Status status) {
        var result = coordinatorFor(status).finish();
        result.bugs().forEach(bug -> LOG.error("An operation on {} failed and was rejected", local.id(), bug));
        var evaluated = new ArrayList<Evaluated>();
        for (var outcomes : result.responses()) {
            var write = writes.get(evaluated.size());
            evaluated.add(new Evaluated(write, write.sinceNanos(), outcomes));
            noteSetAside(write, outcomes);
        }
        var rest = new ArrayList<>(writes.subList(evaluated.size(), writes.size()));
        if (result.isStarved()) {
            rest.remove(0).reject(ErrorReason.OVERLOADED, WorkMemory.Exhausted.MESSAGE);
        }
        return new Proposal(result.entry(), evaluated, rest, 0);
    }

    private void noteSetAside(Replica.Write write, List<byte[]> outcomes) {
        for (int i = 0; i < Math.min(outcomes.size(), write.tags().size()); i++) {
            if (Operations.kindOf(outcomes.get(i)) == Outcome.KindCase.LOCKED
                    && setAside.size() < node.limits().batchOperations()) {
                setAside.add(new Connection(
                        write.replyTo(), Deferral.connectionOf(write.tags().get(i))));
            }
        }
    }

    @Override
    void applied(Term entryTerm) {
        if (coordinator != null && entryTerm.equals(term)) {
            onCommitted(coordinator.applied());
            proceed(coordinator);
        }
    }

    private void onCommitted(TurnSummary turn) {
        local.transactions.turnCommitted(local.id().table(), turn.operations(), turn.roundTrips(), turn.nanos());
    }

    // ---- messages -----------------------------------------------------------------------------------------------

    void on(Event event) {
        var current = coordinator;
        if (current == null) {
            return;
        }
        if (event instanceof Responded responded && responded.sender == current) {
            current.onResponse(responded.response);
        } else if (event == Timer.CLEAN_UP && current.isIdle() && current.hasObsoleteWriteSets()) {
            proposeEmptyEntry();
        }
        proceed(current);
    }

    private void proceed(Coordinator current) {
        long beginNanos = System.nanoTime();
        var messages = local.resources().stalls().watch(() -> current.proceed(local.nowMicros()));
        local.load().worked(System.nanoTime() - beginNanos);
        messages.forEach(message ->
                send(message).thenAccept(response -> log.tell(new ReplicaLog.Turn(new Responded(current, response)))));
        if (current.isEvaluated()) {
            proposeAgain();
        }
        if (current.takeRecovery()) {
            setAside.forEach(connection -> connection.lane.tell(new Replica.Loaded(local.id(), connection.number)));
            setAside.clear();
        }
        if (current.isBusy()) {
            startUnlessActive(Timer.TICK, Duration.ofNanos(Coordinator.TICK_NANOS));
        } else if (current.isIdle() && current.hasObsoleteWriteSets()) {
            startUnlessActive(Timer.CLEAN_UP, CLEAN_UP);
        }
    }

    private void startUnlessActive(Timer timer, Duration delay) {
        if (!timers.isTimerActive(timer)) {
            timers.startSingleTimer(timer, new ReplicaLog.Turn(timer), delay);
        }
    }

    private void proposeAgain() {
        if (held != null) {
            log.tell(held);
            held = null;
        }
    }

    private CompletionStage<TurnMessage.Response> send(TurnMessage message) {
        var access = node.replicas().partitions();
        var partition = local.id().sibling(message.partition());
        long deadlineNanos = local.nowNanos() + message.timeoutNanos();
        if (message instanceof TurnMessage.ReadRows read) {
            var get = GetOperation.newBuilder().setRows(read.rows()).build();
            return access.get(partition, List.of(get), new ReadLevel.Session(read.index()), deadlineNanos)
                    .thenApply(reply -> reply instanceof GetReply.Found found
                            ? new TurnMessage.RowsRead(
                                    read, found.outcomes().get(0).getRows())
                            : new TurnMessage.Failed(read, ((Rejection) reply).message()));
        }
        var step = (TurnMessage.SendStep) message;
        byte[] operation = Operation.newBuilder().setStep(step.step()).build().toByteArray();
        return access.send(partition, operation, deadlineNanos).thenApply(reply -> responseTo(step, reply));
    }

    private static TurnMessage.Response responseTo(TurnMessage.SendStep step, WriteReply reply) {
        if (reply instanceof WriteReply.Done done) {
            var outcome = done.decode();
            return outcome.hasStep()
                    ? new TurnMessage.Stepped(step, outcome.getStep(), done.index())
                    : new TurnMessage.Failed(step, outcome.getRejected().getMessage());
        }
        return new TurnMessage.Failed(
                step,
                reply instanceof Rejection rejection ? rejection.message() : ((WriteReply.Unknown) reply).message());
    }

    // ---- the term -----------------------------------------------------------------------------------------------

    /** A new primary delivers the stored write sets at once, because their keys are locked until then. */
    @Override
    void onStatus(Status status) {
        if (coordinator != null
                && (status.role() != Status.Role.PRIMARY || !status.term().equals(term))) {
            close();
            // The log gives the batch back to the replica, which forwards it.
            proposeAgain();
        }
        if (coordinator == null && status.serving() && mayEvaluate(status)) {
            proceed(coordinatorFor(status));
        }
    }

    private Coordinator coordinatorFor(Status status) {
        if (coordinator == null) {
            Invariant.check(!status.term().equals(term), "a term has a second coordinator");
            term = status.term();
            var store = local.store();
            coordinator = local.resources()
                    .stalls()
                    .watch(() -> new Coordinator(
                            store.rows(),
                            store.applyState(),
                            status.term().value(),
                            settingsFor(status),
                            this::currentSlotMap));
        }
        return coordinator;
    }

    /** The newest map that this node has known. */
    private SlotMap currentSlotMap() {
        var current = node.placements().siblingsOf(local.id());
        if (current != partitions && !current.isEmpty()) {
            partitions = current;
            slotMap = new SlotMap(
                    current.stream().collect(Collectors.toMap(each -> each.id().partition(), PartitionInfo::slots)));
        }
        return slotMap;
    }

    @Override
    void evictIdleSessions() {
        if (coordinator != null) {
            coordinator.evictIdleSessions();
        }
    }

    @Override
    void close() {
        if (coordinator != null) {
            coordinator.close();
            coordinator = null;
        }
        setAside.clear();
    }
}

package io.aitta.partition.replica;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.SlotMap;
import io.aitta.kv.Deferral;
import io.aitta.kv.Evaluator;
import io.aitta.kv.Operations;
import io.aitta.kv.coordinator.Coordinator;
import io.aitta.kv.coordinator.Reconnaissance;
import io.aitta.kv.coordinator.TurnSummary;
import io.aitta.kv.coordinator.WaitingAttempt;
import io.aitta.kv.rows.DecodedEntry;
import io.aitta.partition.replica.ReplicaLog.Batch;
import io.aitta.partition.replica.flow.StuckReplicas;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.SessionStamp;
import io.aitta.proto.record.v1.Split;
import io.aitta.raft.Status;
import io.aitta.raft.Term;
import io.aitta.topology.PartitionInfo;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The {@link Proposer} of a table's coordinator: it ties a {@link Coordinator} to one term.
 *
 * <p>A turn takes round trips, so this proposer keeps the replica's batch until the turn is evaluated, and then sends the
 * batch to the log again. The replica proposes one batch at a time, and the next only after the commit. So turns do not
 * overlap, and further requests wait in the replica's bounded queue.
 */
final class TurnProposer implements Proposer {

    /** An idle coordinator deletes its acknowledged write sets after this long. */
    private static final Duration CLEAN_UP = Duration.ofSeconds(1);

    /** Meanwhile, the turn keeps its locks. */
    private static final Duration CONFIRMATION_TIMEOUT = Duration.ofMillis(500);

    /** The state of the question to a majority that can replace the commit of a turn. */
    private enum Confirmation {
        NOT_ASKED,
        ASKED,
        GIVEN,
        FAILED
    }

    private enum Timer {
        TICK,
        CLEAN_UP
    }

    /** A client connection that has an operation set aside in its lane. */
    private record Connection(Requester lane, int number) {}

    private final LocalReplica local;
    private final Placements placements;
    private final StuckReplicas stuck;
    private final ProposerContext context;
    private final TurnTransport transport;
    private final Reconnaissance reconnaissance;

    /** Null unless this replica is the primary in {@link #term}, and has applied its log. */
    private @Nullable Coordinator coordinator;

    private @Nullable Term term;

    /** The batch of the turn that is being evaluated; null once it has been sent to the log again. */
    private @Nullable Batch held;

    /**
     * In the order in which the connections get their notices. Notices are only hints, so at most one batch's worth of
     * connections is kept.
     */
    private final Set<Connection> setAside = new LinkedHashSet<>();

    private Confirmation confirmation = Confirmation.NOT_ASKED;

    private List<PartitionInfo> partitions = List.of();
    private SlotMap slotMap = new SlotMap(Map.of());

    /** @param guesses see {@link Reconnaissance#tries} */
    TurnProposer(
            ProposerContext context, TurnTransport transport, Placements placements, StuckReplicas stuck, int guesses) {

        this.context = context;
        this.local = context.local;
        this.placements = placements;
        this.stuck = stuck;
        this.transport = transport;
        this.reconnaissance = new Reconnaissance(guesses, transport::hintsOf);
    }

    // ---- a turn -------------------------------------------------------------------------------------------------

    /** Also false while the node's topology lacks the table, which happens around its creation and deletion. */
    @Override
    public boolean mayEvaluate(Status status) {
        return context.hasAppliedWholeLog(status) && currentSlotMap().isComplete();
    }

    @Override
    public boolean prepareSessions() {
        return coordinator != null && coordinator.hasSessions() || context.coldWrites.prepareSessions();
    }

    @Override
    public Optional<Proposal> propose(Batch batch, Status status) {
        var current = coordinatorFor(status);
        if (current.isIdle()) {
            var requests = batch.writes().stream()
                    .map(write -> new Evaluator.Request(
                            stampOf(write), write.operations(), write.tags(), Set.of(), write.deadlines()))
                    .toList();
            current.doubtTime(local.doubtMillis());
            current.begin(requests, local.nowMicros(), context.limits.batchBytes(), batch.mostOperations());
            proceed(current);
        }
        if (!isDecided(current)) {
            held = batch;
            return Optional.empty();
        }
        boolean isConfirmed = confirmation == Confirmation.GIVEN;
        confirmation = Confirmation.NOT_ASKED;
        return Optional.of(
                isConfirmed
                        ? respondWithoutEntry(batch, current)
                        : proposalOf(batch, local.callStore(current::finish)));
    }

    /** Until the upgrade from release 0.7.0 is finalized, a snapshot is closed by its exact name, so it must not be taken twice. */
    private @Nullable SessionStamp stampOf(Replica.Write write) {
        var stamp = write.stamp();
        return stamp == null || local.confirmsReads()
                ? stamp
                : stamp.toBuilder().clearIsAlone().build();
    }

    private Proposal proposalOf(Batch batch, Evaluator.Result result) {
        var proposal = context.proposalOf(batch.writes(), result);
        proposal.writes().forEach(evaluated -> noteSetAside(evaluated.write(), evaluated.outcomes()));
        return proposal;
    }

    private Proposal respondWithoutEntry(Batch batch, Coordinator current) {
        var turn = current.finishConfirmed();
        var proposal = proposalOf(batch, turn.result());
        proposal.writes().forEach(write -> write.respond(local.appliedIndex(), null, List.of()));
        onCommitted(turn.summary());
        proceed(current);
        return new Proposal(null, List.of(), proposal.rest(), 0);
    }

    /** Whether the turn is evaluated, and waits for no confirmation. */
    private boolean isDecided(Coordinator current) {
        return current.isEvaluated() && confirmation != Confirmation.ASKED;
    }

    /** Has a majority confirm this primary, as for a strong read. If that fails, the turn is committed instead. */
    private void askForConfirmation(Coordinator current) {
        var primary = local.reads().permissions().confirmable();
        if (primary == null || !local.confirmsReads()) {
            confirmation = Confirmation.FAILED;
            return;
        }
        confirmation = Confirmation.ASKED;
        Runnable given = () -> resume(current, () -> confirmation = Confirmation.GIVEN);
        Runnable failed = () -> resume(current, () -> confirmation = Confirmation.FAILED);
        long deadlineNanos = local.nowNanos() + CONFIRMATION_TIMEOUT.toNanos();
        local.confirmer()
                .confirm(new ReadConfirmer.Read(
                        local, primary, null, deadlineNanos, 0, true, given, failed, _ -> failed.run()));
    }

    @Override
    public void onDeclined() {
        if (coordinator != null && coordinator.isEvaluated()) {
            confirmation = Confirmation.NOT_ASKED;
            coordinator.abort();
            proceed(coordinator);
        }
    }

    private void noteSetAside(Replica.Write write, List<byte[]> outcomes) {
        for (int i = 0; i < Math.min(outcomes.size(), write.tags().size()); i++) {
            if (Operations.kindOf(outcomes.get(i)) == Outcome.KindCase.LOCKED
                    && setAside.size() < context.limits.batchOperations()) {
                setAside.add(new Connection(
                        write.replyTo(), Deferral.connectionOf(write.tags().get(i))));
            }
        }
    }

    @Override
    public void applied(Term entryTerm) {
        if (coordinator != null && entryTerm.equals(term)) {
            onCommitted(coordinator.applied());
            proceed(coordinator);
        }
    }

    private void onCommitted(TurnSummary turn) {
        context.transactions.turnCommitted(local.id(), turn.operations(), turn.roundTrips(), turn.nanos());
        if (turn.hasLockedTable()) {
            context.transactions.tableLocked();
        }
    }

    // ---- messages -----------------------------------------------------------------------------------------------

    /** Handles an event of another thread in the actor, unless {@code sender} has been discarded meanwhile. */
    private void resume(Coordinator sender, Runnable event) {
        context.execute(() -> {
            if (sender == coordinator) {
                event.run();
                proceed(sender);
            }
        });
    }

    private void launch(Coordinator sender, WaitingAttempt attempt) {
        transport.threads().execute(() -> {
            long beginNanos = System.nanoTime();
            stuck.watch(local.id(), context.limits.executionNanos(), () -> attempt.run(transport));
            long nanos = System.nanoTime() - beginNanos;
            resume(sender, () -> local.cost().coordinated(nanos));
        });
    }

    private void onTimer(Timer timer) {
        if (coordinator != null) {
            if (timer == Timer.CLEAN_UP && coordinator.isIdle() && coordinator.hasObsoleteWriteSets()) {
                context.proposeEmptyEntry();
            }
            proceed(coordinator);
        }
    }

    private void proceed(Coordinator current) {
        long beginNanos = System.nanoTime();
        var messages = local.callStore(() -> current.proceed(attempt -> launch(current, attempt)));
        local.cost().coordinated(System.nanoTime() - beginNanos);
        messages.forEach(message ->
                transport.send(message).thenAccept(response -> resume(current, () -> current.onResponse(response))));
        if (confirmation == Confirmation.NOT_ASKED && current.mayBeConfirmed()) {
            askForConfirmation(current);
        }
        if (isDecided(current)) {
            proposeAgain();
        }
        if (current.takeRecovery()) {
            setAside.forEach(connection -> connection.lane.tell(new Replica.Notice(local.id(), connection.number)));
            setAside.clear();
        }
        if (current.isBusy()) {
            startUnlessActive(Timer.TICK, Duration.ofNanos(Coordinator.TICK_NANOS));
        } else if (current.isIdle() && current.hasObsoleteWriteSets()) {
            startUnlessActive(Timer.CLEAN_UP, CLEAN_UP);
        }
    }

    private void startUnlessActive(Timer timer, Duration delay) {
        context.schedule(timer, delay, () -> onTimer(timer));
    }

    private void proposeAgain() {
        if (held != null) {
            context.proposeAgain(held);
            held = null;
        }
    }

    // ---- the term -----------------------------------------------------------------------------------------------

    /** A new primary delivers the stored write sets at once, because their keys are locked until then. */
    @Override
    public void onStatus(Status status) {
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
            coordinator = local.callStore(() -> new Coordinator(
                    store.rows(),
                    store.applyState(),
                    status.term().value(),
                    context.settingsFor(status),
                    this::currentSlotMap,
                    reconnaissance));
        }
        return coordinator;
    }

    /** The newest map that this node has known. */
    private SlotMap currentSlotMap() {
        var current = placements.siblingsOf(local.id());
        if (current != partitions && !current.isEmpty()) {
            partitions = current;
            slotMap = new SlotMap(
                    current.stream().collect(Collectors.toMap(each -> each.id().partition(), PartitionInfo::slots)));
        }
        return slotMap;
    }

    @Override
    public void evictIdleSessions() {
        if (coordinator != null) {
            coordinator.evictIdleSessions();
        }
    }

    @Override
    public void close() {
        if (coordinator != null) {
            coordinator.close();
            coordinator = null;
        }
        confirmation = Confirmation.NOT_ASKED;
        setAside.clear();
    }

    // ---- what a coordinator lacks: pending entries, slots and blocked clients -------------------------------------

    @Override
    public boolean mayOverlap() {
        return false;
    }

    @Override
    public DecodedEntry decode(byte[] entry) {
        return DecodedEntry.decode(entry);
    }

    @Override
    public boolean maySplit(Status status) {
        return false;
    }

    @Override
    public byte[] split(Split split, Status status) {
        throw Invariant.broken("a coordinator is split");
    }

    @Override
    public boolean isSplitting() {
        return false;
    }

    @Override
    public void forgetWaitersOf(NodeId lost) {}
}

package io.aitta.orchestrator.singleton;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.membership.KnownCluster;
import io.aitta.orchestrator.singleton.ChangeQueue.Waiting;
import io.aitta.orchestrator.singleton.MetaStore.Resolved;
import io.aitta.orchestrator.singleton.Orchestrator.Phase;
import io.aitta.orchestrator.singleton.Orchestrator.SharedState;
import io.aitta.orchestrator.singleton.OrchestratorMessage.Change;
import io.aitta.orchestrator.singleton.OrchestratorMessage.Hello;
import io.aitta.orchestrator.topology.EpochChange;
import io.aitta.orchestrator.topology.Rejection;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.orchestrator.topology.TopologyCommand;
import io.aitta.orchestrator.topology.TopologyCommand.PrimaryReport;
import io.aitta.orchestrator.topology.TopologyEvent;
import io.aitta.orchestrator.topology.rules.Decision;
import io.aitta.orchestrator.topology.rules.TopologyState;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.PreRestart;
import org.apache.pekko.actor.typed.javadsl.ReceiveBuilder;

/**
 * The orchestrator changes the topology, one change at a time: it decides the change, writes it to {@code _meta}
 * through {@link ChangeWriter}, sends it to all nodes, and replies. The next change begins when the outcome of the last
 * one is certain. If another orchestrator wrote its change first, this one decides again on the new topology, unless
 * the other has executed the same request.
 */
final class ActiveOrchestrator extends Phase {
    private static final int MAX_REPORTS_OF_EPOCH = 4_096;

    private Topology topology;
    private final ChangeWriter writer;
    private final ReconcilerLoop reconciler;
    private final RecentRequests recent;
    private final FormerReplicas former;
    private final AutoCloseable subscription;
    // Limited by the number of nodes in the Pekko cluster.
    private final Map<NodeId, Hello> registrations = new LinkedHashMap<>();
    // At most one for each partition: reports of unknown partitions are ignored.
    private final Map<PartitionId, PrimaryReport> reports = new LinkedHashMap<>();
    private boolean windowPassed;
    // The commands that the reconciler wants to write; null if there are none.
    private List<TopologyCommand> reconciled;
    // The change that is being written; null if there is none.
    private Work work;
    private boolean hasResponded;
    // Whether an epoch was written since this orchestrator started. After that, an unfinished write of an earlier
    // orchestrator can no longer succeed.
    private boolean hasWritten;

    private sealed interface Work {
        record Register(Hello hello) implements Work {}

        record Report(List<PrimaryReport> reports) implements Work {}

        record Reconcile(List<TopologyCommand> commands) implements Work {}

        record Admin(Waiting waiting) implements Work {}
    }

    ActiveOrchestrator(SharedState shared, Topology loaded, RecentRequests recent) {
        super(shared);
        log().info("The orchestrator is active: {}", loaded);
        topology = loaded;
        this.recent = recent;
        writer = new ChangeWriter(shared);
        former = new FormerReplicas(shared);
        shared.outlet.accept(new TopologyPublisher.Changed(topology, Optional.empty()));
        reconciler = new ReconcilerLoop(shared, topology, commands -> reconciled = commands);
        var self = getContext().getSelf();
        subscription = shared.health.subscribe(() -> self.tell(new OrchestratorMessage.NodesChanged()));
        shared.hellos.values().forEach(this::greet);
        next();
    }

    @Override
    ReceiveBuilder<OrchestratorMessage> handlers(ReceiveBuilder<OrchestratorMessage> builder) {
        on(builder, Change.class, this::onChange);
        on(builder, OrchestratorMessage.ReportPrimaries.class, message -> onReports(message.reports()));
        on(builder, OrchestratorMessage.WindowPassed.class, passed -> windowPassed = true);
        on(builder, OrchestratorMessage.WriteFinished.class, done -> onResult(writer.onWritten(done.written())));
        on(builder, OrchestratorMessage.ResolveFinished.class, done -> onResult(writer.onResolved(done.resolved())));
        on(builder, OrchestratorMessage.RetryNow.class, retry -> onRetry());
        on(builder, OrchestratorMessage.FormerReplicaGone.class, former::onGone);
        on(builder, OrchestratorMessage.AskStatus.class, ask -> ask.replyTo().tell(reconciler.status()));
        on(builder, OrchestratorMessage.NodesChanged.class, changed -> reconciler.onNews());
        on(builder, OrchestratorMessage.ReconcileNow.class, now -> reconciler.onDue());
        on(builder, OrchestratorMessage.Reconciled.class, reconciler::onReconciled);
        on(builder, OrchestratorMessage.Performed.class, done -> reconciler.onPerformed(done.node(), done.declined()));
        on(
                builder,
                OrchestratorMessage.Reported.class,
                reported -> reconciler.onReported(reported.node(), reported.reports()));
        return builder.onSignal(PostStop.class, signal -> closed()).onSignal(PreRestart.class, signal -> closed());
    }

    /** Any message may make the next change possible. */
    private <M extends OrchestratorMessage> void on(
            ReceiveBuilder<OrchestratorMessage> builder, Class<M> type, Consumer<M> handler) {
        builder.onMessage(type, message -> {
            handler.accept(message);
            return next();
        });
    }

    private Behavior<OrchestratorMessage> closed() throws Exception {
        subscription.close();
        return this;
    }

    @Override
    String whyWaiting() {
        return work == null
                ? "there was no time left"
                : "an earlier change is not finished (" + writer.obstacle() + ")";
    }

    @Override
    Behavior<OrchestratorMessage> onHello(Hello hello) {
        greet(hello);
        return next();
    }

    @Override
    Behavior<OrchestratorMessage> onTick() {
        long now = System.nanoTime();
        if (work instanceof Work.Admin admin && !hasResponded && admin.waiting().isLate(now)) {
            hasResponded = true;
            var rejected = writer.abort();
            if (rejected == null) {
                admin.waiting().respond(new OrchestratorReply.Unknown(writer.obstacle()));
            } else {
                work = null;
                reject(admin.waiting(), new OrchestratorReply.Rejected(rejected.reason(), rejected.message()));
            }
        }
        return next();
    }

    private void greet(Hello hello) {
        KnownCluster cluster = KnownCluster.of(topology);
        if (SharedState.rejectForeign(hello, cluster)) {
            return;
        }
        var decision = TopologyState.decide(topology, new TopologyCommand.RegisterNode(hello.node()));
        if (decision instanceof Decision.Accepted accepted && accepted.events().isEmpty()) {
            hello.replyTo().tell(new RegistrarMessage.Welcome(cluster));
        } else {
            registrations.put(hello.node().id(), hello);
        }
    }

    private void onChange(Change change) {
        boolean isInProgress = work instanceof Work.Admin admin
                && !hasResponded
                && admin.waiting().requestId().equals(change.request().requestId());
        if (!isInProgress) {
            shared.queue.offer(change, System.nanoTime());
        }
    }

    private void onReports(List<PrimaryReport> news) {
        for (PrimaryReport report : news) {
            if (topology.partition(report.partition()).isPresent()) {
                reports.merge(
                        report.partition(),
                        report,
                        (a, b) -> b.primary().term().isNewerThan(a.primary().term()) ? b : a);
            }
        }
        if (!windowPassed && !shared.timers.isTimerActive(OrchestratorMessage.WindowPassed.class)) {
            shared.timers.startSingleTimer(
                    OrchestratorMessage.WindowPassed.class,
                    new OrchestratorMessage.WindowPassed(),
                    shared.settings.reportWindow());
        }
    }

    // ---- one change after the other -----------------------------------------------------------------------------

    /** Begins the next task if none is in progress. */
    private Behavior<OrchestratorMessage> next() {
        while (work == null) {
            Work taken = takeWork();
            if (taken == null) {
                break;
            }
            begin(taken);
        }
        return this;
    }

    /** Null if there is none. */
    private Work takeWork() {
        if (!registrations.isEmpty()) {
            NodeId first = registrations.keySet().iterator().next();
            return new Work.Register(registrations.remove(first));
        }
        if (windowPassed) {
            List<PrimaryReport> some =
                    reports.values().stream().limit(MAX_REPORTS_OF_EPOCH).toList();
            some.forEach(report -> reports.remove(report.partition()));
            windowPassed = !reports.isEmpty();
            return new Work.Report(some);
        }
        if (reconciled != null) {
            var commands = reconciled;
            reconciled = null;
            return new Work.Reconcile(commands);
        }
        Waiting waiting = shared.queue.poll();
        while (waiting != null && former.delays(waiting, topology)) {
            waiting = shared.queue.poll();
        }
        return waiting == null ? null : new Work.Admin(waiting);
    }

    private void begin(Work begun) {
        if (begun instanceof Work.Admin admin) {
            var previousResponse = recent.responseTo(admin.waiting().requestId());
            if (previousResponse.isPresent()) {
                admin.waiting().respond(previousResponse.get());
                return;
            }
        }
        Decision decision = decide(begun);
        if (decision instanceof Decision.Rejected rejected) {
            reject(begun, rejected.rejection());
        } else if (decision instanceof Decision.Accepted accepted) {
            if (accepted.events().isEmpty()) {
                finish(begun, false);
                return;
            }
            Topology after = TopologyState.evolve(topology, accepted.events());
            String changeId = begun instanceof Work.Admin admin
                    ? RecentRequests.changeId(admin.waiting().requestId())
                    : RecentRequests.changeId();
            work = begun;
            hasResponded = false;
            writer.begin(
                    new EpochChange(after.epoch(), System.currentTimeMillis(), changeId, accepted.events()), after);
        }
    }

    private Decision decide(Work begun) {
        if (begun instanceof Work.Reconcile reconcile) {
            return TopologyState.decideAll(topology, reconcile.commands(), (command, rejection) -> log().info(
                            "Skipped {}: {}", command, rejection.message()));
        }
        return TopologyState.decide(topology, command(begun));
    }

    private TopologyCommand command(Work begun) {
        if (begun instanceof Work.Register register) {
            return new TopologyCommand.RegisterNode(register.hello().node());
        }
        if (begun instanceof Work.Report report) {
            return new TopologyCommand.ReportPrimaries(report.reports());
        }
        return new TopologyCommand.ByAdmin(
                ((Work.Admin) begun).waiting().change().command(),
                shared.health.up(),
                shared.settings.tableDefaults(),
                System.currentTimeMillis());
    }

    private void onRetry() {
        if (!writer.retry() && work != null) {
            Work again = work;
            work = null;
            begin(again);
        }
    }

    private void onResult(Resolved result) {
        if (result instanceof Resolved.Undecided) {
            return;
        }
        Work settled = work;
        boolean hadResponded = hasResponded;
        work = null;
        if (result instanceof Resolved.Committed committed) {
            boolean isOneStep =
                    committed.now().epoch().equals(committed.change().epoch());
            recent.markDone(committed.change());
            committed.change().events().forEach(this::logMoves);
            takeOver(
                    committed.now(),
                    isOneStep ? Optional.of(EpochCodec.encode(committed.change())) : Optional.empty(),
                    committed.since());
            if (!hadResponded) {
                finish(settled, true);
            }
        } else if (result instanceof Resolved.Superseded lost) {
            takeOver(lost.now(), Optional.empty(), lost.since());
            if (!hadResponded) {
                begin(settled);
            }
        }
    }

    private void logMoves(TopologyEvent event) {
        if (event instanceof TopologyEvent.MovesBegun begun) {
            begun.moves().forEach(move -> log().info("Begun: {}", move));
        } else if (event instanceof TopologyEvent.MovesEnded ended) {
            ended.ends().forEach(end -> log().info("Move {} has ended: {} {}", end.id(), end.outcome(), end.message()));
        } else if (event instanceof TopologyEvent.MoveCancelled cancelled) {
            log().info("Move {} is being cancelled", cancelled.id());
        }
    }

    private void takeOver(Topology now, Optional<byte[]> change, RecentRequests since) {
        topology = now;
        hasWritten = true;
        recent.addAll(since);
        shared.outlet.accept(new TopologyPublisher.Changed(now, change));
        reconciler.topologyChanged(now);
    }

    // ---- replies ------------------------------------------------------------------------------------------------

    private void finish(Work done, boolean changed) {
        if (done instanceof Work.Register register) {
            register.hello().replyTo().tell(new RegistrarMessage.Welcome(KnownCluster.of(topology)));
        } else if (done instanceof Work.Reconcile) {
            reconciler.written(changed);
        } else if (done instanceof Work.Admin admin) {
            respond(admin.waiting(), new OrchestratorReply.Done(topology.epoch().value()));
        }
    }

    private void reject(Work rejected, Rejection rejection) {
        if (rejected instanceof Work.Register register) {
            SharedState.reject(register.hello(), rejection.reason(), rejection.message());
        } else if (rejected instanceof Work.Admin admin) {
            reject(admin.waiting(), OrchestratorReply.Rejected.of(rejection));
        }
    }

    /**
     * Rejects a change. If the request was sent before and this orchestrator has not written an epoch yet, the reply is
     * that the outcome is unknown: an earlier orchestrator may still write the change.
     */
    private void reject(Waiting waiting, OrchestratorReply.Rejected rejected) {
        boolean mayHaveHappened = !hasWritten && waiting.change().request().again();
        respond(waiting, rejected.unless(mayHaveHappened));
    }

    private void respond(Waiting waiting, OrchestratorReply response) {
        recent.responded(waiting.requestId(), response);
        waiting.respond(response);
    }
}

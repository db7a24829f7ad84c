package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.Release;
import io.aitta.orchestrator.ChangeQueue.Waiting;
import io.aitta.orchestrator.MetaStore.Resolved;
import io.aitta.orchestrator.Orchestrator.Phase;
import io.aitta.orchestrator.Orchestrator.SharedState;
import io.aitta.orchestrator.OrchestratorMessage.Change;
import io.aitta.orchestrator.OrchestratorMessage.Hello;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.EpochPacing;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.reconciler.LoadSupervisor;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.RejoinRules;
import io.aitta.topology.rules.TopologyState;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.PreRestart;
import org.apache.pekko.actor.typed.javadsl.ReceiveBuilder;
import org.jspecify.annotations.Nullable;

/**
 * The orchestrator changes the topology, one change at a time: it decides the change, writes it to {@code _meta}
 * through {@link ChangeWriter}, sends it to all nodes, and replies. The next change starts when the outcome of the last
 * one is certain. If another orchestrator wrote its change first, this one decides again on the new topology, unless
 * the other has executed the same request.
 */
final class ActiveOrchestrator extends Phase {
    private Topology topology;
    private final ChangeWriter writer;
    private final ReconcilerLoop reconciler;
    private final LoadSupervisor loads;
    private final RecentRequests recent;
    private final ReplicaRemovalBarrier removalBarrier;
    private final AutoCloseable subscription;
    // The hellos of nodes that wait to be registered. Limited by the number of nodes in the Pekko cluster.
    private final Map<NodeId, Hello> registrations = new LinkedHashMap<>();
    // The topology epoch that each registered node has on its disk, according to its last hello.
    private final Map<NodeId, Long> storedEpochs = new HashMap<>();
    // The reports of new primaries that wait to be written: at most one for each partition, and none for unknown
    // partitions.
    private final Map<PartitionId, PrimaryReport> reports = new LinkedHashMap<>();

    /** Whether the {@link #reportWindow} has passed, so that the collected reports are due to be written. */
    private boolean windowPassed;

    // The commands that the reconciler wants to write; null if there are none.
    private @Nullable List<TopologyCommand> reconciled;
    // The commands for overdue loads, as of the last tick.
    private List<TopologyCommand> overdue = List.of();
    // The change that is being written; null if there is none.
    private @Nullable Work work;

    /** Whether the sender of the admin command in {@link #work} already got a response, because its deadline came. */
    private boolean hasResponded;

    // Whether a topology epoch was written since this orchestrator started. From then on, an unfinished write of an
    // earlier orchestrator can no longer succeed, because its compare-and-set expects an older epoch.
    private boolean hasWritten;

    private sealed interface Work {
        record Register(Hello hello) implements Work {}

        record Report(List<PrimaryReport> reports) implements Work {}

        record Reconcile(List<TopologyCommand> commands) implements Work {}

        record Supervise(List<TopologyCommand> commands) implements Work {}

        record Admin(Waiting waiting) implements Work {}
    }

    ActiveOrchestrator(SharedState shared, Topology loaded, RecentRequests recent) {
        super(shared);
        log().info("The orchestrator is active: {}", loaded);
        topology = loaded;
        this.recent = recent;
        writer = new ChangeWriter(shared);
        loads = new LoadSupervisor(shared.settings.loads());
        removalBarrier = new ReplicaRemovalBarrier(shared);
        shared.outlet.accept(topology);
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
        on(builder, OrchestratorMessage.FormerReplicaGone.class, removalBarrier::onGone);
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

    /** Registers a handler, and tries the next change after it, because any message may unblock one. */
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
        reconciler.checkSettings();
        overdue = loads.tick(topology, shared.health.up(), now);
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
        if (SharedState.rejectForeign(hello, KnownCluster.of(topology))) {
            return;
        }
        if (isRegistered(hello)) {
            storedEpochs.keySet().removeIf(node -> topology.node(node).isEmpty());
            storedEpochs.put(hello.node().id(), hello.storedEpoch());
        }
        var decision = TopologyState.decide(topology, registration(hello));
        if (decision instanceof Decision.Unchanged) {
            respond(hello);
            return;
        }
        registrations.put(hello.node().id(), hello);
        if (decision instanceof Decision.Changed && !isRegistered(hello)) {
            // The registration cannot be written while _meta has no majority. Respond now, so that the node can report
            // why it is waiting.
            respond(hello);
        }
    }

    private boolean isRegistered(Hello hello) {
        return topology.node(hello.node().id())
                .filter(known -> known.incarnation().equals(hello.node().incarnation()))
                .isPresent();
    }

    private TopologyCommand.RegisterNode registration(Hello hello) {
        return new TopologyCommand.RegisterNode(
                hello.node(), RejoinRules.uninformed(topology, hello.node().id(), storedEpochs));
    }

    private void respond(Hello hello) {
        if (isRegistered(hello)) {
            hello.replyTo().tell(new RegistrarMessage.Welcome(KnownCluster.of(topology)));
        } else {
            RejoinRules.obstacle(topology, registration(hello), shared.health.up())
                    .ifPresent(why -> hello.replyTo().tell(new RegistrarMessage.MustWait(why)));
        }
    }

    private void onChange(Change change) {
        if (change.command() instanceof LoadCommand command && command.hasHeartbeat()) {
            // A heartbeat must not wait in the queue, or a slow change would make a live command look dead.
            loads.onHeartbeat(topology, command);
            change.request()
                    .replyTo()
                    .tell(new OrchestratorReply.Done(topology.epoch().value()));
            return;
        }
        boolean isInProgress = work instanceof Work.Admin admin
                && !hasResponded
                && admin.waiting().requestId().equals(change.request().requestId());
        if (!isInProgress) {
            shared.queue.offer(change, System.nanoTime());
        }
    }

    private void onReports(List<PrimaryReport> news) {
        for (PrimaryReport report : news) {
            if (topology.group(report.partition()).isPresent()) {
                reports.merge(
                        report.partition(),
                        report,
                        (a, b) -> b.primary().term().isNewerThan(a.primary().term()) ? b : a);
            }
        }
        if (!windowPassed && !shared.timers.isTimerActive(OrchestratorMessage.WindowPassed.class)) {
            shared.timers.startSingleTimer(
                    OrchestratorMessage.WindowPassed.class, new OrchestratorMessage.WindowPassed(), reportWindow());
        }
    }

    /** How long reports of primaries are collected for one topology epoch: longer in a large cluster. */
    private Duration reportWindow() {
        var toPublish = Duration.ofNanos(EpochPacing.intervalNanos(topology));
        return Collections.max(List.of(shared.settings.reportWindow(), toPublish));
    }

    // ---- one change after the other -----------------------------------------------------------------------------

    /** Starts the next task if none is in progress. */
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

    /**
     * Removes and returns the most urgent work: registrations, then overdue loads, then reports of primaries, then the
     * reconciler's commands, then admin commands. Null if there is no work.
     */
    private @Nullable Work takeWork() {
        if (!registrations.isEmpty()) {
            NodeId first = registrations.keySet().iterator().next();
            return new Work.Register(requireNonNull(registrations.remove(first)));
        }
        if (!overdue.isEmpty()) {
            var commands = overdue;
            overdue = List.of();
            return new Work.Supervise(commands);
        }
        if (windowPassed) {
            var all = List.copyOf(reports.values());
            reports.clear();
            windowPassed = false;
            return new Work.Report(all);
        }
        if (reconciled != null) {
            var commands = reconciled;
            reconciled = null;
            return new Work.Reconcile(commands);
        }
        Waiting waiting = shared.queue.poll();
        while (waiting != null && removalBarrier.delays(waiting, topology)) {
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
        } else if (decision instanceof Decision.Changed changed) {
            write(begun, changed);
        } else {
            Invariant.checkKind(decision, decision instanceof Decision.Unchanged);
            finish(begun, false);
        }
    }

    private void write(Work begun, Decision.Changed changed) {
        if (!Release.CURRENT.supports(topology.clusterVersion())) {
            // This node is stopping (TopologyView.whenUnsupported). Senders repeat their requests to the next
            // orchestrator.
            return;
        }
        int bytes = TopologyCodec.encode(changed.next()).length;
        if (bytes > MetaStore.MAX_TOPOLOGY_BYTES) {
            // Reject the change here. Its write would fail and be retried for ever, and so would block even a command
            // that makes the topology smaller.
            String message = "the topology would have " + bytes + " bytes, and the limit is "
                    + MetaStore.MAX_TOPOLOGY_BYTES + "; drop a table, or use fewer partitions or replicas";
            log().error("A change was rejected: {}", message);
            if (begun instanceof Work.Admin) {
                reject(begun, new Rejection(ErrorReason.BAD_PARTITIONS, message));
            } else if (begun instanceof Work.Reconcile) {
                reconciler.written(false);
            } else {
                Invariant.checkKind(
                        begun,
                        begun instanceof Work.Register
                                || begun instanceof Work.Report
                                || begun instanceof Work.Supervise);
            }
            // Registrations and reports of primaries need no response: the nodes repeat them.
            return;
        }
        String changeId = begun instanceof Work.Admin admin
                ? RecentRequests.changeId(admin.waiting().requestId())
                : RecentRequests.changeId();
        work = begun;
        hasResponded = false;
        writer.begin(MetaStore.record(changed, changeId, shared.nowMillis.getAsLong()), changed.next());
    }

    private Decision decide(Work begun) {
        if (begun instanceof Work.Reconcile reconcile) {
            return decideAll(reconcile.commands());
        }
        if (begun instanceof Work.Supervise supervise) {
            return decideAll(supervise.commands());
        }
        Invariant.checkKind(
                begun, begun instanceof Work.Register || begun instanceof Work.Report || begun instanceof Work.Admin);
        return TopologyState.decide(topology, command(begun));
    }

    private Decision decideAll(List<TopologyCommand> commands) {
        return TopologyState.decideAll(
                topology, commands, (command, rejection) -> log().info("Skipped {}: {}", command, rejection.message()));
    }

    private TopologyCommand command(Work begun) {
        if (begun instanceof Work.Register register) {
            return registration(register.hello());
        }
        if (begun instanceof Work.Report report) {
            return new TopologyCommand.ReportPrimaries(report.reports());
        }
        return new TopologyCommand.ByAdmin(
                ((Work.Admin) begun).waiting().change().command(),
                shared.health.up(),
                shared.settings.defaultReplicas(),
                shared.nowMillis.getAsLong());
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
        Work settled = requireNonNull(work, "no change is being written");
        boolean hadResponded = hasResponded;
        work = null;
        switch (result) {
            case Resolved.Committed committed -> {
                recent.markDone(committed.change());
                if (!(settled instanceof Work.Report)) {
                    var history = committed.change().getHistory();
                    history.getChangesList().forEach(change -> log().info("Epoch {}: {}", history.getEpoch(), change));
                }
                adoptTopology(committed.now(), committed.since());
                if (!hadResponded) {
                    finish(settled, true);
                }
            }
            case Resolved.Superseded lost -> {
                adoptTopology(lost.now(), lost.since());
                if (!hadResponded) {
                    begin(settled);
                }
            }
            case Resolved.Forgotten forgotten -> {
                adoptTopology(forgotten.now(), forgotten.since());
                if (!(settled instanceof Work.Admin admin)) {
                    begin(settled);
                } else if (!hadResponded) {
                    admin.waiting().respond(new OrchestratorReply.Unknown("its epoch is no longer in the history"));
                }
            }
            case Resolved.Dropped _ -> {}
            case Resolved.Undecided _ -> throw Invariant.broken("an undecided change was settled");
        }
    }

    private void adoptTopology(Topology now, RecentRequests since) {
        topology = now;
        hasWritten = true;
        recent.addAll(since);
        shared.outlet.accept(now);
        reconciler.topologyChanged(now);
    }

    // ---- replies ------------------------------------------------------------------------------------------------

    private void finish(Work done, boolean changed) {
        switch (done) {
            case Work.Register register -> respond(register.hello());
            case Work.Reconcile _ -> reconciler.written(changed);
            case Work.Admin admin ->
                respond(
                        admin.waiting(),
                        new OrchestratorReply.Done(topology.epoch().value()));
            case Work.Report _, Work.Supervise _ -> {}
        }
    }

    private void reject(Work rejected, Rejection rejection) {
        if (rejected instanceof Work.Register register) {
            SharedState.reject(register.hello(), rejection.reason(), rejection.message());
        } else if (rejected instanceof Work.Admin admin) {
            reject(admin.waiting(), OrchestratorReply.Rejected.of(rejection));
        } else {
            Invariant.checkKind(
                    rejected,
                    rejected instanceof Work.Report
                            || rejected instanceof Work.Reconcile
                            || rejected instanceof Work.Supervise);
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

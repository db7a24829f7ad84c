package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.Orchestrator.SharedState;
import io.aitta.partition.replica.Declined;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.jspecify.annotations.Nullable;

/**
 * Runs the {@link Reconciler}: gives it the topology, the nodes' states and the reports of the partitions that it
 * watches, and executes its decisions. Used only by the orchestrator's thread. The reconciler itself runs on another
 * thread, one decision at a time, because planning can take long.
 *
 * <p>Replica commands are sent even while a topology change is being written. When a replica of {@code _meta} moves,
 * that write may be waiting for the command. While no partition is watched and nothing changes, the only requests to
 * the nodes are those that measure their usage.
 */
final class ReconcilerLoop {
    /** {@link Reconciler#decide}. Called by one thread at a time. */
    interface Decider {
        Reconciler.Actions decide(
                Topology topology,
                Set<NodeId> up,
                Set<NodeId> unhealthy,
                ClusterUsage usage,
                Map<PartitionId, PartitionReport> reports,
                long nowNanos,
                long wallMillis);
    }

    /** How long a node may take to respond, unless it has been slow: see {@link AdaptiveTimeout}. */
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(1);
    /** How often the nodes are asked for reports on the watched partitions. */
    private static final long ASK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    /** How long after performing commands a node gets its next request, for reports or with further commands. */
    private static final long ASK_AFTER_COMMANDS_NANOS = TimeUnit.MILLISECONDS.toNanos(20);
    /** The delay after a failure, and after changes that were rejected. */
    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** How long a measurement of the nodes' usage is cached. */
    private static final long USAGE_MAX_AGE_NANOS = TimeUnit.SECONDS.toNanos(1);
    /**
     * The minimum timeout for measuring the nodes' usage. It is short, because a decision waits for the measurement.
     */
    private static final Duration USAGE_TIMEOUT = Duration.ofMillis(500);

    /**
     * A cached measurement of the usage of {@code nodes}.
     *
     * @param movesEnded the number of moves that had ended by then. When it changes, the disks are measured again,
     *     because a finished move no longer reserves space
     */
    private record Measurement(CompletionStage<ClusterUsage> usage, Set<NodeId> nodes, long movesEnded, long atNanos) {}

    private final SharedState shared;
    private final ActorContext<OrchestratorMessage> context;
    private final Decider decider;
    private final Consumer<List<TopologyCommand>> writer;
    private final Executor executor;

    private Topology topology;
    // The reports of the watched partitions.
    private final Map<PartitionId, PartitionReport> reports = new HashMap<>();
    // Watched partitions for which the node that was asked last is not the primary.
    private final Set<PartitionId> unreported = new HashSet<>();
    // The partitions that each node is being asked about. A node gets one request at a time.
    private final Map<NodeId, Set<PartitionId>> asked = new HashMap<>();
    private final Map<NodeId, Long> askAgainNanos = new HashMap<>();
    private final Map<NodeId, Long> commandAgainNanos = new HashMap<>();
    private final Map<NodeId, AdaptiveTimeout> timeouts = new HashMap<>();
    private final AdaptiveTimeout usageTimeout = new AdaptiveTimeout(USAGE_TIMEOUT);
    // Commands for nodes that are still busy with another request; for each partition only the newest.
    private final Map<NodeId, Map<PartitionId, ReplicaCommand>> commands = new HashMap<>();
    // The topology commands that were decided while a write was in progress, by kind. Only the newest of each kind is
    // kept, because it includes the older ones.
    private final Map<Class<?>, TopologyCommand> waiting = new LinkedHashMap<>();
    // The result of the last decision; null before the first one.
    private Reconciler.@Nullable Actions last;
    // The epochs of the topologies that the last decision and the running one are about.
    private long lastEpoch;
    private long decidingEpoch;
    // The cached usage of the nodes; null before the first decision.
    private @Nullable Measurement measurement;

    /** Whether the topology, a node's health or a report has changed since the last decision began. */
    private boolean hasNewInput = true;

    private boolean isDeciding;
    private boolean isWriting;
    /**
     * Whether the write in progress begins moves. A plan that is made meanwhile does not know of those moves, so its
     * own moves are discarded.
     */
    private boolean isBeginningMoves;

    private long repairAfterNanos;
    private long begunNanos;
    private long notBeforeNanos = System.nanoTime();

    /** @param writer writes commands to the topology, and then calls {@link #written} */
    ReconcilerLoop(SharedState shared, Topology topology, Consumer<List<TopologyCommand>> writer) {
        this.shared = shared;
        context = shared.context;
        this.topology = topology;
        this.writer = writer;
        repairAfterNanos = shared.settings.repairAfterNanos().getAsLong();
        decider = shared.newDecider.get();
        executor = context.getSystem().dispatchers().lookup(DispatcherSelector.blocking());
        schedule();
    }

    OrchestratorReply.Status status() {
        return last == null
                ? OrchestratorReply.Status.UNKNOWN
                : new OrchestratorReply.Status(
                        lastEpoch, OptionalInt.of(last.planned()), last.shortages(), last.balance());
    }

    void topologyChanged(Topology now) {
        topology = now;
        onNews();
    }

    /** Decides again if {@code repair-after} has changed: a node that is down may be due for repair now. */
    void checkSettings() {
        long current = shared.settings.repairAfterNanos().getAsLong();
        if (current != repairAfterNanos) {
            repairAfterNanos = current;
            onNews();
        }
    }

    void onNews() {
        hasNewInput = true;
        schedule();
    }

    /** @param changed whether the commands have changed the topology */
    void written(boolean changed) {
        isWriting = false;
        if (!changed) {
            notBeforeNanos = System.nanoTime() + PAUSE_NANOS;
        }
        write(List.of());
        onNews();
    }

    /**
     * Writes topology commands, or keeps them for the next write if one is in progress. Commands that are valid only
     * for the topology epoch in which they were decided are not kept. Moves are kept only until the next decision,
     * which has newer information on which nodes are up.
     */
    private void write(List<TopologyCommand> decided) {
        if (isWriting) {
            waiting.remove(TopologyCommand.BeginMoves.class);
            decided.stream()
                    .filter(command -> !(command instanceof TopologyCommand.BeginMoves && isBeginningMoves
                            || command instanceof TopologyCommand.BeginSplits
                            || command instanceof TopologyCommand.ReportBalanced))
                    .forEach(this::keep);
            return;
        }
        var all = new ArrayList<>(waiting.values());
        all.addAll(0, decided);
        waiting.clear();
        if (!all.isEmpty()) {
            isWriting = true;
            isBeginningMoves = all.stream().anyMatch(TopologyCommand.BeginMoves.class::isInstance);
            writer.accept(List.copyOf(all));
        }
    }

    private void keep(TopologyCommand command) {
        var kind = command instanceof TopologyCommand.ByAdmin byAdmin
                ? byAdmin.command().getClass()
                : command.getClass();
        waiting.remove(kind);
        waiting.put(kind, command);
    }

    /** Called when the next step is due. */
    void onDue() {
        ask();
        long now = System.nanoTime();
        if (nanosToDecision(now) == 0) {
            decide(now);
        }
        schedule();
    }

    /** The time until the next decision, in nanoseconds; {@link Long#MAX_VALUE} if none is scheduled. */
    private long nanosToDecision(long now) {
        if (isDeciding) {
            return Long.MAX_VALUE;
        }
        if (hasNewInput) {
            return Math.max(0, notBeforeNanos - now);
        }
        long wakeAtNanos = last == null ? Long.MAX_VALUE : last.wakeAtNanos();
        return wakeAtNanos == Long.MAX_VALUE ? Long.MAX_VALUE : Math.max(0, wakeAtNanos - now);
    }

    private void schedule() {
        long now = System.nanoTime();
        long next = nanosToDecision(now);
        for (NodeId node : requests().keySet()) {
            if (!asked.containsKey(node)) {
                next = Math.min(next, Math.max(0, nextRequestNanos(node, now) - now));
            }
        }
        var message = new OrchestratorMessage.ReconcileNow();
        if (next == Long.MAX_VALUE) {
            shared.timers.cancel(message);
        } else {
            shared.timers.startSingleTimer(message, Duration.ofNanos(Math.max(next, TimeUnit.MILLISECONDS.toNanos(1))));
        }
    }

    // ---- decisions ----------------------------------------------------------------------------------------------

    private void decide(long now) {
        hasNewInput = false;
        isDeciding = true;
        begunNanos = now;
        decidingEpoch = topology.epoch().value();
        var up = new HashSet<>(shared.health.up());
        up.removeIf(shared.health::hasHungDisk);
        var unhealthy = new HashSet<>(up);
        unhealthy.removeIf(node -> shared.health.faultOf(node).isEmpty());
        reports.values().removeIf(report -> !up.contains(report.primary()));
        var shown = topology;
        var known = Map.copyOf(reports);
        long wallMillis = shared.nowMillis.getAsLong();
        context.pipeToSelf(
                usage(up, now)
                        .thenApplyAsync(
                                usage -> decider.decide(shown, up, unhealthy, usage, known, now, wallMillis), executor)
                        .thenCompose(actions -> shared.splitSeals.apply(actions, shown)),
                OrchestratorMessage.Reconciled::new);
    }

    private CompletionStage<ClusterUsage> usage(Set<NodeId> nodes, long now) {
        long movesEnded =
                topology.moves().begun() - topology.moves().inProgress().size();
        if (measurement == null
                || !measurement.nodes().equals(nodes)
                || measurement.movesEnded() != movesEnded
                || now - measurement.atNanos() > USAGE_MAX_AGE_NANOS) {
            var usage = shared.agents
                    .usage(nodes, usageTimeout.next())
                    .whenComplete((reported, failure) -> usageTimeout.completed(System.nanoTime() - now))
                    .thenApply(reported -> reported.withDisks(reported.disks().withNoSpaceIfUnknown(nodes)));
            measurement = new Measurement(usage, nodes, movesEnded, now);
        }
        return measurement.usage();
    }

    void onReconciled(OrchestratorMessage.Reconciled reconciled) {
        isDeciding = false;
        long now = System.nanoTime();
        if (reconciled.failure() != null) {
            context.getLog().error("Planning changes of replicas failed; trying again later", reconciled.failure());
            notBeforeNanos = now + PAUSE_NANOS;
            hasNewInput = true;
            schedule();
            return;
        }
        // Limit planning to half of a thread's time, even if plans are large or the topology changes often.
        notBeforeNanos = now + (now - begunNanos);
        last = requireNonNull(reconciled.actions());
        lastEpoch = decidingEpoch;
        reports.keySet().retainAll(last.watch());
        unreported.retainAll(last.watch());
        write(last.writes());
        last.commands()
                .forEach(adminCommand -> commands.computeIfAbsent(adminCommand.primary(), any -> new LinkedHashMap<>())
                        .put(adminCommand.partition(), adminCommand));
        ask();
        schedule();
    }

    // ---- requests -----------------------------------------------------------------------------------------------

    /** Sends due commands and requests to the nodes. A node with a request in flight gets no other. */
    private void ask() {
        long now = System.nanoTime();
        commands.keySet().retainAll(shared.health.up());
        requests().forEach((node, about) -> {
            if (asked.containsKey(node) || now - nextRequestNanos(node, now) < 0) {
                return;
            }
            asked.put(node, about);
            var steps = commands.remove(node);
            if (steps == null) {
                askForReports(node, about);
            } else {
                context.pipeToSelf(
                        shared.agents.perform(
                                node,
                                List.copyOf(steps.values()),
                                timeoutOf(node).next()),
                        (declined, failure) ->
                                new OrchestratorMessage.Performed(node, failure == null ? declined : List.of()));
            }
        });
    }

    private long nextRequestNanos(NodeId node, long now) {
        var notBefore = commands.containsKey(node) ? commandAgainNanos : askAgainNanos;
        return notBefore.getOrDefault(node, now);
    }

    /**
     * The partitions to ask each node about. A watched partition's primary is asked, or all of its nodes that are up if
     * no primary is known.
     */
    private Map<NodeId, Set<PartitionId>> requests() {
        var requests = new LinkedHashMap<NodeId, Set<PartitionId>>();
        commands.forEach((node, steps) -> requests.put(node, new HashSet<>(steps.keySet())));
        if (last == null || last.watch().isEmpty()) {
            return requests;
        }
        var up = shared.health.up();
        for (PartitionId id : last.watch()) {
            PartitionInfo partition = topology.partition(id).orElse(null);
            if (partition == null) {
                continue;
            }
            Optional<NodeId> primary = Optional.ofNullable(reports.get(id))
                    .map(PartitionReport::primary)
                    .or(() -> partition.primary().map(Primary::node))
                    .filter(node -> up.contains(node) && !unreported.contains(id));
            Stream<NodeId> holders = partition.replicas().stream().map(ReplicaInfo::node);
            primary.map(Stream::of)
                    .orElse(holders.filter(up::contains))
                    .forEach(node -> requests.computeIfAbsent(node, any -> new HashSet<>())
                            .add(id));
        }
        return requests;
    }

    void onPerformed(NodeId node, List<Declined> declined) {
        Set<PartitionId> about = asked.get(node);
        if (about == null) {
            // The request was sent before the orchestrator's actor was restarted.
            return;
        }
        declined.forEach(rejection ->
                context.getLog().debug("Node {} has not done {}: {}", node, rejection.command(), rejection.message()));
        askForReports(node, about);
        long next = System.nanoTime() + ASK_AFTER_COMMANDS_NANOS;
        askAgainNanos.put(node, next);
        commandAgainNanos.put(node, next);
    }

    private void askForReports(NodeId node, Set<PartitionId> about) {
        long now = System.nanoTime();
        askAgainNanos.put(node, now + ASK_NANOS);
        var timeout = timeoutOf(node);
        context.pipeToSelf(
                shared.agents
                        .reports(node, about, timeout.next())
                        .whenComplete((found, failure) -> timeout.completed(System.nanoTime() - now)),
                (found, failure) -> new OrchestratorMessage.Reported(node, failure == null ? found : List.of()));
    }

    private AdaptiveTimeout timeoutOf(NodeId node) {
        return timeouts.computeIfAbsent(node, any -> new AdaptiveTimeout(REQUEST_TIMEOUT));
    }

    void onReported(NodeId node, List<PartitionReport> found) {
        Set<PartitionId> about = asked.remove(node);
        if (about == null) {
            // The request was sent before the orchestrator's actor was restarted.
            return;
        }
        for (PartitionId id : about) {
            PartitionReport old = reports.get(id);
            if (old == null || old.primary().equals(node)) {
                reports.remove(id);
                unreported.add(id);
            }
        }
        for (PartitionReport report : found) {
            PartitionReport other = reports.get(report.partition());
            if (other == null || !other.term().isNewerThan(report.term())) {
                reports.put(report.partition(), report);
            }
            unreported.remove(report.partition());
        }
        askAgainNanos.keySet().retainAll(shared.health.up());
        commandAgainNanos.keySet().retainAll(shared.health.up());
        timeouts.keySet().retainAll(shared.health.up());
        onNews();
    }
}

package io.aitta.sim;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.Epoch;
import io.aitta.topology.Move;
import io.aitta.topology.Moves;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.balancer.Planner;
import io.aitta.topology.reconciler.ClusterUsage;
import io.aitta.topology.reconciler.PartitionReport;
import io.aitta.topology.reconciler.Reconciler;
import io.aitta.topology.reconciler.ReplicaCommand;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * An orchestrator in a simulated cluster. It runs the reconciler, but acts late and on a topology that may be outdated.
 * It may not know yet that it has been replaced.
 */
final class SimOrchestrator {
    private static final long TICK_NANOS = 100 * Plan.MS;

    private final ClusterSimulation world;
    private final SimNode host;
    private final Reconciler reconciler;
    private final Map<PartitionId, PartitionReport> reports = new HashMap<>();
    private Topology view;
    private final long firstOwnMove;
    private boolean isWriting;
    private boolean hasEnded;
    private final int born;
    private Reconciler.Actions last;
    // What the last decision was about.
    private Topology decidedOn;
    private Set<NodeId> decidedWith;
    private Set<NodeId> unhealthy = Set.of();

    SimOrchestrator(ClusterSimulation world, SimNode host) {
        this.world = world;
        this.host = host;
        this.born = host.crashes();
        this.reconciler = new Reconciler(
                world.settings,
                (topology, conditions) -> timed(ClusterCosts.Work.PLANS, () -> Planner.plan(topology, conditions)));
        this.view = world.topology();
        this.firstOwnMove = world.bug == ClusterBug.FORGET_MOVES ? view.moves().begun() + 1 : 0;
        tickSoon();
    }

    SimNode host() {
        return host;
    }

    /** Whether its node has crashed, or it was told to stop. */
    boolean hasEnded() {
        return hasEnded || host.crashes() != born;
    }

    void end() {
        hasEnded = true;
    }

    /** Whether it neither does nor awaits anything. */
    boolean isCalm() {
        return last != null
                && last.writes().isEmpty()
                && last.commands().isEmpty()
                && last.watch().isEmpty()
                && last.planned() == 0;
    }

    @Override
    public String toString() {
        return host.id + " wants " + last;
    }

    private void tickSoon() {
        world.time.after(TICK_NANOS, () -> {
            if (!hasEnded()) {
                if (host.isRunning()) {
                    tick();
                }
                tickSoon();
            }
        });
    }

    private void tick() {
        if (isWriting) {
            return;
        }
        if (world.orchestrator() == this && world.reachesMeta(host)) {
            view = world.topology();
        }
        Set<NodeId> up = up();
        if (world.measured.isPresent() && !isDecisionDue(up)) {
            return;
        }
        decidedOn = view;
        decidedWith = up;
        unhealthy = Set.copyOf(host.unhealthy());
        world.measured.ifPresent(SimControlPlane::collectUsage);
        last = timed(
                ClusterCosts.Work.DECISIONS,
                () -> reconciler.decide(
                        believed(), up, unhealthy, ClusterUsage.UNKNOWN, reports, world.now(), world.now() / Plan.MS));
        reports.keySet().retainAll(last.watch());
        last.watch().forEach(this::ask);
        var writes = new ArrayList<>(last.writes());
        last.commands().forEach(adminCommand -> give(adminCommand, writes));
        if (!writes.isEmpty()) {
            isWriting = true;
            world.later(() -> host.whenAwake(() -> write(writes)));
        }
    }

    /** As in {@code ReconcilerLoop}: after a change, a write or a report, and at the time that was asked for. */
    private boolean isDecisionDue(Set<NodeId> up) {
        return view != decidedOn
                || !up.equals(decidedWith)
                || !unhealthy.equals(host.unhealthy())
                || !last.writes().isEmpty()
                || !last.watch().isEmpty()
                || world.now() >= last.wakeAtNanos();
    }

    private <T> T timed(ClusterCosts.Work kind, Supplier<T> work) {
        return world.measured.isPresent() ? world.measured.get().costs.time(kind, work) : work.get();
    }

    private Set<NodeId> up() {
        return view.nodes().stream()
                .map(node -> node.id())
                .filter(node -> !host.suspected().contains(node))
                .collect(Collectors.toSet());
    }

    private Topology believed() {
        if (firstOwnMove == 0) {
            return view;
        }
        List<Move> own = view.moves().inProgress().stream()
                .filter(move -> move.id() >= firstOwnMove)
                .toList();
        var tables = new LinkedHashMap<TableInfo, List<PartitionInfo>>();
        view.tables().forEach(table -> tables.put(table, view.partitionsOf(table.name())));
        return new Topology(
                view.epoch(),
                view.clusterId(),
                view.nodes(),
                tables,
                new Moves(view.moves().begun(), own, view.moves().ended(), false),
                view.removed());
    }

    private void ask(PartitionId partition) {
        for (SimNode node : world.nodes()) {
            SimMember member = node.members().get(partition);
            if (member != null && member.isPrimary() && world.areConnected(host.id, node.id)) {
                world.later(() -> node.whenAwake(() -> node.report(
                        partition,
                        report -> world.later(() -> {
                            if (world.areConnected(host.id, node.id)) {
                                host.whenAwake(() -> hear(report));
                            }
                        }))));
            }
        }
    }

    private void hear(PartitionReport report) {
        world.measured.ifPresent(plane -> plane.costs.sentReport(report.primary(), report));
        PartitionReport heard =
                world.bug == ClusterBug.TRUST_OLD_REPORTS ? report.withEpoch(new Epoch(Long.MAX_VALUE)) : report;
        reports.merge(report.partition(), heard, (old, now) -> old.term().isNewerThan(now.term()) ? old : now);
    }

    private void give(ReplicaCommand adminCommand, List<TopologyCommand> writes) {
        Move move =
                world.bug == ClusterBug.NONE ? null : view.moves().byPartition().get(adminCommand.partition());
        ReplicaCommand given = adminCommand;
        if (world.bug == ClusterBug.REMOVE_INSTEAD_OF_PROMOTE
                && adminCommand instanceof ReplicaCommand.Promote
                && move != null
                && move.from()
                        .filter(from -> !from.equals(adminCommand.primary()))
                        .isPresent()) {
            given = new ReplicaCommand.Remove(
                    adminCommand.partition(),
                    adminCommand.primary(),
                    adminCommand.term(),
                    move.from().get());
        }
        if (world.bug == ClusterBug.END_BEFORE_REMOVED
                && adminCommand instanceof ReplicaCommand.Remove
                && move != null) {
            var outcome = move.cancelling() ? Move.Outcome.CANCELLED : Move.Outcome.DONE;
            writes.add(new TopologyCommand.EndMoves(List.of(new TopologyCommand.MoveEnd(move.id(), outcome, "")), 0));
        }
        ReplicaCommand sent = given;
        if (sent instanceof ReplicaCommand.Remove remove) {
            world.checks.ordered(remove, reports.get(remove.partition()), view, host);
        }
        world.trace("orders %s", sent);
        world.measured.ifPresent(plane -> plane.costs.sentReport(host.id, sent));
        SimNode primary = world.node(adminCommand.primary());
        world.lately(() -> {
            if (world.areConnected(host.id, primary.id)) {
                primary.whenAwake(() -> primary.perform(sent));
            }
        });
    }

    /** Writes one epoch after the other, until a write is rejected because somebody else has changed the topology. */
    private void write(List<TopologyCommand> commands) {
        isWriting = false;
        if (!world.reachesMeta(host)) {
            return;
        }
        if (world.measured.isPresent()) {
            world.measured.get().write(commands);
            return;
        }
        for (TopologyCommand command : commands) {
            if (!(TopologyState.decide(view, command) instanceof Decision.Changed changed)) {
                continue;
            }
            if (!world.write(view, command, changed)) {
                view = world.topology();
                return;
            }
            view = world.topology();
        }
    }
}

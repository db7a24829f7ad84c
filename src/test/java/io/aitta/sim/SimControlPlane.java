package io.aitta.sim;

import static io.aitta.sim.SimulationFailure.unless;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.orchestrator.OrchestratorSettings;
import io.aitta.topology.EpochPacing;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.PrimaryReport;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.TopologyState;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Turns commands into epochs as {@code ActiveOrchestrator} does, and counts their cost. A measured simulation uses it in
 * place of the late and unordered writes with which the others look for bugs.
 */
final class SimControlPlane {
    /** {@code ReconcilerLoop} measures the usage again after this time, and whenever a move has ended. */
    private static final long USAGE_MAX_AGE_NANOS = 1_000 * Plan.MS;

    final ClusterCosts costs = new ClusterCosts();

    private final ClusterSimulation world;
    private final OrchestratorSettings settings;
    private final Map<PartitionId, PrimaryReport> reports = new LinkedHashMap<>();
    private long usageAtNanos;
    private long usageAtMovesEnded;

    SimControlPlane(ClusterSimulation world, OrchestratorSettings settings) {
        this.world = world;
        this.settings = settings;
    }

    /** Collects the reports of new primaries for one epoch. */
    void report(List<PrimaryReport> news) {
        if (reports.isEmpty()) {
            long window = Math.max(settings.reportWindow().toNanos(), EpochPacing.intervalNanos(world.topology()));
            world.time.after(window, () -> {
                var all = List.copyOf(reports.values());
                reports.clear();
                write(List.of(new TopologyCommand.ReportPrimaries(all)));
            });
        }
        for (PrimaryReport report : news) {
            PrimaryReport known = reports.get(report.partition());
            if (known == null
                    || report.primary().term().isNewerThan(known.primary().term())) {
                reports.put(report.partition(), report);
                costs.sentReport(report.primary().node(), report);
            }
        }
    }

    /** Writes the commands as one epoch, and sends it to all nodes. */
    void write(List<TopologyCommand> commands) {
        Topology before = world.topology();
        Decision decision = costs.time(ClusterCosts.Work.EPOCHS, () -> {
            Decision decided = TopologyState.decideAll(
                    before,
                    commands,
                    (command, rejection) -> unless(
                            !(command instanceof TopologyCommand.ByAdmin), "%s is rejected: %s", command, rejection));
            if (decided instanceof Decision.Changed changed) {
                TopologyCodec.encode(changed.next());
            }
            return decided;
        });
        if (decision instanceof Decision.Changed changed) {
            world.write(before, commands.get(0), changed);
            var running = world.nodes().stream().filter(SimNode::isRunning).toList();
            NodeId sender = world.orchestrator() == null
                    ? running.get(0).id
                    : world.orchestrator().host().id;
            costs.published(sender, changed.next(), running.size() - 1, world.now());
            running.forEach(node -> world.later(() -> node.hear(changed.next())));
        }
    }

    /** Called before each decision of the reconciler. */
    void collectUsage() {
        Topology topology = world.topology();
        long movesEnded =
                topology.moves().begun() - topology.moves().inProgress().size();
        if (movesEnded != usageAtMovesEnded || world.now() - usageAtNanos > USAGE_MAX_AGE_NANOS) {
            usageAtMovesEnded = movesEnded;
            usageAtNanos = world.now();
            world.nodes().stream().filter(SimNode::isRunning).forEach(node -> costs.sentUsage(node.id, topology));
        }
    }
}

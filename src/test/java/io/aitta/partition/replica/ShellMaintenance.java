package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import io.aitta.common.NodeId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.rules.AdminRequests;
import io.aitta.topology.rules.Decision;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * An administrator of a {@link ShellWorld} who keeps putting one node into maintenance, while the orchestrator moves from node to
 * node. Each maintenance must last at least as long as every request has asked for, and must end.
 */
final class ShellMaintenance {
    private final ShellWorld world;
    private final NodeId node;

    /** The maintenance must last until then, by the true time. */
    private long promisedNanos;

    ShellMaintenance(ShellWorld world) {
        this.world = world;
        node = world.pick(List.copyOf(world.ids()));
    }

    void begin() {
        world.repeat(() -> world.random.nextLong(2_000 * MILLI), () -> !world.isQuiet(), this::request);
        world.repeat(() -> world.random.nextLong(4_000 * MILLI), () -> !world.isQuiet(), this::moveOrchestrator);
        world.every(10 * MILLI, () -> {
            if (world.planted == ShellBug.MAINTENANCE_ENDS_BY_THE_CLOCK) {
                endByTheClock();
            }
            world.check(
                    !hasEnded() || world.now() >= promisedNanos, () -> "the maintenance of " + node + " ended early");
        });
    }

    boolean hasEnded() {
        return !info().inMaintenance();
    }

    private NodeInfo info() {
        return world.orchestrator.topology().node(node).orElseThrow();
    }

    private void request() {
        var orchestrator = world.orchestrator;
        var duration = Duration.ofMillis(1_000 + world.random.nextInt(2_000));
        var command = AdminRequests.beginMaintenance(orchestrator.topology(), List.of(node), duration, false);
        var decision = orchestrator.apply(
                new TopologyCommand.ByAdmin(command, orchestrator.up(), 3, orchestrator.nowMillis()));
        if (decision instanceof Decision.Changed) {
            promisedNanos = Math.max(promisedNanos, world.now() + duration.toNanos());
        }
    }

    private void moveOrchestrator() {
        world.orchestrator.moveTo(world.pick(List.copyOf(world.nodes())));
    }

    private void endByTheClock() {
        info().maintenance()
                .filter(granted -> granted.getEndMillis() <= world.orchestrator.nowMillis())
                .ifPresent(granted ->
                        world.orchestrator.apply(new TopologyCommand.ExpireMaintenance(Map.of(node, granted))));
    }
}

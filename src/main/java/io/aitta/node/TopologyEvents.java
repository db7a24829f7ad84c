package io.aitta.node;

import static io.aitta.proto.v1.ClusterEventKind.CLUSTER_EVENT_KIND_LOAD;
import static io.aitta.proto.v1.ClusterEventKind.CLUSTER_EVENT_KIND_MOVE;

import io.aitta.platform.metrics.EventLog;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.Move;
import io.aitta.topology.Topology;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Adds the beginnings and ends of moves and loads to the {@link EventLog}. All nodes see each topology, so only the orchestrator's node
 * records them. Not thread-safe.
 */
final class TopologyEvents implements Consumer<Topology> {
    private final EventLog events;
    private final BooleanSupplier isOrchestrator;
    private Topology before = Topology.EMPTY;

    TopologyEvents(EventLog events, BooleanSupplier isOrchestrator) {
        this.events = events;
        this.isOrchestrator = isOrchestrator;
    }

    @Override
    public void accept(Topology now) {
        if (!before.clusterId().isEmpty() && isOrchestrator.getAsBoolean()) {
            addMoves(now);
            loadsOnlyIn(now, before).forEach(load -> add(load, "began"));
            loadsOnlyIn(before, now).forEach(load -> add(load, "ended"));
        }
        before = now;
    }

    private void addMoves(Topology now) {
        now.moves().inProgress().stream()
                .filter(move -> move.id() > before.moves().begun())
                .forEach(move -> add(move, "began"));
        var endedBefore = before.moves().ended().stream().map(Move::id).collect(Collectors.toSet());
        now.moves().ended().stream()
                .filter(move -> !endedBefore.contains(move.id()))
                .forEach(move -> add(
                        move,
                        switch (move.outcome()) {
                            case DONE -> "ended";
                            case CANCELLED -> "was cancelled";
                            case FAILED -> "failed";
                        }));
    }

    private static Stream<LoadInfo> loadsOnlyIn(Topology one, Topology other) {
        var generations = other.loads().stream().map(LoadInfo::generation).collect(Collectors.toSet());
        return one.loads().stream().filter(load -> !generations.contains(load.generation()));
    }

    private void add(Move move, String what) {
        events.add(
                CLUSTER_EVENT_KIND_MOVE,
                "the move of " + move.partition().label()
                        + move.from().map(node -> " from " + node).orElse("")
                        + move.to().map(node -> " to " + node).orElse("") + " " + what);
    }

    private void add(LoadInfo load, String what) {
        events.add(
                CLUSTER_EVENT_KIND_LOAD,
                "the " + (load.isMerge() ? "merge" : "load") + " of table " + load.name() + " " + what);
    }
}

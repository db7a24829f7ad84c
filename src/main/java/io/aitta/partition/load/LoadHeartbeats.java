package io.aitta.partition.load;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.proto.record.v1.LoadCommand;
import io.aitta.topology.Topology;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Tells the orchestrator that the command of a load is sending requests to this node, and whether they succeed. Without these
 * heartbeats, {@link io.aitta.topology.reconciler.LoadSupervisor} cancels the load. Thread-safe.
 */
public final class LoadHeartbeats {
    private final Supplier<Topology> topology;
    private final Consumer<LoadCommand> orchestrator;
    private final LongSupplier nanos;
    private final long intervalNanos;

    /** The heartbeats of the last interval, with the times at which they were sent. */
    @GuardedBy("this")
    private final Map<LoadCommand, Long> recent = new HashMap<>();

    /**
     * @param orchestrator sends a heartbeat, and does not wait for the response
     * @param intervalNanos the minimum time between two equal heartbeats
     */
    public LoadHeartbeats(
            Supplier<Topology> topology, Consumer<LoadCommand> orchestrator, LongSupplier nanos, long intervalNanos) {
        this.topology = topology;
        this.orchestrator = orchestrator;
        this.nanos = nanos;
        this.intervalNanos = intervalNanos;
    }

    /** Runs a request of a load. A request that fails counts too, so that a merge may wait for a node. */
    public <T> CompletionStage<T> around(String table, long generation, Supplier<CompletionStage<T>> request) {
        send(table, generation, false);
        return request.get().thenApply(response -> {
            send(table, generation, true);
            return response;
        });
    }

    private void send(String table, long generation, boolean hasProgressed) {
        var heartbeat = LoadCommand.newBuilder()
                .setTable(table)
                .setGeneration(generation)
                .setHeartbeat(LoadCommand.Heartbeat.newBuilder().setHasProgressed(hasProgressed))
                .build();
        boolean exists = topology.get()
                .load(table)
                .filter(load -> load.generation() == generation)
                .isPresent();
        if (exists && claim(heartbeat)) {
            orchestrator.accept(heartbeat);
        }
    }

    private synchronized boolean claim(LoadCommand heartbeat) {
        long now = nanos.getAsLong();
        recent.values().removeIf(sent -> now - sent >= intervalNanos);
        return recent.putIfAbsent(heartbeat, now) == null;
    }
}

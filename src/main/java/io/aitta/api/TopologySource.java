package io.aitta.api;

import io.aitta.proto.v1.Topology;
import io.aitta.topology.LoadInfo;
import io.aitta.topology.LockPauses;
import java.util.Optional;
import java.util.function.Consumer;

/** The topology as this node knows it. Thread-safe. */
public interface TopologySource {
    /**
     * Returns the current topology: the same object until there is a newer one. Until the node has received a topology,
     * this is an empty one with topology epoch 0. Must be cheap, because every request calls it.
     */
    Topology current();

    /**
     * Whether a node's ports may be closed, even if {@link #current} still shows the node as up: the node is stopping,
     * or seems to have been killed.
     */
    default boolean mayBeGone(String node) {
        return false;
    }

    /** The table's unfinished load. Once a switch has ended it, {@link #current} shows the new generation. */
    default Optional<LoadInfo> loadOf(String table) {
        return Optional.empty();
    }

    /** At least as new as the last result of {@link #current}. */
    default LockPauses lockPauses() {
        return LockPauses.NONE;
    }

    /**
     * Subscribes to topology changes. Changes in quick succession may be coalesced.
     *
     * @param listener called by any thread; must not block
     * @return closing it cancels the subscription; idempotent
     */
    Subscription subscribe(Consumer<Topology> listener);

    @FunctionalInterface
    interface Subscription extends AutoCloseable {
        @Override
        void close();
    }
}

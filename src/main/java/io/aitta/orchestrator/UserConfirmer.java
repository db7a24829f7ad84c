package io.aitta.orchestrator;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.aitta.common.NodeId;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Bounds the time for which a node that is cut off accepts a revoked token. The node's users count as current for
 * {@code aitta.security.max-user-staleness} from the start of its last confirmation. Either of these confirms them:
 *
 * <ul>
 *   <li>A strong read of {@code _meta} finds no newer topology.
 *   <li>More than half of all nodes report that they have no newer one. A change of a user succeeds only when half of all
 *       nodes have it ({@link #isSpread}), so one of them would have it. Thanks to this rule, the loss of the majority of
 *       {@code _meta} does not stop the tables of a larger cluster.
 * </ul>
 *
 * <p>A node starts unconfirmed, because it does not know for how long it was down. Thread-safe.
 */
public final class UserConfirmer {
    public static final Duration TICK = Duration.ofSeconds(1);

    /** A working node confirms its users this many times within the limit. After a failure it tries at every tick. */
    private static final int CONFIRMATIONS_PER_LIMIT = 10;

    /**
     * Whom a node asks. The stages never fail.
     *
     * @param head reads the newest epoch from {@code _meta}; empty if that is not possible now
     * @param appliedEpochs asks the {@link #nodesThatCount} for their epochs, and leaves out those that do not respond
     */
    public record Sources(
            Supplier<CompletionStage<OptionalLong>> head,
            Function<Topology, CompletionStage<Collection<Long>>> appliedEpochs) {}

    private final TopologyView view;
    private final long limitNanos;
    private final LongSupplier nanos;
    private final AtomicBoolean isAsking = new AtomicBoolean();
    private volatile long confirmedNanos;

    /** @param nanos a monotonic clock */
    public UserConfirmer(TopologyView view, Duration limit, LongSupplier nanos) {
        this.view = view;
        this.limitNanos = limit.toNanos();
        this.nanos = nanos;
        confirmedNanos = nanos.getAsLong() - limitNanos;
    }

    /** Whether a change of a user is on so many nodes that the others cannot confirm their users without learning of it. */
    public static boolean isSpread(Topology topology, long nodesWithChange) {
        return 2 * nodesWithChange >= nodesThatCount(topology).size();
    }

    /** The nodes of which a majority is counted: all but those that an administrator has declared lost. */
    public static List<NodeId> nodesThatCount(Topology topology) {
        return topology.nodes().stream()
                .filter(node -> node.hasAddress() && !node.isDeclaredLost())
                .map(NodeInfo::id)
                .toList();
    }

    /** Whether this node may accept the cluster's users now. Never blocks. */
    public boolean areUsersCurrent() {
        return nanos.getAsLong() - confirmedNanos < limitNanos;
    }

    /** Call this with each topology. One without users has no token to revoke, and the first user must work at once. */
    public void onTopology(Topology topology) {
        if (topology.epoch().isNewerThan(Epoch.ZERO) && topology.users().isEmpty()) {
            confirmedNanos = nanos.getAsLong();
        }
    }

    /** Call this once per {@link #TICK}. Never blocks. */
    public void tick(Sources sources) {
        Topology topology = view.current();
        onTopology(topology);
        long start = nanos.getAsLong();
        boolean isDue = start - confirmedNanos >= limitNanos / CONFIRMATIONS_PER_LIMIT;
        if (topology.users().isEmpty() || !isDue || !isAsking.compareAndSet(false, true)) {
            return;
        }
        sources.head()
                .get()
                .thenCompose(head -> head.isPresent()
                        ? completedFuture(isKnown(head.getAsLong()))
                        : sources.appliedEpochs().apply(topology).thenApply(epochs -> isNewest(topology, epochs)))
                .whenComplete((isConfirmed, failure) -> {
                    if (failure == null && isConfirmed) {
                        confirmedNanos = start;
                    }
                    isAsking.set(false);
                });
    }

    private boolean isNewest(Topology topology, Collection<Long> epochs) {
        long notNewer =
                epochs.stream().filter(epoch -> epoch > 0 && isKnown(epoch)).count();
        return !isSpread(topology, nodesThatCount(topology).size() - notNewer);
    }

    private boolean isKnown(long epoch) {
        return epoch <= view.appliedEpoch().value();
    }
}

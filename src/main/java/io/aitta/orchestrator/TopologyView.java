package io.aitta.orchestrator;

import io.aitta.common.Release;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.topology.Epoch;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** This node's view of the topology. The epoch never decreases, and the cluster id never changes. Thread-safe. */
public final class TopologyView {
    private static final Logger log = LoggerFactory.getLogger(TopologyView.class);

    // The id of the cluster in this node's data directory; empty if there is none.
    private final String remembered;
    private volatile Topology current;
    private volatile Topology onDisk;
    private volatile Epoch applied;
    private final CompletableFuture<String> unsupported = new CompletableFuture<>();
    // This object's lock guards the lists and all calls of consumers, so each sees the epochs in order.
    private final List<Consumer<Topology>> consumers = new ArrayList<>();
    private final List<Consumer<Topology>> onDiskConsumers = new ArrayList<>();

    TopologyView(Topology first, String remembered) {
        current = first;
        onDisk = first;
        applied = first.epoch();
        this.remembered = remembered;
    }

    /** A view of a topology that never changes. */
    public static TopologyView fixed(Topology topology) {
        return new TopologyView(topology, topology.clusterId());
    }

    /** Starts with the copy on disk if it is of this cluster, and then follows the orchestrator's topologies. */
    public static TopologyView start(ActorSystem<?> system, ClusterFile clusterFile) {
        String remembered =
                clusterFile.knownCluster().map(KnownCluster::clusterId).orElse("");
        Topology first = clusterFile
                .cachedTopology()
                .filter(cached -> cached.clusterId().equals(remembered))
                .orElse(Topology.EMPTY);
        var view = new TopologyView(first, remembered);
        CriticalActors.start(system, TopologyGossip.create(view, clusterFile), TopologyGossip.NAME, Props.empty());
        return view;
    }

    /** Returns {@link Topology#EMPTY} before any topology is known. One volatile read. */
    public Topology current() {
        return current;
    }

    /**
     * Returns the newest epoch that all {@linkplain #subscribe consumers} have processed. While they run, {@link #current} is
     * already newer. One volatile read.
     */
    public Epoch appliedEpoch() {
        return applied;
    }

    /**
     * Calls {@code consumer} with the current topology before this method returns, and then with newer ones, in order,
     * one call at a time. Some epochs may be skipped. The consumer must be quick, and must not wait for a thread that
     * uses this view. Closing the result unsubscribes.
     */
    public AutoCloseable subscribe(Consumer<Topology> consumer) {
        return subscribe(consumers, consumer, this::current);
    }

    private synchronized AutoCloseable subscribe(
            List<Consumer<Topology>> list, Consumer<Topology> consumer, Supplier<Topology> present) {
        list.add(consumer);
        call(consumer, present.get());
        return () -> unsubscribe(list, consumer);
    }

    private synchronized void unsubscribe(List<Consumer<Topology>> list, Consumer<Topology> consumer) {
        list.remove(consumer);
    }

    /**
     * Returns the newest topology on disk, with which a restart starts. It soon follows {@link #current}. Use it for
     * decisions that a restart must not forget. One volatile read.
     */
    public Topology onDisk() {
        return onDisk;
    }

    /** Like {@link #subscribe}, for {@link #onDisk}. */
    public AutoCloseable subscribeOnDisk(Consumer<Topology> consumer) {
        return subscribe(onDiskConsumers, consumer, this::onDisk);
    }

    /** Called when a topology has been synced to disk. */
    synchronized void stored(Topology topology) {
        onDisk = topology;
        List.copyOf(onDiskConsumers).forEach(consumer -> call(consumer, topology));
    }

    /**
     * Completes with the first topology that meets the condition: the current one or a later one. Set a timeout on
     * the returned future itself: until that future completes, every new topology is tested.
     */
    public CompletableFuture<Topology> first(Predicate<Topology> condition) {
        var first = new CompletableFuture<Topology>();
        Consumer<Topology> consumer = topology -> {
            if (condition.test(topology)) {
                first.complete(topology);
            }
        };
        subscribe(consumer);
        first.whenComplete((topology, failure) -> unsubscribe(consumers, consumer));
        return first;
    }

    /**
     * Completes with a message if this release does not support the version of the cluster. The node must then stop. The
     * view keeps its last topology.
     */
    public CompletionStage<String> whenUnsupported() {
        return unsupported;
    }

    /** Replaces the topology if the given one is newer. */
    synchronized void offer(Topology topology) {
        if (!topology.epoch().isNewerThan(current.epoch())) {
            return;
        }
        if (!accepts(topology.clusterId())) {
            log.warn("Ignored the topology of another cluster: {}", topology);
            return;
        }
        var problem = Release.CURRENT.problemWith("the cluster", topology.clusterVersion());
        if (problem.isPresent()) {
            unsupported.complete(problem.get());
            return;
        }
        current = topology;
        List.copyOf(consumers).forEach(consumer -> call(consumer, topology));
        applied = topology.epoch();
    }

    private boolean accepts(String clusterId) {
        String own = current.clusterId().isEmpty() ? remembered : current.clusterId();
        return own.isEmpty() || own.equals(clusterId);
    }

    private static void call(Consumer<Topology> consumer, Topology topology) {
        try {
            consumer.accept(topology);
        } catch (RuntimeException e) {
            log.error("A consumer of the topology failed at epoch {}", topology.epoch(), e);
        }
    }
}

package io.aitta.orchestrator;

import io.aitta.platform.config.CborMessage;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.AskPattern;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.apache.pekko.cluster.ddata.Key;
import org.apache.pekko.cluster.ddata.LWWRegister;
import org.apache.pekko.cluster.ddata.LWWRegisterKey;
import org.apache.pekko.cluster.ddata.typed.javadsl.DistributedData;
import org.apache.pekko.cluster.ddata.typed.javadsl.Replicator;
import org.apache.pekko.cluster.ddata.typed.javadsl.ReplicatorMessageAdapter;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.util.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Spreads the topology as one register of Distributed Data. The orchestrator writes it to all nodes at once, and gossip
 * brings it to those that missed the write. On each node, this actor passes it on to the {@link TopologyView} and to
 * the copy on disk. A node may skip epochs.
 */
final class TopologyGossip extends AbstractBehavior<TopologyGossip.Message> {
    /** The encoded topology. The register's clock is the epoch, so the newest one wins. */
    private static final Key<LWWRegister<ByteString>> KEY = LWWRegisterKey.create("aitta-topology");

    static final String NAME = "aitta-topology";

    /**
     * How long to wait for all nodes to acknowledge a write. It is short, because it expires whenever any node is down.
     * A timeout does no harm: the write has been sent by then, and is not undone.
     */
    private static final Duration WRITE_TIMEOUT = Duration.ofMillis(10);

    // The pause between two writes to disk. The first write has none, because replicas start only when it is done.
    private static final Duration CACHE_PAUSE = Duration.ofMillis(100);
    private static final Duration CACHE_RETRY = Duration.ofSeconds(1);

    sealed interface Message {}

    /**
     * Sent to every node after each write, to make its replicator notify subscribers at once. Distributed Data
     * otherwise does so only periodically, and until then a client would not see its change at another node.
     */
    record Flush() implements Message, CborMessage {}

    private record Gossiped(Replicator.SubscribeResponse<LWWRegister<ByteString>> response) implements Message {}

    private record Polled(Topology topology) implements Message {}

    private record CacheNow() implements Message {}

    /** @param failure null if the topology is on disk */
    private record Cached(Topology topology, @Nullable Throwable failure) implements Message {}

    private final TopologyView view;
    private final ClusterFile clusterFile;
    private final TimerScheduler<Message> timers;
    private boolean caching;

    static void publish(ActorSystem<?> system, Topology topology) {
        var data = DistributedData.get(system);
        var bytes = ByteString.fromArrayUnsafe(TopologyCodec.encode(topology));
        var register = LWWRegister.create(
                data.selfUniqueAddress(),
                bytes,
                (before, value) -> topology.epoch().value());
        var toAll = new Replicator.WriteAll(WRITE_TIMEOUT);
        CompletionStage<Replicator.UpdateResponse<LWWRegister<ByteString>>> written = AskPattern.ask(
                data.replicator(),
                replyTo -> new Replicator.Update<>(KEY, register, toAll, replyTo, register::merge),
                Duration.ofSeconds(1),
                system.scheduler());
        // Flush even after a timeout. Gossip reaches the nodes that have not acknowledged the write.
        written.whenComplete((response, timeout) -> {
            for (var member : Cluster.get(system).state().getMembers()) {
                String path = member.address() + "/system/" + NAME;
                system.classicSystem().actorSelection(path).tell(new Flush(), null);
            }
        });
    }

    /** Passes a topology from {@link TopologyPoller} to this node's actor, as if it had arrived by gossip. */
    static void adopt(ActorSystem<?> system, Topology topology) {
        system.classicSystem().actorSelection("/system/" + NAME).tell(new Polled(topology), null);
    }

    static Behavior<Message> create(TopologyView view, ClusterFile clusterFile) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> DistributedData.withReplicatorMessageAdapter(
                (ReplicatorMessageAdapter<Message, LWWRegister<ByteString>> replicator) -> {
                    replicator.subscribe(KEY, Gossiped::new);
                    return new TopologyGossip(context, timers, view, clusterFile);
                })));
    }

    private TopologyGossip(
            ActorContext<Message> context, TimerScheduler<Message> timers, TopologyView view, ClusterFile clusterFile) {
        super(context);
        context.setLoggerName(TopologyGossip.class);
        this.timers = timers;
        this.view = view;
        this.clusterFile = clusterFile;
    }

    @Override
    public Receive<Message> createReceive() {
        return newReceiveBuilder()
                .onMessage(Flush.class, flush -> onFlush())
                .onMessage(Gossiped.class, this::onGossiped)
                .onMessage(Polled.class, polled -> onNewTopology(polled.topology()))
                .onMessage(CacheNow.class, now -> onCacheNow())
                .onMessage(Cached.class, this::onCached)
                .build();
    }

    private Behavior<Message> onFlush() {
        DistributedData.get(getContext().getSystem()).replicator().tell(Replicator.flushChanges());
        return this;
    }

    private Behavior<Message> onGossiped(Gossiped gossiped) {
        if (gossiped.response() instanceof Replicator.Changed<LWWRegister<ByteString>> changed) {
            LWWRegister<ByteString> register = changed.get(KEY);
            if (register.timestamp() > view.current().epoch().value()) {
                return onNewTopology(TopologyCodec.decode(register.getValue().toArray()));
            }
        }
        return this;
    }

    private Behavior<Message> onNewTopology(Topology topology) {
        view.offer(topology);
        return caching || timers.isTimerActive(CacheNow.class) && !hasNewPartitions() ? this : onCacheNow();
    }

    /**
     * Whether the current topology has more partitions than the one on disk. It is then written without the usual
     * pause, because requests for a new partition, such as the child of a split, wait until the topology is on disk.
     */
    private boolean hasNewPartitions() {
        return view.current().partitionCount() > view.onDisk().partitionCount();
    }

    private Behavior<Message> onCacheNow() {
        Topology topology = view.current();
        if (caching || topology == view.onDisk()) {
            return this;
        }
        caching = true;
        var blocking = getContext().getSystem().dispatchers().lookup(DispatcherSelector.blocking());
        getContext()
                .pipeToSelf(
                        CompletableFuture.runAsync(() -> clusterFile.cacheTopology(topology), blocking),
                        (done, failure) -> new Cached(topology, failure));
        return this;
    }

    private Behavior<Message> onCached(Cached cached) {
        caching = false;
        if (cached.failure() == null) {
            view.stored(cached.topology());
        } else {
            getContext().getLog().warn("The topology could not be written to disk; trying again", cached.failure());
        }
        timers.startSingleTimer(CacheNow.class, new CacheNow(), cached.failure() == null ? CACHE_PAUSE : CACHE_RETRY);
        return cached.failure() == null && hasNewPartitions() ? onCacheNow() : this;
    }
}

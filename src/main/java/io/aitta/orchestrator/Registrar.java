package io.aitta.orchestrator;

import static java.util.Objects.requireNonNull;

import io.aitta.common.Exceptions;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.RemovedNodeRecord;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.jspecify.annotations.Nullable;

/**
 * Registers its node with the orchestrator, and learns which cluster the node belongs to. It resends its hello until it
 * gets a response, and only occasionally after that. It registers again when the orchestrator has moved, because a new
 * one needs all hellos, when the topology no longer lists this node, and when this node has stored a topology that
 * removes a data directory: a node that rejoins with an empty disk may be waiting until the others have stored that
 * removal.
 *
 * <p>It learns from the welcome and from the topology which nodes hold {@code _meta}, and stores that on disk before
 * notifying the rest of the node.
 */
final class Registrar extends AbstractBehavior<RegistrarMessage> {
    private static final int INTERVAL_FACTOR_WHEN_WELCOMED = 10;
    private static final Duration WRITE_RETRY = Duration.ofSeconds(1);

    private final TimerScheduler<RegistrarMessage> timers;
    private final Orchestrator.Node node;
    // With the maintenance in which the node found itself at its start, which tells the orchestrator of the restart.
    private final NodeInfo info;
    private final String member;
    private final ActorRef<OrchestratorMessage> orchestrator;
    private final Duration helloInterval;
    private final List<AutoCloseable> subscriptions;
    // The record of the cluster that is on disk; empty if the node has never joined one.
    private Optional<KnownCluster> known;
    // The newest record of the cluster; null if there is none. It is on disk too, unless a write is in progress.
    private @Nullable KnownCluster learned;
    // The record of the cluster according to the last topology received; null before the first topology.
    private @Nullable KnownCluster seen;
    private boolean isListed;
    private List<RemovedNodeRecord> removedOnDisk;
    private Optional<NodeId> orchestratorNode;
    private boolean isWriting;
    private boolean isWelcomed;

    /** @param member the address of this actor system */
    static Behavior<RegistrarMessage> create(
            Orchestrator.Node node, String member, ActorRef<OrchestratorMessage> orchestrator, Duration helloInterval) {
        return Behaviors.setup(context -> Behaviors.withTimers(
                timers -> new Registrar(context, timers, node, member, orchestrator, helloInterval)));
    }

    private Registrar(
            ActorContext<RegistrarMessage> context,
            TimerScheduler<RegistrarMessage> timers,
            Orchestrator.Node node,
            String member,
            ActorRef<OrchestratorMessage> orchestrator,
            Duration helloInterval) {
        super(context);
        this.timers = timers;
        this.node = node;
        info = node.info()
                .withMaintenance(node.view().onDisk().node(node.info().id()).flatMap(NodeInfo::maintenance));
        this.member = member;
        this.orchestrator = orchestrator;
        this.helloInterval = helloInterval;
        known = node.clusterFile().knownCluster();
        learned = known.orElse(null);
        orchestratorNode = node.health().oldest();
        removedOnDisk = node.view().onDisk().removed();
        var self = context.getSelf();
        subscriptions = List.of(
                node.health().subscribe(() -> self.tell(new RegistrarMessage.NodesChanged())),
                node.view().subscribe(topology -> self.tell(new RegistrarMessage.TopologySeen(topology))),
                node.view().subscribeOnDisk(topology -> self.tell(new RegistrarMessage.TopologyStored(topology))));
        sayHello();
    }

    @Override
    public Receive<RegistrarMessage> createReceive() {
        return newReceiveBuilder()
                .onMessage(RegistrarMessage.SayHello.class, message -> sayHello())
                .onMessage(RegistrarMessage.Welcome.class, this::onWelcome)
                .onMessage(RegistrarMessage.NodesChanged.class, changed -> onNodesChanged())
                .onMessage(RegistrarMessage.TopologySeen.class, seen -> onTopology(seen.topology()))
                .onMessage(RegistrarMessage.TopologyStored.class, stored -> onStored(stored.topology()))
                .onMessage(RegistrarMessage.MustWait.class, this::onMustWait)
                .onMessage(RegistrarMessage.Remembered.class, this::onRemembered)
                .onMessage(RegistrarMessage.RememberAgain.class, message -> {
                    write();
                    return this;
                })
                .onMessage(
                        RegistrarMessage.JoinRejected.class,
                        message -> rejected(message.reason().name(), message.message()))
                .onSignal(PostStop.class, signal -> {
                    for (AutoCloseable subscription : subscriptions) {
                        subscription.close();
                    }
                    return this;
                })
                .build();
    }

    private Behavior<RegistrarMessage> sayHello() {
        orchestrator.tell(new OrchestratorMessage.Hello(
                info,
                member,
                known,
                node.view().onDisk().epoch().value(),
                getContext().getSelf()));
        timers.startSingleTimer(new RegistrarMessage.SayHello(), helloInterval);
        return this;
    }

    private Behavior<RegistrarMessage> onMustWait(RegistrarMessage.MustWait wait) {
        timers.startSingleTimer(new RegistrarMessage.SayHello(), helloInterval);
        node.onRejoining().accept(Optional.of(wait.why()));
        return this;
    }

    private Behavior<RegistrarMessage> onStored(Topology topology) {
        var before = removedOnDisk;
        removedOnDisk = topology.removed();
        return removedOnDisk.equals(before) ? this : sayHello();
    }

    private Behavior<RegistrarMessage> onWelcome(RegistrarMessage.Welcome welcome) {
        node.onRejoining().accept(Optional.empty());
        timers.startSingleTimer(
                new RegistrarMessage.SayHello(), helloInterval.multipliedBy(INTERVAL_FACTOR_WHEN_WELCOMED));
        KnownCluster cluster = welcome.cluster();
        if (learned == null || !cluster.clusterId().equals(learned.clusterId()) || cluster.isNewerThan(learned)) {
            learn(cluster);
        } else if (!isWelcomed && !isWriting) {
            isWelcomed = true;
            node.onWelcome().accept(learned);
        }
        return this;
    }

    private Behavior<RegistrarMessage> onNodesChanged() {
        var before = orchestratorNode;
        orchestratorNode = node.health().oldest();
        return orchestratorNode.equals(before) ? this : sayHello();
    }

    /** Stores new members of {@code _meta}. A node without a cluster waits for its welcome first. */
    private Behavior<RegistrarMessage> onTopology(Topology topology) {
        if (topology.partition(PartitionId.META).isEmpty()) {
            return this;
        }
        var cluster = KnownCluster.of(topology);
        // If topology epochs were missed, _meta may have moved away and back in between.
        boolean isUnchanged = seen != null
                && cluster.asOf().equals(seen.asOf().next())
                && cluster.meta().equals(seen.meta());
        seen = cluster;
        if (!isUnchanged && learned != null && cluster.isNewerThan(learned)) {
            learn(cluster);
        }
        boolean wasListed = isListed;
        isListed = topology.node(node.info().id())
                .filter(listed -> listed.incarnation().equals(node.info().incarnation()) && !listed.hasLostDisk())
                .isPresent();
        return wasListed && !isListed ? sayHello() : this;
    }

    private void learn(KnownCluster cluster) {
        learned = cluster;
        if (!isWriting) {
            write();
        }
    }

    /** Writes {@link #learned} to disk. Writes are serialized, so that an older record never overwrites a newer one. */
    private void write() {
        isWriting = true;
        KnownCluster cluster = requireNonNull(learned);
        var blocking = getContext().getSystem().dispatchers().lookup(DispatcherSelector.blocking());
        getContext()
                .pipeToSelf(
                        CompletableFuture.runAsync(() -> node.clusterFile().remember(cluster), blocking),
                        (done, failure) -> new RegistrarMessage.Remembered(cluster, failure));
    }

    private Behavior<RegistrarMessage> onRemembered(RegistrarMessage.Remembered message) {
        if (message.failure() != null) {
            return cannotRemember(message.failure());
        }
        isWriting = false;
        isWelcomed = true;
        known = Optional.of(message.cluster());
        node.onWelcome().accept(message.cluster());
        if (learned != message.cluster()) {
            write();
        }
        return this;
    }

    /**
     * Retries after a disk error, because the disk may only be temporarily full. Other failures are fatal: the files
     * are corrupt or belong to another cluster.
     */
    private Behavior<RegistrarMessage> cannotRemember(Throwable thrown) {
        Throwable failure =
                thrown instanceof CompletionException && thrown.getCause() != null ? thrown.getCause() : thrown;
        if (!(failure instanceof UncheckedIOException)) {
            return rejected("CANNOT_REMEMBER", Exceptions.messageOf(failure));
        }
        getContext().getLog().warn("{}; trying again", failure.getMessage());
        timers.startSingleTimer(new RegistrarMessage.RememberAgain(), WRITE_RETRY);
        return this;
    }

    private Behavior<RegistrarMessage> rejected(String reason, String message) {
        node.onRejected().accept(reason, message);
        return Behaviors.stopped();
    }
}

package io.aitta.orchestrator;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.OrchestratorMessage.Hello;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.host.CriticalActors;
import io.aitta.partition.replica.requests.PartitionAccess;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.proto.record.v1.NodeQuery;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.Starvation;
import io.aitta.topology.reconciler.Reconciler;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.SupervisorStrategy;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.ReceiveBuilder;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.ClusterSingleton;
import org.apache.pekko.cluster.typed.SingletonActor;
import org.slf4j.Logger;

/**
 * The cluster singleton that alone changes the topology. Its durable state is only in {@code _meta}, so the next
 * singleton can continue. Two singletons at the same time do no harm, because each change is a compare-and-set on the
 * topology epoch.
 *
 * <pre>
 * Discovering --(the cluster is known)--> Loading --(the topology is read or written)--> Active
 * </pre>
 *
 * <p>In {@link DiscoveringOrchestrator}, it learns from the nodes which cluster they belong to. In
 * {@link LoadingOrchestrator}, it reads the topology from {@code _meta}, and retries until {@code _meta} responds. If
 * there is no topology yet, it writes the first epoch. In {@link ActiveOrchestrator}, it changes the topology. Until
 * then, requests for changes wait in a bounded queue.
 *
 * <p>{@link #start} also starts the rest of this package on a node.
 */
public final class Orchestrator {
    private static final String SINGLETON = "aitta-orchestrator";
    private static final Duration TICK = Duration.ofMillis(100);

    private Orchestrator() {}

    /**
     * The parts of the node that the orchestrator uses.
     *
     * @param view from {@link TopologyView#start}
     * @param agents sends commands and queries to the replicas of any node
     * @param access reaches {@code _meta}; used only after the node has joined the cluster, or if it remembers its
     *     cluster
     * @param onWelcome called with the cluster when this node belongs to it and has stored this on its disk, and again
     *     when the members of {@code _meta} have changed. Called on an actor's thread, so it must not block
     * @param onRejoining called with the reason why this node's new data directory cannot be registered yet, and with
     *     an empty value when the node is welcomed; must not block
     * @param onRejected called at most once, with a stable reason code and a human-readable message; the node must then
     *     stop
     */
    public record Node(
            NodeInfo info,
            ClusterFile clusterFile,
            TopologyView view,
            ClusterHealth health,
            PartitionAccess access,
            SplitVeto splitVeto,
            NodeAgentClient agents,
            Consumer<KnownCluster> onWelcome,
            Consumer<Optional<String>> onRejoining,
            BiConsumer<String, String> onRejected) {}

    /** Registers this node in the cluster, and makes it a candidate to run the orchestrator. */
    public static OrchestratorClient start(ActorSystem<?> system, OrchestratorSettings settings, Node node) {
        Behavior<OrchestratorMessage> supervised = Behaviors.supervise(create(
                        settings,
                        node,
                        () -> newDecider(settings),
                        topology -> TopologyGossip.publish(system, topology)))
                .onFailure(SupervisorStrategy.restartWithBackoff(
                        settings.retryAfter(), settings.retryAfter().multipliedBy(50), 0.2));
        var orchestrator = ClusterSingleton.get(system)
                .init(SingletonActor.of(supervised, SINGLETON).withStopMessage(new OrchestratorMessage.Stop()));
        String member = Cluster.get(system).selfMember().address().toString();
        CriticalActors.start(
                system,
                Registrar.create(node, member, orchestrator, settings.helloInterval()),
                "aitta-registrar",
                Props.empty());
        var reporter = CriticalActors.start(
                system, PrimaryReporter.create(node.view(), orchestrator), "aitta-primary-reporter", Props.empty());
        var meta = metaStore(node, settings);
        var poller = new TopologyPoller(
                node.info().id(), node.health(), node.view(), meta, newer -> TopologyGossip.adopt(system, newer));
        system.scheduler()
                .scheduleWithFixedDelay(
                        TopologyPoller.INTERVAL, TopologyPoller.INTERVAL, poller::poll, system.executionContext());
        return new OrchestratorClient(system, orchestrator, reporter, node.view(), meta);
    }

    /** Keeps confirming this node's users. */
    public static void confirmUsers(
            ActorSystem<?> system, OrchestratorSettings settings, Node node, UserConfirmer users) {
        var sources = new UserConfirmer.Sources(
                metaStore(node, settings)::headIfAvailable,
                topology -> node.agents()
                        .statuses(
                                UserConfirmer.nodesThatCount(topology).stream()
                                        .filter(node.health().up()::contains)
                                        .toList(),
                                any -> NodeQuery.getDefaultInstance(),
                                settings.writeTimeout())
                        .thenApply(reports -> reports.values().stream()
                                .map(NodeReport::getAppliedEpoch)
                                .toList()));
        system.scheduler()
                .scheduleWithFixedDelay(
                        Duration.ZERO, UserConfirmer.TICK, () -> users.tick(sources), system.executionContext());
    }

    private static MetaStore metaStore(Node node, OrchestratorSettings settings) {
        long timeoutNanos = settings.writeTimeout().toNanos();
        return new MetaStore(
                node.access(), () -> timeoutNanos * (node.health().isAnyStarved() ? Starvation.SLOWDOWN : 1));
    }

    private static ReconcilerLoop.Decider newDecider(OrchestratorSettings settings) {
        var reconciler = new Reconciler(settings.reconciler());
        return (topology, up, unhealthy, usage, reports, nowNanos, wallMillis) -> {
            reconciler.setRepairAfter(settings.repairAfterNanos().getAsLong());
            return reconciler.decide(topology, up, unhealthy, usage, reports, nowNanos, wallMillis);
        };
    }

    /**
     * @param newDecider creates a new reconciler
     * @param outlet publishes new topologies
     */
    static Behavior<OrchestratorMessage> create(
            OrchestratorSettings settings,
            Node node,
            Supplier<ReconcilerLoop.Decider> newDecider,
            Consumer<Topology> outlet) {
        return Behaviors.setup(context -> Behaviors.withTimers(timers -> {
            context.setLoggerName(Orchestrator.class);
            timers.startTimerWithFixedDelay(new OrchestratorMessage.Tick(), TICK);
            return new DiscoveringOrchestrator(new SharedState(context, timers, settings, node, newDecider, outlet));
        }));
    }

    /** The state and the services that all phases share. */
    static final class SharedState {
        final ActorContext<OrchestratorMessage> context;
        final TimerScheduler<OrchestratorMessage> timers;
        final OrchestratorSettings settings;
        final MetaStore meta;
        final SplitSeals splitSeals;
        /** The cluster's time, in Unix milliseconds. */
        final LongSupplier nowMillis;

        final TopologyView view;
        final NodeId self;
        final ClusterHealth health;
        final NodeAgentClient agents;
        final Supplier<ReconcilerLoop.Decider> newDecider;
        final Consumer<Topology> outlet;
        final ChangeQueue queue;
        final DuplicateDetector duplicates;
        // The last hello of each node until the orchestrator is active, in the order in which the nodes first came.
        // Limited by the number of nodes.
        final Map<NodeId, Hello> hellos = new LinkedHashMap<>();

        SharedState(
                ActorContext<OrchestratorMessage> context,
                TimerScheduler<OrchestratorMessage> timers,
                OrchestratorSettings settings,
                Node node,
                Supplier<ReconcilerLoop.Decider> newDecider,
                Consumer<Topology> outlet) {
            this.context = context;
            this.timers = timers;
            this.settings = settings;
            this.newDecider = newDecider;
            this.outlet = outlet;
            meta = metaStore(node, settings);
            splitSeals = new SplitSeals(node.splitVeto());
            nowMillis = node.access()::nowMillis;
            view = node.view();
            self = node.info().id();
            health = node.health();
            agents = node.agents();
            queue = new ChangeQueue(settings.maxQueued());
            duplicates = new DuplicateDetector(health, settings.duplicateGrace().toNanos());
        }

        /** @param stage a stage that never fails */
        <T> void pipeToSelf(CompletionStage<T> stage, Function<T, OrchestratorMessage> message) {
            context.pipeToSelf(stage, (result, failure) -> message.apply(result));
        }

        void retryLater() {
            timers.startSingleTimer(new OrchestratorMessage.RetryNow(), settings.retryAfter());
        }

        static void reject(Hello hello, ErrorReason reason, String message) {
            hello.replyTo().tell(new RegistrarMessage.JoinRejected(reason, message));
        }

        /**
         * Rejects a node that belongs to another cluster.
         *
         * @return whether the node was rejected
         */
        static boolean rejectForeign(Hello hello, KnownCluster cluster) {
            NodeInfo node = hello.node();
            String other = hello.known().map(KnownCluster::clusterId).orElse(cluster.clusterId());
            if (!other.equals(cluster.clusterId())) {
                reject(hello, ErrorReason.OTHER_CLUSTER, Rejection.otherCluster(node.id(), other, cluster.clusterId()));
                return true;
            }
            return false;
        }
    }

    /** The common behavior of all phases. */
    abstract static class Phase extends AbstractBehavior<OrchestratorMessage> {
        final SharedState shared;

        Phase(SharedState shared) {
            super(shared.context);
            this.shared = shared;
        }

        /** Handles the hello of a node whose id no other process uses. */
        abstract Behavior<OrchestratorMessage> onHello(Hello hello);

        abstract Behavior<OrchestratorMessage> onTick();

        Logger log() {
            return getContext().getLog();
        }

        /** Why waiting changes cannot be made yet. */
        abstract String whyWaiting();

        abstract ReceiveBuilder<OrchestratorMessage> handlers(ReceiveBuilder<OrchestratorMessage> builder);

        @Override
        public final Receive<OrchestratorMessage> createReceive() {
            return handlers(newReceiveBuilder())
                    .onMessage(Hello.class, this::onAnyHello)
                    .onMessage(OrchestratorMessage.Change.class, change -> {
                        shared.queue.offer(change, System.nanoTime());
                        return this;
                    })
                    .onMessage(OrchestratorMessage.Tick.class, tick -> {
                        shared.queue.rejectLate(System.nanoTime(), whyWaiting());
                        return onTick();
                    })
                    .onMessage(OrchestratorMessage.Stop.class, stop -> Behaviors.stopped())
                    // These are messages of an earlier phase, and reports that come too early. Their senders repeat
                    // them.
                    .onAnyMessage(message -> this)
                    .build();
        }

        private Behavior<OrchestratorMessage> onAnyHello(Hello hello) {
            // The members may change meanwhile, so the older process is looked up only once.
            var olderProcess = shared.duplicates.olderProcess(hello);
            var verdict = shared.duplicates.judge(hello, olderProcess, System.nanoTime());
            if (verdict == DuplicateDetector.Verdict.UNIQUE) {
                return onHello(hello);
            }
            if (verdict == DuplicateDetector.Verdict.DUPLICATE) {
                SharedState.reject(
                        hello,
                        ErrorReason.NODE_ID_IN_USE,
                        "node " + hello.node().id() + " is already running at "
                                + olderProcess.orElseThrow().endpoint()
                                + "; stop it first, or start this one with another data directory and --node-id");
            }
            return this;
        }
    }
}

package io.aitta.orchestrator;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.MetaStore.Loaded;
import io.aitta.orchestrator.MetaStore.Written;
import io.aitta.orchestrator.Orchestrator.Phase;
import io.aitta.orchestrator.Orchestrator.SharedState;
import io.aitta.orchestrator.OrchestratorMessage.Hello;
import io.aitta.proto.v1.CreateTableRequest;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.membership.KnownCluster;
import io.aitta.topology.membership.KnownCluster.MetaMember;
import io.aitta.topology.rules.Decision;
import io.aitta.topology.rules.RejoinRules;
import io.aitta.topology.rules.TopologyState;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ReceiveBuilder;
import org.jspecify.annotations.Nullable;

/**
 * The phase in which the orchestrator reads the topology from {@code _meta}, retrying until it succeeds. If
 * {@code _meta} is empty, it writes the first epoch: the nodes, {@code _meta} itself, and the table {@code default}. In
 * a cluster that was forced from a survivor, it writes that node's topology instead. It welcomes the members of
 * {@code _meta} already in this phase, because they start their replicas of {@code _meta} only after the welcome.
 */
final class LoadingOrchestrator extends Phase {
    private static final String FIRST_TABLE = "default";

    private KnownCluster cluster;
    // The first topology; null until this orchestrator begins to write it.
    private @Nullable Topology initial;
    private String obstacle = "the topology is being read";

    LoadingOrchestrator(SharedState shared, KnownCluster cluster) {
        super(shared);
        this.cluster = cluster;
        // Validate each node again, because some may belong to another cluster.
        var unchecked = List.copyOf(shared.hellos.values());
        shared.hellos.clear();
        unchecked.forEach(this::onHello);
        load();
    }

    @Override
    ReceiveBuilder<OrchestratorMessage> handlers(ReceiveBuilder<OrchestratorMessage> builder) {
        return builder.onMessage(OrchestratorMessage.LoadFinished.class, finished -> onLoaded(finished.loaded()))
                .onMessage(
                        OrchestratorMessage.RecentFinished.class,
                        finished -> onRecent(finished.topology(), finished.recent()))
                .onMessage(OrchestratorMessage.WriteFinished.class, finished -> onWritten(finished.written()))
                .onMessage(OrchestratorMessage.RetryNow.class, retry -> {
                    load();
                    return this;
                });
    }

    @Override
    String whyWaiting() {
        return obstacle;
    }

    @Override
    Behavior<OrchestratorMessage> onTick() {
        return this;
    }

    @Override
    Behavior<OrchestratorMessage> onHello(Hello hello) {
        // Use the newest known list of the members of _meta. An older list could make the orchestrator ignore a current
        // member.
        boolean knowsBetter =
                hello.known().filter(known -> known.isNewerThan(cluster)).isPresent();
        KnownCluster newest = knowsBetter ? hello.known().get() : cluster;
        if (SharedState.rejectForeign(hello, newest)) {
            shared.hellos.remove(hello.node().id());
            return this;
        }
        if (newest.meta().stream().anyMatch(member -> member.isReplacedBy(hello.node()))) {
            hello.replyTo()
                    .tell(new RegistrarMessage.MustWait(
                            RejoinRules.withoutMeta(hello.node().id())));
            return this;
        }
        shared.hellos.put(hello.node().id(), hello);
        if (knowsBetter) {
            cluster = newest;
            log().info(
                            "Node {} has a newer list of the nodes that hold _meta: {}",
                            hello.node().id(),
                            cluster);
            shared.hellos.values().forEach(this::welcomeEarly);
        } else {
            welcomeEarly(hello);
        }
        return this;
    }

    /**
     * Welcomes a node before the topology is known, and so tells it which nodes hold {@code _meta}. Our own node always
     * needs this, because the topology is read through it.
     */
    private void welcomeEarly(Hello hello) {
        boolean isOurs = hello.replyTo().path().address().hasLocalScope();
        if (isOurs
                || hello.known().isPresent()
                || cluster.metaMembers().contains(hello.node().id())) {
            hello.replyTo().tell(new RegistrarMessage.Welcome(cluster));
        }
    }

    private void load() {
        shared.pipeToSelf(shared.meta.load(), OrchestratorMessage.LoadFinished::new);
    }

    private Behavior<OrchestratorMessage> onLoaded(Loaded loaded) {
        if (loaded instanceof Loaded.Found found) {
            if (found.topology().clusterId().equals(cluster.clusterId())) {
                shared.pipeToSelf(
                        shared.meta.recent(found.topology().epoch()),
                        recent -> new OrchestratorMessage.RecentFinished(found.topology(), recent));
                return this;
            }
            return retryLater("_meta holds the topology of cluster "
                    + found.topology().clusterId() + ", but the nodes remember " + cluster.clusterId());
        }
        if (loaded instanceof Loaded.Failed failed) {
            return retryLater("_meta cannot be read (" + failed.message() + ")");
        }
        Invariant.checkKind(loaded, loaded instanceof Loaded.Absent);
        Topology own = shared.view.current();
        if (own.clusterId().equals(cluster.clusterId())
                && !own.formerClusterIds().isEmpty()) {
            return writeFirst(new Decision.Changed(
                    own, List.of("cluster " + own.clusterId() + " was forced from the data of " + survivors(own))));
        }
        return cluster.asOf().equals(Epoch.ZERO)
                ? bootstrap()
                : retryLater("_meta is empty, and this node has no topology of its cluster; restart this node");
    }

    private static String survivors(Topology forced) {
        var ids = forced.nodes().stream()
                .filter(NodeInfo::hasAddress)
                .map(node -> node.id().value())
                .toList();
        return (ids.size() == 1 ? "node " : "nodes ") + String.join(", ", ids);
    }

    private Behavior<OrchestratorMessage> onRecent(Topology topology, Optional<RecentRequests> recent) {
        return recent.isPresent()
                ? new ActiveOrchestrator(shared, topology, recent.get())
                : retryLater("the last epochs cannot be read from _meta");
    }

    private Behavior<OrchestratorMessage> bootstrap() {
        List<NodeId> missing = cluster.meta().stream()
                .map(MetaMember::node)
                .filter(member -> !shared.hellos.containsKey(member))
                .toList();
        if (!missing.isEmpty() || shared.hellos.size() < shared.settings.expectNodes()) {
            return retryLater("the creation of the cluster was not finished; waiting for "
                    + (missing.isEmpty()
                            ? shared.settings.expectNodes() + " nodes"
                            : missing.stream().map(NodeId::value).collect(Collectors.joining(", "))));
        }
        List<NodeInfo> nodes = shared.hellos.values().stream().map(Hello::node).toList();
        int partitions = shared.settings.firstTablePartitions();
        var firstTable = CreateTableRequest.newBuilder()
                .setName(FIRST_TABLE)
                .setPartitions(partitions)
                .setSinglePartition(partitions == 1)
                .build();
        var command = new TopologyCommand.BootstrapCluster(
                cluster.clusterId(),
                nodes,
                cluster.metaMembers(),
                shared.settings.metaReplicas(),
                firstTable,
                shared.settings.defaultReplicas());
        return writeFirst((Decision.Changed) TopologyState.decide(Topology.EMPTY, command));
    }

    private Behavior<OrchestratorMessage> writeFirst(Decision.Changed decision) {
        initial = decision.next();
        var change = MetaStore.record(decision, RecentRequests.changeId(), shared.nowMillis.getAsLong());
        shared.pipeToSelf(shared.meta.begin(change, initial), OrchestratorMessage.WriteFinished::new);
        return this;
    }

    private Behavior<OrchestratorMessage> onWritten(Written written) {
        if (initial == null) {
            // The write began before this actor was restarted.
            return this;
        }
        if (written instanceof Written.Done) {
            return new ActiveOrchestrator(shared, initial, new RecentRequests());
        }
        // This write or another orchestrator's may have succeeded. Read again to find out.
        return retryLater("the first epoch could not be written (" + written + ")");
    }

    private Behavior<OrchestratorMessage> retryLater(String what) {
        if (!what.equals(obstacle)) {
            obstacle = what;
            log().info("The orchestrator cannot begin yet: {}", what);
        }
        shared.retryLater();
        return this;
    }
}

package io.aitta.orchestrator;

import io.aitta.common.Invariant;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.Orchestrator.Phase;
import io.aitta.orchestrator.Orchestrator.SharedState;
import io.aitta.orchestrator.OrchestratorMessage.Hello;
import io.aitta.topology.membership.Bootstrap;
import io.aitta.topology.membership.KnownCluster;
import java.util.Set;
import java.util.UUID;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ReceiveBuilder;
import org.jspecify.annotations.Nullable;

/**
 * The phase in which the orchestrator discovers its cluster. Each node reports the cluster that it remembers, and
 * {@link Bootstrap} decides whether to continue that cluster or to create a new one.
 */
final class DiscoveringOrchestrator extends Phase {
    // When a node first reported a previous cluster; null until then.
    private @Nullable Long firstMemoryNanos;

    DiscoveringOrchestrator(SharedState shared) {
        super(shared);
    }

    @Override
    ReceiveBuilder<OrchestratorMessage> handlers(ReceiveBuilder<OrchestratorMessage> builder) {
        return builder;
    }

    @Override
    String whyWaiting() {
        var missing = Bootstrap.missing(
                shared.settings.seeds(),
                shared.hellos.values().stream().map(Hello::node).toList());
        return "the cluster is not complete yet: "
                + (missing.isEmpty()
                        ? shared.hellos.size() + " of at least " + shared.settings.expectNodes() + " nodes have come"
                        : "it begins when all nodes listed in --seeds are running, and " + String.join(", ", missing)
                                + " is missing");
    }

    @Override
    Behavior<OrchestratorMessage> onHello(Hello hello) {
        shared.hellos.put(hello.node().id(), hello);
        if (firstMemoryNanos == null && hello.known().isPresent()) {
            firstMemoryNanos = System.nanoTime();
        }
        return decide();
    }

    @Override
    Behavior<OrchestratorMessage> onTick() {
        return decide();
    }

    private Behavior<OrchestratorMessage> decide() {
        boolean waitedLongEnough = firstMemoryNanos != null
                && System.nanoTime() - firstMemoryNanos
                        >= shared.settings.settle().toNanos();
        Set<NodeId> present = shared.health.up();
        var verdict = Bootstrap.decide(
                shared.hellos.values().stream()
                        .map(hello -> new Bootstrap.Introduction(hello.node(), hello.known()))
                        .toList(),
                present,
                shared.settings.seeds(),
                shared.settings.expectNodes(),
                shared.settings.metaReplicas(),
                waitedLongEnough);
        if (verdict instanceof Bootstrap.Verdict.Join join) {
            log().info("This is cluster {}", join.cluster().clusterId());
            return new LoadingOrchestrator(shared, join.cluster());
        }
        // Nodes that wait to rejoin remember no cluster, but may have received a topology. A cluster exists then, so
        // none is created.
        if (verdict instanceof Bootstrap.Verdict.CreateCluster create
                && shared.view.current().clusterId().isEmpty()) {
            shared.hellos.keySet().retainAll(present);
            var cluster = new KnownCluster(UUID.randomUUID().toString(), create.meta());
            log().info(
                            "The nodes {} are bootstrapping the new cluster {}; its topology will be stored on {}",
                            shared.hellos.keySet(),
                            cluster.clusterId(),
                            cluster.metaMembers());
            return new LoadingOrchestrator(shared, cluster);
        }
        Invariant.checkKind(
                verdict,
                verdict instanceof Bootstrap.Verdict.Wait || verdict instanceof Bootstrap.Verdict.CreateCluster);
        return this;
    }
}

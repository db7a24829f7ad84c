package io.aitta.topology.membership;

import static io.aitta.sim.World.MILLI;

import com.google.protobuf.ByteString;
import io.aitta.common.NodeId;
import io.aitta.orchestrator.FailoverAgent.Directory;
import io.aitta.orchestrator.FailoverAgent.Held;
import io.aitta.orchestrator.FailoverAgent.Holdings;
import io.aitta.orchestrator.RegionFailover;
import io.aitta.orchestrator.RegionFailover.Outcome;
import io.aitta.proto.v1.FailOverRequest;
import io.aitta.topology.Epoch;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCodec;
import io.aitta.topology.membership.JoinerWorld.Run;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * Runs the real {@link RegionFailover} on a node of a {@link JoinerWorld}. It stands for {@code FailoverCalls} and
 * {@code FailoverAgent}. Each request and each response is a message, so a fault can interrupt a failover at any step.
 */
record FailoverModel(JoinerWorld world, Run run) implements RegionFailover.Environment {
    /** Does what {@code aitta region failover} does. The result never completes if the node exits first. */
    CompletableFuture<Outcome> command(String region) {
        var failover = new RegionFailover(() -> run.machine.topology, this);
        var request = FailOverRequest.newBuilder().setRegion(region);
        return failover.run(request.setDryRun(true).build())
                .thenCompose(plan -> plan instanceof Outcome.Done done
                                && done.response().getClusterId().isEmpty()
                        ? failover.run(request.setDryRun(false)
                                .setAcceptLoss(true)
                                .setClusterId(done.response().getFormerClusterId())
                                .build())
                        : CompletableFuture.completedFuture(plan))
                .toCompletableFuture();
    }

    @Override
    public boolean isRunning(NodeId node) {
        Machine machine = world.machines.get(node.value());
        return machine != null && machine.run != null && (machine.run == run || world.pekko.hasLink(run, machine.run));
    }

    @Override
    public boolean mayContact(String clusterEndpoint) {
        return true;
    }

    @Override
    public CompletionStage<Optional<Holdings>> holdingsOf(NodeInfo node, Epoch known) {
        return run.isUp && !isRunning(node.id())
                ? CompletableFuture.completedFuture(Optional.empty())
                : call(node, asked -> world.bug.reported(holdings(asked, known), asked));
    }

    private static Holdings holdings(Run asked, Epoch known) {
        Machine machine = asked.machine;
        return new Holdings(
                false,
                machine.ends(asked.isUp).entrySet().stream()
                        .map(end -> new Held(end.getKey(), end.getValue()))
                        .toList(),
                machine.topology.epoch().isNewerThan(known)
                        ? ByteString.copyFrom(TopologyCodec.encode(machine.topology))
                        : ByteString.EMPTY,
                successorOf(machine),
                !asked.isVoting(),
                new Directory(machine.incarnation, machine.cluster()));
    }

    @Override
    public CompletionStage<Optional<String>> adopt(NodeInfo node, Topology successor) {
        return call(node, asked -> {
            world.adopt(asked, successor);
            return successorOf(asked.machine);
        });
    }

    private static String successorOf(Machine machine) {
        return machine.successor == null ? "" : machine.successor.clusterId();
    }

    private <A> CompletionStage<Optional<A>> call(NodeInfo node, Function<Run, A> handler) {
        var result = new CompletableFuture<Optional<A>>();
        world.send(run, node.message().getClusterEndpoint(), asked -> {
            A response = handler.apply(asked);
            world.send(asked, TestClusters.addressOf(run.machine.name), caller -> {
                if (caller == run) {
                    result.complete(Optional.of(response));
                }
            });
        });
        world.after(10_000 * MILLI, run, () -> result.complete(Optional.empty()));
        return result;
    }

    @Override
    public long uptimeMillis() {
        return (world.now() - run.startedAt) / MILLI;
    }

    @Override
    public long nowMillis() {
        return world.now() / MILLI;
    }

    @Override
    public String newClusterId() {
        return world.newClusterId();
    }
}

package io.aitta.node;

import io.aitta.common.NodeId;
import io.aitta.node.Lifecycle.End;
import io.aitta.orchestrator.ClusterJoiner;
import io.aitta.orchestrator.FailoverAgent;
import io.aitta.platform.security.BindAddressValidator;
import io.aitta.topology.Topology;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Acts on what the {@link ClusterJoiner} finds out while the node looks for its cluster, mostly by stopping or
 * restarting the node.
 *
 * @param ownHost the host name under which other nodes reach this node
 * @param forcing present if the node is to force a new cluster
 * @param onWaiting gets the reason why the node has not joined yet
 * @param onFence gets the reason why the node is fenced; empty when the fence is lifted
 */
record JoinListener(
        String ownHost,
        Lifecycle lifecycle,
        ClusterLink cluster,
        Optional<ForcedRecovery> forcing,
        FailoverAgent failover,
        BooleanSupplier nodeHasData,
        Consumer<String> onWaiting,
        Consumer<Optional<String>> onFence)
        implements ClusterJoiner.Listener {
    @Override
    public void waits(String why) {
        onWaiting.accept(why);
    }

    @Override
    public void setFence(Optional<String> why) {
        onFence.accept(why);
    }

    @Override
    public void found(NodeId member, String host, int replicationPort) {
        cluster.peers().introduceTo(member, host, replicationPort);
    }

    @Override
    public void mustRestart() {
        lifecycle.leave(new End.Restart("most of the other nodes have formed the cluster elsewhere"));
    }

    @Override
    public void unreachableFrom(String seed) {
        rejected(BindAddressValidator.unreachableFrom(ownHost, List.of(seed)));
    }

    @Override
    public void rejected(String message) {
        forcing.ifPresent(ForcedRecovery::disable);
        lifecycle.leave(new End.Rejected(message));
    }

    @Override
    public boolean hasData() {
        return nodeHasData.getAsBoolean();
    }

    @Override
    public boolean isLinked(NodeId node, long process) {
        return cluster.monitor().linkedProcess(node).equals(OptionalLong.of(process));
    }

    @Override
    public void mayForce() {
        lifecycle.leave(new End.Restart(
                "no other node with data has responded, and it forces a new cluster",
                storage ->
                        forcing.orElseThrow().force(storage, cluster.addresses().contacts())));
    }

    @Override
    public boolean adopt(Topology successor) {
        return failover.adopt(successor);
    }

    @Override
    public void mustForgetCluster() {
        lifecycle.leave(new End.Restart(
                "the cluster that it has waited for was replaced by a new one", NodeStorage::forgetCluster));
    }
}

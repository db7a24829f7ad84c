package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.topology.Topology;
import java.util.Set;

/** A state of the balancer's simulator, for tests of what shows a cluster: 100 nodes, of which 4 are new and 1 has failed. */
public record LargeCluster(Topology topology, Set<NodeId> down, ClusterUsage usage, int planned, String balance) {
    public static LargeCluster simulate() {
        var world = new SkewedTables(2, 96, true);
        world.noise = 0.1;
        world.grow(6 * SkewedTables.STEPS_PER_HOUR);
        world.run(SkewedTables.STEPS_PER_HOUR);
        world.join(4);
        world.cores.compute("t3", (table, cores) -> cores + 30);
        world.cluster.down.add(new NodeId("n41"));
        world.run(1);
        var cluster = world.cluster;
        return new LargeCluster(
                cluster.topology, cluster.down, world.usage(), cluster.actions.planned(), cluster.actions.balance());
    }
}

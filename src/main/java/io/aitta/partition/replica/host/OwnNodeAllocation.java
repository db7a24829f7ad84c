package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth;
import java.util.Map;
import java.util.Set;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.cluster.sharding.ShardCoordinator;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.dispatch.Futures;
import scala.collection.immutable.IndexedSeq;
import scala.concurrent.Future;

/**
 * Allocates each node's shard to that node, and never moves it, because a replica's data is on its node. While the node
 * is down, the allocation never completes, and Cluster Sharding retries.
 */
final class OwnNodeAllocation extends ShardCoordinator.AbstractShardAllocationStrategy {
    private final ActorSystem<?> system;
    private final ClusterHealth health;

    OwnNodeAllocation(ActorSystem<?> system, ClusterHealth health) {
        this.system = system;
        this.health = health;
    }

    @Override
    public Future<ActorRef> allocateShard(
            ActorRef requester, String shardId, Map<ActorRef, IndexedSeq<String>> allocations) {
        var self = Cluster.get(system).selfMember().address();
        var address = health.addressOf(new NodeId(shardId));
        for (var region : allocations.keySet()) {
            // The reference to a local region has no address.
            Address of =
                    region.path().address().hasGlobalScope() ? region.path().address() : self;
            if (address.isPresent() && address.get().equals(of.toString())) {
                return Futures.successful(region);
            }
        }
        // Never complete the future. Failing it would log an error for every request to a temporarily unavailable node.
        return Futures.<ActorRef>promise().future();
    }

    @Override
    public Future<Set<String>> rebalance(
            Map<ActorRef, IndexedSeq<String>> allocations, Set<String> rebalanceInProgress) {
        return Futures.successful(Set.of());
    }
}

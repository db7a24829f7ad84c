package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.platform.health.ClusterHealth;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.Address;
import org.apache.pekko.cluster.sharding.ShardCoordinator;
import org.apache.pekko.dispatch.Futures;
import scala.collection.immutable.IndexedSeq;
import scala.concurrent.Future;

/**
 * Allocates each node's shard to that node, and never moves it, because a replica's data is on its node. While the node
 * is down, the allocation never completes, and Cluster Sharding retries.
 *
 * <p>The shard goes only to the region that requests it, because an address does not identify a region. The coordinator
 * watches a region only after it has stored the region's registration. If the node is removed in between, the coordinator
 * never learns that the region has stopped, and lists it beside the region of the restarted node, at the same address.
 */
final class OwnNodeAllocation extends ShardCoordinator.AbstractShardAllocationStrategy {
    private final Address self;
    private final ClusterHealth health;

    /** @param self the address of this actor system */
    OwnNodeAllocation(Address self, ClusterHealth health) {
        this.self = self;
        this.health = health;
    }

    @Override
    public Future<ActorRef> allocateShard(
            ActorRef requester, String shardId, Map<ActorRef, IndexedSeq<String>> allocations) {
        // The reference to a local region has no address.
        Address of =
                requester.path().address().hasGlobalScope() ? requester.path().address() : self;
        if (allocations.containsKey(requester)
                && health.addressOf(new NodeId(shardId)).equals(Optional.of(of.toString()))) {
            return Futures.successful(requester);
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

package io.aitta.topology.reconciler;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.GroupStatus;
import io.aitta.raft.LogIndex;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.Epoch;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Builds the report of a group by its primary. The group is healthy unless a method changes that. The first voter is
 * the primary, in term 7.
 */
final class Groups {
    static final Term TERM = new Term(7);
    private static final LogIndex LAST = new LogIndex(1000);

    private final PartitionId partition;
    private NodeId primary;
    private final List<NodeId> voters;
    private List<NodeId> learners = List.of();
    private final Set<NodeId> unreachable = new HashSet<>();
    private final Set<NodeId> needsSnapshot = new HashSet<>();
    private final Set<NodeId> lagging = new HashSet<>();
    private final Set<NodeId> reconnected = new HashSet<>();
    private boolean serving = true;
    private boolean transferring;
    private boolean settled = true;
    private long epoch = Long.MAX_VALUE;

    private Groups(PartitionId partition, List<NodeId> voters) {
        this.partition = partition;
        this.voters = voters;
        this.primary = voters.get(0);
    }

    static Groups group(PartitionId partition, String... voters) {
        return new Groups(partition, ids(voters));
    }

    Groups learners(String... nodes) {
        learners = ids(nodes);
        return this;
    }

    Groups primary(String node) {
        primary = new NodeId(node);
        return this;
    }

    Groups unreachable(String... nodes) {
        unreachable.addAll(ids(nodes));
        return this;
    }

    Groups needsSnapshot(String... nodes) {
        needsSnapshot.addAll(ids(nodes));
        return this;
    }

    /** These nodes have a complete snapshot, but lack many of the entries that were written since. */
    Groups lagging(String... nodes) {
        lagging.addAll(ids(nodes));
        return this;
    }

    Groups reconnected(String... nodes) {
        reconnected.addAll(ids(nodes));
        return this;
    }

    Groups notServing() {
        serving = false;
        return this;
    }

    Groups transferring() {
        transferring = true;
        return this;
    }

    Groups unsettled() {
        settled = false;
        return this;
    }

    Groups atEpoch(Epoch known) {
        epoch = known.value();
        return this;
    }

    PartitionReport report() {
        Map<NodeId, GroupStatus.Peer> peers = new HashMap<>();
        Stream.concat(voters.stream(), learners.stream())
                .filter(node -> !node.equals(primary))
                .forEach(node -> peers.put(node, peer(node)));
        return new PartitionReport(
                partition,
                primary,
                TERM,
                serving,
                transferring,
                settled,
                null,
                LAST,
                LAST,
                new Membership(voters, learners),
                peers,
                new Epoch(epoch));
    }

    private GroupStatus.Peer peer(NodeId node) {
        boolean reachable = !unreachable.contains(node);
        boolean isClose = reachable && !needsSnapshot.contains(node) && !lagging.contains(node);
        LogIndex match = needsSnapshot.contains(node) ? LogIndex.ZERO : isClose ? LAST : new LogIndex(500);
        return new GroupStatus.Peer(
                match, reachable, needsSnapshot.contains(node), isClose, reconnected.contains(node));
    }

    static List<NodeId> ids(String... nodes) {
        return Stream.of(nodes).map(NodeId::new).toList();
    }

    static Optional<NodeId> some(String node) {
        return Optional.of(new NodeId(node));
    }
}

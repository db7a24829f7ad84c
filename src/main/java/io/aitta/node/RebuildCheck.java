package io.aitta.node;

import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.NodeReport;
import io.aitta.proto.v1.Role;
import io.aitta.raft.Term;
import io.aitta.topology.reconciler.PartitionReport;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Decides whether a node may discard its replicas, with their logs and votes. A pure function of what the other nodes
 * report.
 *
 * <p>Each partition must have a serving primary on another node, and <em>every</em> other voter must be intact, caught
 * up and in that primary's term. If the reports were requested after this node's replicas fell silent, two things
 * follow:
 *
 * <ul>
 *   <li>No data is lost. A serving primary has every committed entry, and no entry of a later term exists.
 *   <li>No forgotten vote matters. A candidate enters its term before it requests votes, so this node has not voted in
 *       a later term. Its new replica ignores earlier terms, and does not vote before it has a snapshot.
 * </ul>
 *
 * A majority of the other voters is not enough: the missing one may be a paused candidate that has this node's vote.
 */
final class RebuildCheck {
    sealed interface Verdict {}

    /** @param terms the current term of each partition */
    record Safe(Map<PartitionId, Term> terms) implements Verdict {}

    /** @param reason why the node must keep its data, and what an operator can do */
    record Unsafe(String reason) implements Verdict {}

    private final NodeId self;
    private final Map<PartitionId, PartitionReport> primaries = new HashMap<>();
    private final Map<NodeId, NodeReport> nodes;

    /**
     * @param groups the reports of primaries on other nodes
     * @param peers the reports of the other nodes that have responded
     */
    RebuildCheck(NodeId self, Collection<PartitionReport> groups, Map<NodeId, NodeReport> peers) {
        this.self = self;
        groups.stream()
                .sorted(Comparator.comparing(PartitionReport::term))
                .forEach(group -> primaries.put(group.partition(), group));
        this.nodes = peers;
    }

    /** @param holders the partitions of which this node may have data, each with the nodes that hold it */
    Verdict decide(Map<PartitionId, List<NodeId>> holders) {
        var sorted = new TreeMap<>(holders);
        // Check this first, because it is the only problem that cannot resolve itself.
        for (var partition : sorted.entrySet()) {
            if (partition.getValue().equals(List.of(self))) {
                return new Unsafe("it has the last copy of " + partition.getKey()
                        + ". Add a replica on another node, or export what can be read and drop the table. If only"
                        + " old rows of the journal are corrupt, restarting the node discards them. If the journal is lost,"
                        + " stop the node and run 'aitta backup salvage' (docs/operating/recovery.md)");
            }
        }
        var terms = new HashMap<PartitionId, Term>();
        for (var partition : sorted.keySet()) {
            var obstacle = obstacle(partition);
            if (obstacle.isPresent()) {
                return new Unsafe("it may have the last copy of " + partition + ": " + obstacle.get()
                        + ". The rebuild begins when all other voters are intact and up to date");
            }
            terms.put(partition, requireNonNull(primaries.get(partition)).term());
        }
        return new Safe(terms);
    }

    private Optional<String> obstacle(PartitionId partition) {
        var group = primaries.get(partition);
        if (group == null || !group.serving() || group.transferring()) {
            return Optional.of("no other node is its primary");
        }
        if (!group.settled()) {
            return Optional.of("its membership is changing");
        }
        return group.membership().voters().stream()
                .filter(voter -> !voter.equals(self))
                .flatMap(voter -> obstacle(group, voter).map(what -> "node " + voter + " " + what).stream())
                .findFirst();
    }

    private Optional<String> obstacle(PartitionReport group, NodeId voter) {
        var node = nodes.get(voter);
        if (node == null) {
            return Optional.of("does not respond");
        }
        if (node.getCorrupt()) {
            return Optional.of("has corrupt data too");
        }
        // An idle node that shares this node's database notices the same loss only when it next uses its journal.
        if (node.hasLoad() && node.getLoad().getStatus().getJournalBytes() == 0) {
            return Optional.of("cannot use its journal");
        }
        var replica = node.getReplicasMap().get(group.partition().encoded());
        if (replica == null || replica.getState().getFailed()) {
            return Optional.of("has no running replica");
        }
        if (replica.getState().getTerm() != group.term().value()
                || !replica.getPrimary().equals(group.primary().value())) {
            return Optional.of("does not follow the primary " + group.primary());
        }
        var peer = group.peers().get(voter);
        boolean isUpToDate = voter.equals(group.primary())
                || replica.getRole() == Role.ROLE_SECONDARY && peer != null && peer.caughtUp();
        return isUpToDate ? Optional.empty() : Optional.of("has not caught up");
    }
}

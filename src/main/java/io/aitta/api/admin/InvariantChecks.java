package io.aitta.api.admin;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.Role;
import java.util.Optional;

/** The rule of {@code aitta check} for a replica that has broken an invariant, whether or not it runs again. */
final class InvariantChecks {

    private InvariantChecks() {}

    /** What has happened to the replica on a node, and what to do; empty if the replica has broken no invariant. */
    static Optional<String> problem(
            PartitionId id, Partition partition, NodeId node, LiveStateCollector.Reports reports) {
        return reports.replica(id, node)
                .map(ReplicaReport::getBrokenInvariant)
                .filter(what -> !what.isEmpty())
                .map(what -> "has failed an internal check (" + what + "), so its data may be wrong. "
                        + advice(id, partition, node, reports)
                        + ". Unless a disk was restored, this is a bug: report it with the node's log");
    }

    private static String advice(PartitionId id, Partition partition, NodeId node, LiveStateCollector.Reports reports) {
        var voters = partition.getReplicasList().stream()
                .filter(replica -> replica.getRole() != Role.ROLE_LEARNER)
                .map(replica -> new NodeId(replica.getNode()))
                .toList();
        var intact = voters.stream()
                .filter(voter -> reports.replica(id, voter)
                        .filter(InvariantChecks::isIntact)
                        .isPresent())
                .map(NodeId::value)
                .toList();
        if (2 * intact.size() > voters.size()) {
            return "When no other node has a problem, stop node " + node + ", move its data directory aside, and start"
                    + " it with an empty one: it rejoins, and copies the data from the other nodes. If the node has"
                    + " replicas of a table with fewer than three, first move those to other nodes with 'aitta migrate'";
        }
        long stuck = voters.stream()
                .flatMap(voter -> reports.replica(id, voter).stream())
                .filter(InvariantChecks::isStuck)
                .count();
        // If logs have diverged, the secondaries fail and their primary does not, even if the primary is the odd one.
        String first = 2 * stuck > voters.size() && !intact.isEmpty()
                ? "Most replicas may disagree with " + String.join(" and ", intact) + ": stop "
                        + String.join(" and ", intact) + " until the partition has another primary. Then start"
                : "Start";
        return "Keep its data directory, because too few other replicas are intact to replace it. " + first
                + " all nodes that are down, restart node " + node + ", and check again with 'aitta check --deep'";
    }

    /** Whether the replica has broken an invariant, and has not accepted an entry of its current primary. */
    private static boolean isStuck(ReplicaReport replica) {
        var state = replica.getState();
        return !replica.getBrokenInvariant().isEmpty()
                && (state.getFailed() || replica.getLastTerm() != state.getTerm());
    }

    private static boolean isIntact(ReplicaReport replica) {
        var state = replica.getState();
        return replica.getBrokenInvariant().isEmpty()
                && !state.getFailed()
                && !state.getRestored()
                && !state.getReceivingSnapshot();
    }
}

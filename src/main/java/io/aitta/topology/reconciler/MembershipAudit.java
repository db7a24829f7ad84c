package io.aitta.topology.reconciler;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_REPAIR;
import static java.util.Objects.requireNonNull;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.raft.Membership;
import io.aitta.topology.Epoch;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.PlannedMove;
import io.aitta.topology.Preference;
import io.aitta.topology.ReplicaInfo;
import io.aitta.topology.Topology;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * Finds groups whose members differ from the topology while no move is in progress. A lost or outdated orchestrator may
 * have left such differences. All partitions are checked when an orchestrator starts, and each partition again when a
 * move or split of it has finished. Not thread-safe.
 */
final class MembershipAudit {
    /** The maximum number of partitions that are checked at the same time. */
    static final int MAX_CONCURRENT_CHECKS = 200;
    /** A partition that sends no report for this long goes to the back of the queue. */
    private static final long TIMEOUT_NANOS = 5_000_000_000L;

    /**
     * A check of one partition that is waiting for a report.
     *
     * @param replicas the partition's replicas in topology epoch {@code epoch}. If they change, the check starts over,
     *     because a report from an older epoch proves nothing
     */
    private record Check(List<ReplicaInfo> replicas, Epoch epoch, long sinceNanos) {}

    private final Set<PartitionId> waiting = new LinkedHashSet<>();
    private final Map<PartitionId, Check> inProgress = new LinkedHashMap<>();
    private Set<PartitionId> moving = Set.of();
    private boolean hasBegun;
    private List<Preference> promoted = new ArrayList<>();
    private List<PlannedMove> missing = new ArrayList<>();

    Set<PartitionId> watched() {
        return inProgress.keySet();
    }

    /** Whether the partition's Raft group is known to have the members that the topology lists. */
    boolean hasPassed(PartitionId id) {
        return !waiting.contains(id) && !inProgress.containsKey(id) && !moving.contains(id);
    }

    /**
     * The replicas that the last {@link #decide} found to be voters in their Raft groups, although the topology lists
     * them as learners.
     */
    List<Preference> promoted() {
        return promoted;
    }

    /**
     * Moves that remove from the topology the replicas that the last {@link #decide} found missing from their Raft
     * groups; at most one for each partition. The replacements for these replicas are planned separately.
     */
    List<PlannedMove> missing() {
        return missing;
    }

    void decide(ReconcileContext now) {
        promoted = new ArrayList<>();
        missing = new ArrayList<>();
        Topology topology = now.topology();
        var nowMoving = new TreeSet<>(topology.moves().byPartition().keySet());
        nowMoving.addAll(topology.splitting().keySet());
        if (!hasBegun) {
            hasBegun = true;
            topology.partitions().forEach(partition -> waiting.add(partition.id()));
        }
        moving.stream().filter(partition -> !nowMoving.contains(partition)).forEach(waiting::add);
        moving = nowMoving;
        requeueSilent(now.nowNanos());
        while (inProgress.size() < MAX_CONCURRENT_CHECKS && !waiting.isEmpty()) {
            PartitionId next = waiting.iterator().next();
            waiting.remove(next);
            topology.partition(next)
                    .ifPresent(partition ->
                            inProgress.put(next, new Check(partition.replicas(), topology.epoch(), now.nowNanos())));
        }
        for (PartitionId id : new ArrayList<>(inProgress.keySet())) {
            check(id, now);
        }
    }

    private void requeueSilent(long now) {
        List<PartitionId> silent = inProgress.entrySet().stream()
                .filter(check -> now - check.getValue().sinceNanos >= TIMEOUT_NANOS)
                .map(Map.Entry::getKey)
                .toList();
        silent.forEach(inProgress::remove);
        waiting.addAll(silent);
    }

    private void check(PartitionId id, ReconcileContext now) {
        PartitionInfo partition = now.topology().partition(id).orElse(null);
        PartitionReport report = now.report(id);
        if (partition == null || moving.contains(id)) {
            // The partition is checked again when the move or split has finished.
            inProgress.remove(id);
            return;
        }
        Check check = requireNonNull(inProgress.get(id));
        if (!sameMembers(check.replicas, partition.replicas()) || partition.recovering()) {
            inProgress.put(id, new Check(partition.replicas(), now.topology().epoch(), check.sinceNanos));
        } else if (report != null
                && !check.epoch.isNewerThan(report.epoch())
                && report.serving()
                && !report.transferring()
                && report.settled()
                && auditMembers(partition, report, now)) {
            inProgress.remove(id);
        }
    }

    /** Whether two lists have the same replicas in the same roles. The order of preference does not matter. */
    private static boolean sameMembers(List<ReplicaInfo> a, List<ReplicaInfo> b) {
        return a.size() == b.size() && a.containsAll(b);
    }

    private boolean auditMembers(PartitionInfo partition, PartitionReport report, ReconcileContext now) {
        Membership members = report.membership();
        Optional<NodeId> unlisted =
                members.all().stream().filter(node -> !partition.isHeldBy(node)).findFirst();
        if (unlisted.isPresent()) {
            removeUnlistedMember(unlisted.get(), partition, report, now);
            return false;
        }
        Optional<ReplicaInfo> absent = partition.replicas().stream()
                .filter(replica -> !members.contains(replica.node()))
                .findFirst();
        absent.ifPresent(replica -> missing.add(PlannedMove.remove(partition.id(), replica.node(), MOVE_CAUSE_REPAIR)));
        List<NodeId> voting =
                partition.learners().stream().filter(members::isVoter).toList();
        voting.forEach(node -> promoted.add(new Preference(partition.id(), node)));
        return absent.isEmpty() && voting.isEmpty();
    }

    /**
     * Removes a member of the Raft group that has no replica in the topology. If that member is the primary, it is
     * first told to transfer its role to another voter.
     */
    private static void removeUnlistedMember(
            NodeId unlisted, PartitionInfo partition, PartitionReport report, ReconcileContext now) {
        if (!unlisted.equals(report.primary())) {
            if (MoveSteps.remove(unlisted, report) instanceof MoveSteps.Next.Tell tell) {
                now.submit(tell.command());
            }
            return;
        }
        partition.voters().stream()
                .filter(voter -> MoveSteps.canTakeOver(voter, report))
                .findFirst()
                .ifPresent(voter -> now.submit(
                        new ReplicaCommand.Transfer(partition.id(), report.primary(), report.term(), voter)));
    }
}

package io.aitta.topology.membership;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SlotRange;
import io.aitta.raft.Membership;
import io.aitta.raft.Term;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.ReplicaEnd;
import io.aitta.topology.Topology;
import java.util.Map;
import java.util.TreeMap;

/** A node of a {@link JoinerWorld}: its data directory, and its process if it has one. */
final class Machine {
    /** A replica's durable state. Only the end of the log is modeled. */
    static final class Log {
        Term term = Term.ZERO;
        Term lastTerm = Term.ZERO;
        long lastIndex;
        Membership members = Membership.NONE;
        /** The content of {@code _meta}. */
        Topology content = Topology.EMPTY;

        void append() {
            lastTerm = term;
            lastIndex++;
        }

        void copy(Log primary) {
            term = primary.term;
            lastTerm = primary.lastTerm;
            lastIndex = primary.lastIndex;
            members = primary.members;
            content = primary.content;
        }

        boolean isAheadOf(Log other) {
            return lastTerm.isNewerThan(other.lastTerm)
                    || lastTerm.equals(other.lastTerm) && lastIndex > other.lastIndex;
        }
    }

    final String name;
    final NodeId id;
    /** The value of {@code --zone}. */
    final String zone;

    final Map<PartitionId, Log> logs = new TreeMap<>();
    String incarnation;
    Topology topology = Topology.EMPTY;
    /** The topology with which the next process starts; null if there is none. */
    Topology successor;
    /** Null while the node is down. */
    JoinerWorld.Run run;
    /** Why the last process has stopped by itself; empty if it has not. */
    String stoppedBecause = "";

    Machine(String name, String zone) {
        this.name = name;
        this.zone = zone;
        id = new NodeId(name);
        incarnation = "first-of-" + name;
    }

    NodeInfo info() {
        return NodeInfo.unregistered(id, incarnation, name, 7400, 7401, 7402, zone, 1);
    }

    String cluster() {
        return topology.clusterId();
    }

    boolean hasData() {
        return isListedIn(topology);
    }

    boolean isListedIn(Topology other) {
        return other.node(id)
                .filter(node -> node.incarnation().equals(incarnation))
                .isPresent();
    }

    /** Stores a topology, and creates and deletes replicas as {@code ReplicaHost} does. */
    void store(Topology next) {
        topology = next;
        if (!hasData()) {
            return;
        }
        logs.keySet()
                .removeIf(held -> next.partition(held)
                        .filter(partition -> partition.isHeldBy(id))
                        .isEmpty());
        for (var partition : next.partitionsOn(id)) {
            Log log = logs.computeIfAbsent(partition.id(), any -> new Log());
            if (log.members.equals(Membership.NONE) && partition.initialVoters().contains(id)) {
                log.members = Membership.ofVoters(partition.initialVoters().toArray(NodeId[]::new));
                log.content = next;
                if (partition.id().isCoordinator()) {
                    // As in ReplicaLog: a coordinator that replaces a lost one begins above the terms of the lost one.
                    log.term = Term.firstOfRecoveryEpoch(partition.term().recoveryEpoch());
                }
            }
        }
    }

    /** @param areRunning whether the replicas run. If not, the result is like that of {@code ForcedRecovery.ends} */
    Map<PartitionId, ReplicaEnd> ends(boolean areRunning) {
        var ends = new TreeMap<PartitionId, ReplicaEnd>();
        logs.forEach((partition, log) -> {
            if (log.lastIndex > 0 && (areRunning || !partition.equals(PartitionId.META))) {
                SlotRange slots = topology.partition(partition).orElseThrow().slots();
                Membership members = areRunning ? log.members : Membership.NONE;
                ends.put(partition, new ReplicaEnd(slots, log.lastTerm, log.lastIndex, 0, members, null));
            }
        });
        return ends;
    }

    @Override
    public String toString() {
        return name + " (" + cluster() + " at " + topology.epoch() + ", " + (run == null ? "down" : run) + ")";
    }
}

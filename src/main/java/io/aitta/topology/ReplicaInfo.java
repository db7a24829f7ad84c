package io.aitta.topology;

import static io.aitta.proto.v1.Role.ROLE_LEARNER;

import io.aitta.common.NodeId;
import io.aitta.proto.v1.Replica;

/** A replica of a partition, with its role. */
public record ReplicaInfo(NodeId node, Role role) {
    /** Voters elect the primary and commit entries. Learners only receive the log. */
    public enum Role {
        VOTER,
        LEARNER
    }

    public static ReplicaInfo voter(NodeId node) {
        return new ReplicaInfo(node, Role.VOTER);
    }

    public static ReplicaInfo learner(NodeId node) {
        return new ReplicaInfo(node, Role.LEARNER);
    }

    static ReplicaInfo of(Replica replica) {
        var node = new NodeId(replica.getNode());
        return replica.getRole() == ROLE_LEARNER ? learner(node) : voter(node);
    }
}

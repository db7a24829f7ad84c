package io.aitta.partition.agent;

import io.aitta.proto.record.v1.ReplicaReport;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.Role;

/** Reports of nodes on their replicas. */
public final class TestReports {
    public static final ReplicaReport FAILED = ReplicaReport.newBuilder()
            .setState(ReplicaState.newBuilder().setKnown(true).setFailed(true))
            .build();

    private TestReports() {}

    /** A replica whose last entry is of its own term. Without a role, its disk was restored. */
    public static ReplicaReport.Builder replica(Role role, long term, long lastIndex) {
        return ReplicaReport.newBuilder()
                .setRole(role)
                .setLastTerm(term)
                .setState(ReplicaState.newBuilder()
                        .setKnown(true)
                        .setTerm(term)
                        .setLogIndex(lastIndex)
                        .setAppliedIndex(lastIndex)
                        .setRestored(role == Role.ROLE_UNSPECIFIED));
    }
}

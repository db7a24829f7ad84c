package io.aitta.orchestrator;

import io.aitta.common.NodeId;
import io.aitta.orchestrator.OrchestratorMessage.Hello;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.platform.health.ClusterHealth.Member;
import io.aitta.platform.health.ClusterHealth.NodeState;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Detects two processes with the same node id, for example after a data directory was copied. The younger process is
 * rejected, but only after a grace period: it may be the same node, started again on another machine before the cluster
 * has noticed that its old process is dead. Not thread-safe.
 */
final class DuplicateDetector {
    enum Verdict {
        UNIQUE,
        /** Undecided: ask again later, because the other process may be dead. */
        WAIT,
        DUPLICATE
    }

    private final ClusterHealth health;
    private final long graceNanos;
    // For each node id, the younger of two processes, and the time when it was first noticed.
    private final Map<NodeId, SuspectedDuplicate> suspects = new HashMap<>();

    private record SuspectedDuplicate(String member, long sinceNanos) {}

    DuplicateDetector(ClusterHealth health, long graceNanos) {
        this.health = health;
        this.graceNanos = graceNanos;
    }

    /**
     * Decides whether the sender of a hello is a duplicate.
     *
     * @param olderProcess the result of {@link #olderProcess} for this hello
     */
    Verdict judge(Hello hello, Optional<Member> olderProcess, long nowNanos) {
        NodeId node = hello.node().id();
        if (olderProcess.isEmpty()) {
            suspects.computeIfPresent(node, (id, suspect) -> suspect.member().equals(hello.member()) ? null : suspect);
            return Verdict.UNIQUE;
        }
        SuspectedDuplicate suspect = suspects.compute(
                node,
                (id, before) -> before != null && before.member().equals(hello.member())
                        ? before
                        : new SuspectedDuplicate(hello.member(), nowNanos));
        return nowNanos - suspect.sinceNanos() >= graceNanos ? Verdict.DUPLICATE : Verdict.WAIT;
    }

    /** An older member with the same node id that can be reached. */
    Optional<Member> olderProcess(Hello hello) {
        int own = health.members().stream()
                .filter(member -> isOf(member, hello) && member.address().equals(hello.member()))
                .mapToInt(Member::rank)
                .min()
                .orElse(Integer.MAX_VALUE);
        return health.members().stream()
                .filter(member -> isOf(member, hello)
                        && !member.address().equals(hello.member())
                        && member.state() == NodeState.UP
                        && member.rank() < own)
                .findFirst();
    }

    private static boolean isOf(Member member, Hello hello) {
        return member.node().equals(hello.node().id());
    }
}

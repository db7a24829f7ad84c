package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.platform.health.ClusterHealth;
import io.aitta.raft.Status;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Primary;
import io.aitta.topology.Topology;
import io.aitta.topology.reconciler.ReplicaCommand;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorSystem;

/** Transfers the primaries of a node to other nodes, because it is stopping or unhealthy. Thread-safe. */
public final class PrimaryTransfer {
    /** What {@link #all} has achieved. */
    public enum Result {
        /** The node had no primary that another node could take. */
        NOTHING_TO_DO,
        TRANSFERRED,
        TIMED_OUT
    }

    private static final Duration POLL = Duration.ofMillis(20);

    /**
     * The maximum number of transfers at a time, during the first half of the time limit. A partition accepts no writes
     * during its transfer, so a thousand simultaneous transfers would each wait for the work of all the others.
     */
    private static final int MAX_CONCURRENT = 64;

    /** How long to wait for a topology with the new primaries. None comes while there is no orchestrator. */
    private static final Duration TOPOLOGY_TIMEOUT = Duration.ofSeconds(2);

    /** A primary, and the nodes that could take over from it; see {@link #successors}. */
    private record Candidate(LocalReplica replica, Status status, List<NodeId> successors) {}

    private final NodeId self;
    private final LocalReplicas replicas;
    private final ClusterHealth health;
    private final Supplier<Topology> topology;

    /** @param topology the newest topology that this node knows; must not block */
    public PrimaryTransfer(NodeId self, LocalReplicas replicas, ClusterHealth health, Supplier<Topology> topology) {
        this.self = self;
        this.replicas = replicas;
        this.health = health;
        this.topology = topology;
    }

    /**
     * The voters that could take over from a primary, the best first. Healthy nodes come first, in the order in which
     * the orchestrator would choose them, so that it need not transfer the role again. A node that is stopping is never
     * a successor.
     */
    public static List<NodeId> successors(
            NodeId primary, PartitionId id, Status status, Topology topology, ClusterHealth health) {
        var preferred = topology.partition(id)
                .map(partition -> partition.voters().stream()
                        .sorted(Comparator.comparingInt(topology.electionRank(partition)))
                        .toList())
                .orElse(List.of());
        return status.membership().voters().stream()
                .filter(node -> !node.equals(primary) && health.isConnected(node, id) && !health.isStopping(node))
                .sorted(Comparator.comparing((NodeId node) -> !health.isHealthy(node))
                        .thenComparing(node -> topology.node(node)
                                .filter(known -> known.shedsPrimaries())
                                .isPresent())
                        .thenComparingInt(
                                node -> preferred.contains(node) ? preferred.indexOf(node) : preferred.size()))
                .toList();
    }

    /**
     * Asks each primary to transfer its role to a healthy voter, if it has one. Repeat this, because a transfer may be
     * declined.
     */
    public void toHealthyNodes() {
        for (var candidate : candidates()) {
            var healthy = candidate.successors().stream().filter(health::isHealthy);
            request(candidate, healthy.toList().iterator());
        }
    }

    /**
     * Transfers all primaries that have a successor, and waits until the topology shows the new ones. Clients, Sentinel
     * and the nodes without a replica of a partition find its primary only there.
     *
     * @param limit how long to try the transfers
     * @return never fails
     */
    public CompletionStage<Result> all(ActorSystem<?> system, Duration limit) {
        var run = new Run(system, limit);
        run.poll();
        return run.result;
    }

    /** One call of {@link #all}. Its polls run one after the other. */
    private final class Run {
        final CompletableFuture<Result> result = new CompletableFuture<>();
        private final ActorSystem<?> system;
        private final long limitNanos;
        private final long begunNanos = System.nanoTime();

        /** The time since the beginning at which the node was last seen with a primary; negative if it never was. */
        private long lastPrimaryNanos = -1;

        Run(ActorSystem<?> system, Duration limit) {
            this.system = system;
            this.limitNanos = limit.toNanos();
        }

        void poll() {
            long elapsed = System.nanoTime() - begunNanos;
            var candidates = candidates();
            if (!candidates.isEmpty() && elapsed >= limitNanos) {
                result.complete(Result.TIMED_OUT);
            } else if (!candidates.isEmpty()) {
                lastPrimaryNanos = elapsed;
                requestSome(candidates, elapsed < limitNanos / 2 ? MAX_CONCURRENT : Integer.MAX_VALUE);
                pollAgain();
            } else if (lastPrimaryNanos < 0) {
                result.complete(Result.NOTHING_TO_DO);
            } else if (elapsed - lastPrimaryNanos < TOPOLOGY_TIMEOUT.toNanos() && isTopologyBehind()) {
                pollAgain();
            } else {
                result.complete(Result.TRANSFERRED);
            }
        }

        private void pollAgain() {
            system.scheduler().scheduleOnce(POLL, this::poll, system.executionContext());
        }
    }

    /** The primaries of this node that have a majority and a successor. */
    private List<Candidate> candidates() {
        var known = topology.get();
        var candidates = new ArrayList<Candidate>();
        for (var replica : replicas.all()) {
            replica.status()
                    .filter(status -> status.role() == Status.Role.PRIMARY && status.quorumReachable())
                    .map(status ->
                            new Candidate(replica, status, successors(self, replica.id(), status, known, health)))
                    .filter(candidate -> !candidate.successors().isEmpty())
                    .ifPresent(candidates::add);
        }
        return candidates;
    }

    /** Whether the topology names this node as primary of a partition whose role has gone to another node. */
    private boolean isTopologyBehind() {
        var known = topology.get();
        return replicas.all().stream()
                .filter(replica -> !replica.isPrimary())
                .filter(replica -> known.partition(replica.id())
                        .flatMap(PartitionInfo::primary)
                        .map(Primary::node)
                        .equals(Optional.of(self)))
                .anyMatch(replica -> replica.status()
                        .filter(status -> successors(self, replica.id(), status, known, health).stream()
                                .anyMatch(health::isHealthy))
                        .isPresent());
    }

    private void requestSome(List<Candidate> candidates, int maxConcurrent) {
        var waiting = new ArrayList<>(candidates);
        waiting.removeIf(candidate -> candidate.status().transferring());
        // Shuffle, so that transfers which are declined again and again do not use up maxConcurrent each time.
        Collections.shuffle(waiting);
        waiting.stream()
                .limit(Math.max(0, maxConcurrent - (candidates.size() - waiting.size())))
                .forEach(candidate -> request(candidate, candidate.successors().iterator()));
    }

    /** Tries the successors one after the other, because a primary declines a transfer to a replica that lags. */
    private void request(Candidate candidate, Iterator<NodeId> successors) {
        if (successors.hasNext()) {
            var replica = candidate.replica();
            var command = new ReplicaCommand.Transfer(
                    replica.id(), self, candidate.status().term(), successors.next());
            replica.perform(command).thenAccept(declined -> declined.ifPresent(why -> request(candidate, successors)));
        }
    }
}

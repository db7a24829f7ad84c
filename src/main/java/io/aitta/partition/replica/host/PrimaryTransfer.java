package io.aitta.partition.replica.host;

import io.aitta.common.NodeId;
import io.aitta.health.ClusterHealth;
import io.aitta.partition.replica.LocalReplica;
import io.aitta.partition.replica.LocalReplicas;
import io.aitta.raft.Input;
import io.aitta.raft.Status;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;

/** Transfers the primaries of a node to other nodes, because it is stopping or unhealthy. */
public final class PrimaryTransfer {
    private static final Duration POLL = Duration.ofMillis(50);
    private static final Duration LIMIT = Duration.ofSeconds(5);

    private PrimaryTransfer() {}

    /**
     * @return a stage that completes when no replica that can transfer its role is still primary, or after 5 s; it
     *     never fails
     */
    public static CompletionStage<Done> allOf(
            NodeId self, LocalReplicas replicas, ClusterHealth health, ActorSystem<?> system) {
        var done = new CompletableFuture<Done>();
        poll(self, replicas, health, system, System.nanoTime() + LIMIT.toNanos(), done);
        return done;
    }

    /**
     * Asks each primary to transfer its role to a healthy voter, if it has one. Repeat this, because a transfer may be
     * declined.
     */
    public static void toHealthyNodes(NodeId self, LocalReplicas replicas, ClusterHealth health) {
        for (var replica : primaries(replicas)) {
            successor(self, replica, health)
                    .ifPresent(node -> replica.decide(new Input.TransferPrimary(Optional.of(node))));
        }
    }

    private static List<LocalReplica> primaries(LocalReplicas replicas) {
        return replicas.all().stream()
                .filter(replica ->
                        replica.status().filter(PrimaryTransfer::canTransfer).isPresent())
                .toList();
    }

    /**
     * Picks a healthy voter at random, so that the load is spread, and a voter that lags does not block the transfer
     * for long. Empty if no other voter is healthy.
     */
    private static Optional<NodeId> successor(NodeId self, LocalReplica replica, ClusterHealth health) {
        var healthy = replica.status().stream()
                .flatMap(status -> status.membership().voters().stream())
                .filter(node -> !node.equals(self) && health.isHealthy(node))
                .toList();
        return healthy.isEmpty()
                ? Optional.empty()
                : Optional.of(healthy.get(ThreadLocalRandom.current().nextInt(healthy.size())));
    }

    private static void poll(
            NodeId self,
            LocalReplicas replicas,
            ClusterHealth health,
            ActorSystem<?> system,
            long until,
            CompletableFuture<Done> done) {
        var primaries = primaries(replicas);
        for (var replica : primaries) {
            // The request is repeated in case the replica could not transfer its role before. A transfer in progress is
            // not disturbed. Without a healthy successor, any voter is better than none.
            replica.decide(new Input.TransferPrimary(successor(self, replica, health)));
        }
        boolean waiting = !primaries.isEmpty();
        if (!waiting || System.nanoTime() - until >= 0) {
            system.log()
                    .info(
                            waiting
                                    ? "Node {} stops while it is primary of some partitions: nobody took over within 5 s. "
                                            + "The other replicas elect new primaries."
                                    : "Node {} has transferred all its primaries.",
                            self);
            done.complete(Done.getInstance());
        } else {
            system.scheduler()
                    .scheduleOnce(
                            POLL, () -> poll(self, replicas, health, system, until, done), system.executionContext());
        }
    }

    private static boolean canTransfer(Status status) {
        return status.role() == Status.Role.PRIMARY
                && status.quorumReachable()
                && status.membership().voters().size() > 1;
    }
}

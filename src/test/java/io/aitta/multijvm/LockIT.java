package io.aitta.multijvm;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Await;
import io.aitta.client.AittaException;
import io.aitta.client.Lease;
import io.aitta.client.transport.GrpcProxy;
import io.aitta.common.KeyHash;
import io.aitta.proto.v1.Role;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Three clients compete for a lock, and each reaches only one node. The holder is cut off together with its node: once
 * with the lock's primary, and once with a secondary.
 */
@Timeout(360)
class LockIT {
    private static final String LOCK = "lock";
    private static final Duration LEASE = Duration.ofSeconds(4);

    @RegisterExtension
    final Stage stage = new Stage();

    private final List<Lease> leases = new CopyOnWriteArrayList<>();
    private final List<String> violations = new CopyOnWriteArrayList<>();

    /** The client of this node keeps the lock until it loses it. */
    private volatile ClusterNode victim;

    private volatile Lease kept;
    private volatile boolean done;

    @Test
    void aLockNeverHasTwoHoldersAndItsTokensIncrease() throws Exception {
        var cluster = stage.shared(Cluster.Plan.of(3).withCuttableLinks());
        var threads = Executors.newCachedThreadPool();
        var clients = cluster.nodes().stream()
                .map(node -> threads.submit(() -> compete(node)))
                .toList();
        try {
            for (Role role : List.of(Role.ROLE_PRIMARY, Role.ROLE_SECONDARY)) {
                cutOffTheHolder(cluster, replica(cluster, role));
            }
        } finally {
            done = true;
            threads.shutdown();
        }
        for (var client : clients) {
            client.get();
        }
        assertThat(violations).isEmpty();
        assertThat(leases.stream().map(Lease::token).toList()).isSorted().doesNotHaveDuplicates();
        stage.say("%d acquisitions, never two holders", leases.size());
    }

    private void cutOffTheHolder(Cluster cluster, ClusterNode node) {
        victim = node;
        Await.until("the client of " + node + " holds the lock", () -> kept != null && kept.isHeld());
        victim = null;
        int before = leases.size();
        stage.say("isolates %s and its client, which holds token %d", node, kept.token());
        cluster.isolate(node);
        Await.until("the majority's clients take turns", () -> leases.size() > before + 20);
        cluster.heal();
        cluster.awaitWhole();
    }

    private Void compete(ClusterNode node) throws InterruptedException {
        try (var onlyThisNode = new GrpcProxy(node.endpoint());
                var client = onlyThisNode.connect()) {
            var mutex = client.table("default").mutex(LOCK).withLease(LEASE);
            while (!done) {
                try (var lease = mutex.acquire()) {
                    acquired(lease);
                    if (node == victim) {
                        kept = lease;
                        Await.until("the lock is lost", () -> done || !lease.isHeld());
                    }
                    Await.pass(Duration.ofMillis(1));
                } catch (AittaException.Unavailable | AittaException.OutcomeUnknown e) {
                    stage.say("the client of %s: %s", node, e.reason());
                }
                Await.pass(Duration.ofMillis(1));
            }
            return null;
        }
    }

    private synchronized void acquired(Lease lease) {
        for (Lease earlier : leases) {
            if (earlier.isHeld()
                    || earlier == kept
                            && !done
                            && !earlier.lost().toCompletableFuture().isDone()) {
                violations.add(lease.token() + " was acquired before " + earlier.token() + " had ended");
            }
        }
        leases.add(lease);
    }

    private static ClusterNode replica(Cluster cluster, Role role) {
        int slot = KeyHash.slotOf(LOCK.getBytes(StandardCharsets.UTF_8));
        return cluster.topology().getPartitionsList().stream()
                .filter(one ->
                        one.getTable().equals("default") && one.getFirstSlot() <= slot && slot <= one.getLastSlot())
                .flatMap(partition -> partition.getReplicasList().stream())
                .filter(replica -> replica.getRole() == role)
                .map(replica -> cluster.node(replica.getNode()))
                .findFirst()
                .orElseThrow();
    }
}

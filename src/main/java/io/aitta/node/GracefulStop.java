package io.aitta.node;

import io.aitta.partition.replica.host.PrimaryTransfer;
import io.aitta.partition.replica.host.PrimaryTransfer.Result;
import io.aitta.platform.health.HealthMonitor;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.IntSupplier;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The steps by which a node stops, so that no request fails or waits for it. Each step takes something away only after
 * the step before has led its users elsewhere:
 *
 * <ol>
 *   <li>The node announces that it is stopping, so it is given no more primaries.
 *   <li>It transfers its primaries, and waits until the topology shows the new ones. Clients follow the topology.
 *   <li>It gives Redis clients time to follow too, and closes its ports ({@link Servers#closeOnShutdown}).
 *   <li>It transfers any primary that it has gained since, for example by an election.
 *   <li>It announces that it is leaving, so other nodes send it no more requests. Then its replicas stop.
 * </ol>
 *
 * <p>Until the ports close, the node serves its clients by forwarding their requests.
 *
 * @param redisConnections supplies the number of connections to the Redis and Sentinel ports
 */
record GracefulStop(
        ActorSystem<?> system, HealthMonitor health, PrimaryTransfer transfer, IntSupplier redisConnections) {
    private static final Logger log = LoggerFactory.getLogger(GracefulStop.class);

    private static final Duration TRANSFER_LIMIT = Duration.ofSeconds(5);
    private static final Duration SECOND_TRANSFER_LIMIT = Duration.ofSeconds(1);

    /**
     * The time for Sentinel's clients to act on {@code +switch-master}. A Redis client whose connection closes during a
     * command cannot know the outcome. A gRPC client is told, so it needs no such time.
     */
    private static final Duration SWITCH_TIME = Duration.ofMillis(500);

    CompletionStage<Done> beforePortsClose() {
        health.announceStop();
        return transfer.all(system, TRANSFER_LIMIT).thenCompose(result -> {
            if (result == Result.TIMED_OUT) {
                log.info(
                        "Node {} stops while it is primary of some partitions: nobody took over within {} s. The other"
                                + " replicas elect new primaries.",
                        health.self(),
                        TRANSFER_LIMIT.toSeconds());
            } else {
                log.info("Node {} has transferred all its primaries.", health.self());
            }
            boolean awaitsClients = result != Result.NOTHING_TO_DO && redisConnections.getAsInt() > 0;
            return awaitsClients ? after(SWITCH_TIME) : CompletableFuture.completedFuture(Done.getInstance());
        });
    }

    CompletionStage<Done> beforeReplicasStop() {
        return transfer.all(system, SECOND_TRANSFER_LIMIT).thenApply(result -> {
            health.announceLeave();
            return Done.getInstance();
        });
    }

    private CompletionStage<Done> after(Duration delay) {
        var passed = new CompletableFuture<Done>();
        system.scheduler().scheduleOnce(delay, () -> passed.complete(Done.getInstance()), system.executionContext());
        return passed;
    }
}

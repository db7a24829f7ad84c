package io.aitta.redis.port.server;

import io.aitta.redis.port.Services;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Disconnects the blocked clients and the subscribers of a node that has been cut off from the majority for longer than
 * the request deadline, so that they can fail over. Other clients learn of the outage from error replies, but blocked
 * clients and subscribers would wait forever. A client that connects during the outage is also given a full request
 * deadline. Runs periodically, on one thread at a time.
 */
public final class IsolationCheck implements Runnable {
    public static final Duration INTERVAL = Duration.ofMillis(500);

    private static final Logger LOG = LoggerFactory.getLogger(IsolationCheck.class);

    private final Services services;

    /**
     * How long the node has been cut off without interruption. It is a sum of check intervals, not clock time, so that
     * a pause of this process does not count.
     */
    private Duration cutOffFor = Duration.ZERO;

    public IsolationCheck(Services services) {
        this.services = services;
    }

    @Override
    public void run() {
        cutOffFor = services.routing().now().isCutOff() ? cutOffFor.plus(INTERVAL) : Duration.ZERO;
        var deadline = services.node().deadline().get();
        if (cutOffFor.compareTo(deadline) <= 0) {
            return;
        }
        var waiting = services.clients().all().stream()
                .filter(client -> client.waiter() != null || client.subscriptionCount() > 0)
                .filter(client -> client.age().compareTo(deadline) >= 0)
                .toList();
        if (!waiting.isEmpty()) {
            LOG.warn(
                    "This node has not reached a majority of the nodes for {} s. Disconnecting {} blocked or subscribed"
                            + " Redis clients, so that they can use another node",
                    cutOffFor.toSeconds(),
                    waiting.size());
            waiting.forEach(client -> client.outbox.disconnect());
        }
    }
}

package io.aitta.redis;

import io.aitta.config.LimitSettings;
import io.aitta.gateway.Routing;
import io.aitta.gateway.RoutingTable.TableRoutes;

/**
 * The parts of the node and of its Redis port that commands use. Thread-safe.
 */
record Services(
        RedisServer.NodeServices node, Permissions permissions, Clients clients, Cursors cursors, StepRunner runner) {
    LimitSettings limits() {
        return node.admission().limits();
    }

    Routing routing() {
        return node.routing();
    }

    /** @throws io.aitta.gateway.Problem if there is no such table */
    TableRoutes table(String name) {
        return routing().now().table(name);
    }

    /** The deadline of a command that begins now, as {@link System#nanoTime} counts. */
    long deadline() {
        return System.nanoTime() + node.deadline().toNanos();
    }
}

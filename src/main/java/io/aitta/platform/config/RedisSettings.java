package io.aitta.platform.config;

import java.util.OptionalInt;

/**
 * The port for Redis clients; the section {@code aitta.redis}.
 *
 * @param enabled whether the port is open
 * @param port the port to listen on; 0 for any free port
 * @param connections the maximum number of client connections
 * @param externalListener a second port to listen on. Its clients are told the nodes' external addresses, while the
 *     clients of {@code port} are told the internal ones. If empty, all clients are told the external addresses
 * @param estimateDbsize whether DBSIZE replies with an estimate for a large table, instead of counting its keys
 * @param learnerReads the setting {@code follower-reads}: whether new connections start in READONLY mode, which allows
 *     reads from nearby replicas, while this node is outside the cluster's voter zones
 */
public record RedisSettings(
        boolean enabled,
        int port,
        int connections,
        OptionalInt externalListener,
        boolean estimateDbsize,
        boolean learnerReads) {
    static RedisSettings read(ConfigSection section) {
        return new RedisSettings(
                section.flag("enabled"),
                section.integer("port", 0, 65_535),
                section.integer("connections", 1, 1_000_000),
                section.portUnless("off", "external-listener"),
                section.flag("estimate-dbsize"),
                section.flag("follower-reads"));
    }
}

package io.aitta.config;

import java.util.OptionalInt;

/**
 * The port for Redis clients; the section {@code aitta.redis}.
 *
 * @param enabled whether the port is open
 * @param port 0: any free port
 * @param connections the maximum number of client connections
 * @param externalListener a second port, whose clients are told the external addresses while those of {@code port} are
 *     told the internal ones; absent: all clients are told the external addresses
 * @param estimateDbsize whether DBSIZE replies with an estimate for a large table, instead of counting its keys
 * @param followerReads whether a connection begins as after READONLY while this node is outside the cluster's voter zones
 */
public record RedisSettings(
        boolean enabled,
        int port,
        int connections,
        OptionalInt externalListener,
        boolean estimateDbsize,
        boolean followerReads) {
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

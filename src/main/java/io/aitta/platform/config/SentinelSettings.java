package io.aitta.platform.config;

import java.util.OptionalInt;

/**
 * The port that serves only Redis Sentinel commands; the section {@code aitta.sentinel}. It is open only if the Redis
 * port is.
 *
 * @param port the port to listen on; 0 for any free port, and empty for no Sentinel port
 * @param externalListener a second Sentinel port, whose clients are told the external addresses; see
 *     {@link RedisSettings#externalListener}
 * @param listAllMasters whether SENTINEL MASTERS lists all master names for anonymous connections too
 */
public record SentinelSettings(OptionalInt port, OptionalInt externalListener, boolean listAllMasters) {
    public static final SentinelSettings OFF = new SentinelSettings(OptionalInt.empty(), OptionalInt.empty(), false);

    static SentinelSettings read(ConfigSection section, RedisSettings redis) {
        var externalListener = section.portUnless("off", "external-listener");
        section.require(
                externalListener.isEmpty() || redis.externalListener().isPresent(),
                "external-listener",
                "set together with aitta.redis.external-listener");
        return new SentinelSettings(
                section.listenPortUnless("off", "port"), externalListener, section.flag("list-all-masters"));
    }
}

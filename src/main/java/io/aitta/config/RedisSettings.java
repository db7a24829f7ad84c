package io.aitta.config;

/**
 * The port for Redis clients; the section {@code aitta.redis}.
 *
 * @param enabled whether the port is open
 * @param port 0: any free port
 * @param connections the maximum number of client connections
 */
public record RedisSettings(boolean enabled, int port, int connections) {
    static RedisSettings read(ConfigSection section) {
        return new RedisSettings(
                section.flag("enabled"),
                section.integer("port", 0, 65_535),
                section.integer("connections", 1, 1_000_000));
    }
}

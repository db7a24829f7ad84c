package io.aitta.platform.config;

import java.util.Map;

/**
 * Translates the names that loggers had in release 0.5.0, before their packages moved. A cluster's settings and users' logback
 * files still have the old names, which would otherwise have no effect.
 */
public final class MovedLoggers {
    private static final String ROOT = "io.aitta.";

    /** The new name of each moved package that logs. */
    private static final Map<String, String> PACKAGES = Map.ofEntries(
            Map.entry("config", "platform.config"),
            Map.entry("security", "platform.security"),
            Map.entry("health", "platform.health"),
            Map.entry("metrics", "platform.metrics"),
            Map.entry("internals", "platform.internals"),
            Map.entry("api.redis", "redis.port"),
            Map.entry("api.pubsub", "redis.pubsub"),
            Map.entry("api.scripts", "redis.scripts"),
            Map.entry("lua", "redis.lua"),
            Map.entry("search", "redis.search"),
            Map.entry("cli", "tools.cli"),
            Map.entry("backup", "tools.backup"),
            Map.entry("s3", "tools.s3"),
            Map.entry("transfer", "tools.transfer"));

    private MovedLoggers() {}

    /** Returns the name itself if the logger has not moved. */
    public static String currentName(String name) {
        for (var moved : PACKAGES.entrySet()) {
            String old = ROOT + moved.getKey();
            if (name.equals(old) || name.startsWith(old + ".")) {
                return ROOT + moved.getValue() + name.substring(old.length());
            }
        }
        return name;
    }
}

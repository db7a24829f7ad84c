package io.aitta.platform.config;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigList;
import com.typesafe.config.ConfigObject;
import com.typesafe.config.ConfigParseOptions;
import com.typesafe.config.ConfigValueFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * All settings of a node, checked once when it starts. Each of these sources takes precedence over those before it:
 * reference.conf (all keys with explanations), application.conf (internal settings), the operator's file, overrides,
 * and command-line options. System properties outside {@code aitta} take precedence over all, as Pekko's users expect.
 * Immutable. {@link LiveSettings} has those that change while a node runs.
 *
 * @param config the merged and resolved configuration, for the actor system and for packages that read sections with
 *     {@link #section(String)}
 */
public record Settings(
        NodeSettings node,
        GrpcSettings grpc,
        HttpSettings http,
        RedisSettings redis,
        SentinelSettings sentinel,
        Optional<ExternalSettings> external,
        LimitSettings limits,
        Config config) {
    /**
     * The build relocates application.conf to this path, so that it is not merged with that of an embedding
     * application.
     */
    private static final String WIRING = "aitta/application.conf";

    /** The configuration key that each option of {@code serve} sets. */
    private static final Map<String, String> FLAGS = Map.ofEntries(
            Map.entry("--node-id", "aitta.node.id"),
            Map.entry("--data-dir", "aitta.node.data-dir"),
            Map.entry("--host", "aitta.node.host"),
            Map.entry("--bind", "aitta.node.bind"),
            Map.entry("--grpc-port", "aitta.grpc.port"),
            Map.entry("--cluster-port", "aitta.node.cluster-port"),
            Map.entry("--replication-port", "aitta.node.replication-port"),
            Map.entry("--http-port", "aitta.http.port"),
            Map.entry("--redis-port", "aitta.redis.port"),
            Map.entry("--sentinel-port", "aitta.sentinel.port"),
            Map.entry("--external-host", "aitta.external.host"),
            Map.entry("--external-grpc-port", "aitta.external.grpc-port"),
            Map.entry("--external-http-port", "aitta.external.http-port"),
            Map.entry("--external-redis-port", "aitta.external.redis-port"),
            Map.entry("--external-sentinel-port", "aitta.external.sentinel-port"),
            Map.entry("--seeds", "aitta.node.seeds"),
            Map.entry("--relocated", "aitta.node.relocated"),
            Map.entry("--force-new-cluster", "aitta.node.force-new-cluster"),
            Map.entry("--zone", "aitta.node.zone"),
            Map.entry("--weight", "aitta.node.weight"));

    /**
     * @throws ConfigException if a setting is invalid; the message names its key or flag, where it was set, and the
     *     allowed values
     */
    public static Settings load(ServeOptions options) {
        return load(options, "the command line");
    }

    /**
     * The settings of an embedded node.
     *
     * @param overrides keys and their values as text
     * @throws ConfigException if a setting is invalid
     */
    public static Settings of(Map<String, String> overrides) {
        return load(new ServeOptions(Optional.empty(), Map.of(), overrides), "the node's settings");
    }

    /** @param origin where the overrides were set, for error messages */
    private static Settings load(ServeOptions options, String origin) {
        Config wiring = ConfigFactory.parseResources(
                WIRING, ConfigParseOptions.defaults().setAllowMissing(false));
        Config reference = ConfigFactory.defaultReferenceUnresolved();
        ConfigObject known = wiring.withFallback(reference).resolve().root();
        Config file = options.config().map(Settings::parse).orElse(ConfigFactory.empty());
        Config given = flags(options.flags())
                .withFallback(overrides(options.overrides(), known, origin))
                .withFallback(file);
        Config merged = resolved(
                ConfigFactory.defaultOverrides()
                        .withoutPath("aitta")
                        .withFallback(given)
                        .withFallback(wiring)
                        .withFallback(reference),
                options);
        new ConfigKeyValidator(known).check(merged.root());
        return read(merged);
    }

    static Settings read(Config merged) {
        boolean hasSqlJournal =
                !ConfigSection.of(merged, "aitta.journal").string("backend").equals("segments");
        var limits = LimitSettings.read(ConfigSection.of(merged, "aitta.limits"), hasSqlJournal);
        GrpcSettings grpc = GrpcSettings.read(ConfigSection.of(merged, "aitta.grpc"), executionTime(merged), limits);
        var external = ExternalSettings.read(ConfigSection.of(merged, "aitta.external"));
        var redis = RedisSettings.read(ConfigSection.of(merged, "aitta.redis"));
        ConfigSection.of(merged, "aitta.redis")
                .require(
                        redis.externalListener().isEmpty() || external.isPresent(),
                        "external-listener",
                        "set together with aitta.external.host (--external-host)");
        return new Settings(
                NodeSettings.read(ConfigSection.of(merged, "aitta.node")),
                grpc,
                HttpSettings.read(ConfigSection.of(merged, "aitta.http")),
                redis,
                SentinelSettings.read(ConfigSection.of(merged, "aitta.sentinel"), redis),
                external,
                limits,
                merged);
    }

    /** How long one command, transaction or script may run. */
    public Duration executionTime() {
        return executionTime(config);
    }

    private static Duration executionTime(Config merged) {
        return ConfigSection.of(merged, "aitta.limits")
                .duration("execution-time", Duration.ofMillis(100), Duration.ofMinutes(5));
    }

    /** Returns a copy with the given keys overridden. */
    public Settings with(Map<String, ?> values) {
        return read(ConfigFactory.parseMap(values).withFallback(config));
    }

    /** A section of {@link #config()}, such as {@code aitta.store}. */
    public ConfigSection section(String path) {
        return ConfigSection.of(config, path);
    }

    private static Config parse(Path file) {
        if (!Files.isRegularFile(file)) {
            throw new ConfigException("--config " + file + ": there is no such file");
        }
        try {
            return ConfigFactory.parseFile(file.toFile());
        } catch (com.typesafe.config.ConfigException failure) {
            throw new ConfigException("--config " + file + " cannot be read: " + failure.getMessage(), failure);
        }
    }

    private static Config resolved(Config unresolved, ServeOptions options) {
        try {
            return unresolved.resolve();
        } catch (com.typesafe.config.ConfigException failure) {
            String file =
                    options.config().map(path -> "--config " + path + ": ").orElse("");
            throw new ConfigException(file + failure.getMessage(), failure);
        }
    }

    /** Converts values from text. If a key holds a list, the text is split at commas. */
    private static Config overrides(Map<String, String> overrides, ConfigObject known, String origin) {
        Config config = ConfigFactory.empty();
        for (var entry : overrides.entrySet()) {
            String key = SettingKeys.pathOf(entry.getKey());
            try {
                boolean isList =
                        known.toConfig().hasPath(key) && known.toConfig().getValue(key) instanceof ConfigList;
                Object value = isList ? List.of(entry.getValue().split(",")) : entry.getValue();
                config = config.withValue(key, ConfigValueFactory.fromAnyRef(value, origin));
            } catch (com.typesafe.config.ConfigException failure) {
                throw new ConfigException("'" + key + "' is not a configuration key", failure);
            }
        }
        return config;
    }

    private static Config flags(Map<String, Object> flags) {
        Config config = ConfigFactory.empty();
        for (var flag : flags.entrySet()) {
            config = config.withValue(
                    FLAGS.get(flag.getKey()), ConfigValueFactory.fromAnyRef(flag.getValue(), flag.getKey()));
        }
        return config;
    }
}

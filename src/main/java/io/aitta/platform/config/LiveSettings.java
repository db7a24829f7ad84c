package io.aitta.platform.config;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.typesafe.config.Config;
import com.typesafe.config.ConfigValue;
import com.typesafe.config.ConfigValueFactory;
import io.aitta.common.OutsideText;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The settings of a running node. A {@linkplain SettingKeys#isLive live} setting has the cluster's value if there is one
 * ({@code aitta config set}), and otherwise the value from the node's files as they were last read. Any other setting
 * keeps the value with which the node has started.
 *
 * <p>Each part of the node {@linkplain #follow follows} its settings with the function that parses them. The same
 * functions validate a change before it is made, so a value is accepted exactly if a file could have it. Thread-safe.
 */
public final class LiveSettings {
    /** The origin of the cluster's values. */
    public static final String CLUSTER = "cluster";

    private static final Logger log = LoggerFactory.getLogger(LiveSettings.class);

    private record Follower<T>(Function<Settings, T> parser, Consumer<T> listener, AtomicReference<T> value) {
        void update(Settings settings) {
            T next = parser.apply(settings);
            if (!next.equals(value.getAndSet(next))) {
                listener.accept(next);
            }
        }
    }

    private final Settings started;
    private final LongSupplier executionNanos;

    @GuardedBy("this")
    private final List<Follower<?>> followers = new ArrayList<>();

    @GuardedBy("this")
    private Config files;

    /** The cluster's values as they were last received, including any that this node cannot use. */
    @GuardedBy("this")
    private Map<String, String> received = Map.of();

    @GuardedBy("this")
    private Map<String, String> ofCluster = Map.of();

    private volatile Settings current;
    private volatile boolean hasRejectedFiles;
    private volatile Map<String, ConfigValue> afterRestart = Map.of();

    public LiveSettings(Settings started) {
        this.started = started;
        files = started.config();
        current = combine(files, Map.of());
        var nanos = follow(settings -> settings.executionTime().toNanos());
        executionNanos = nanos::get;
    }

    /** The settings in effect. One volatile read. */
    public Settings current() {
        return current;
    }

    /** {@link Settings#executionTime} in effect, in nanoseconds. */
    public LongSupplier executionNanos() {
        return executionNanos;
    }

    /** {@link GrpcSettings#defaultDeadline} in effect. By default, it follows the execution time limit. */
    public Duration defaultDeadline() {
        return current.grpc().defaultDeadline();
    }

    /** The settings that need a restart and have another value in the reloaded files, with that value. */
    Map<String, ConfigValue> afterRestart() {
        return afterRestart;
    }

    /**
     * Parses settings now and after each change. The result costs one volatile read.
     *
     * @param parser has no side effects, and throws a {@link ConfigException} if a value is invalid
     */
    public <T> Supplier<T> follow(Function<Settings, T> parser) {
        return follow(parser, value -> {});
    }

    /** @param listener gets the parsed value now, and then each value that differs from the previous one; must be quick */
    public synchronized <T> Supplier<T> follow(Function<Settings, T> parser, Consumer<T> listener) {
        var follower = new Follower<>(parser, listener, new AtomicReference<>());
        follower.update(current);
        followers.add(follower);
        return () -> requireNonNull(follower.value.get());
    }

    /** @throws ConfigException unless the key is a live setting; the message says what to do instead */
    public void requireLive(String key) {
        if (SettingKeys.isLive(key)) {
            return;
        }
        if (SettingKeys.valuesOf(started.config()).containsKey(key)) {
            throw new ConfigException(key + " needs a restart: set it in the configuration file of each node, and"
                    + " restart one node after the other");
        }
        throw new ConfigException(
                SettingKeys.MAPS.contains(key)
                        ? key + " needs a name, as in " + key + ".NAME"
                        : "there is no setting " + OutsideText.name(key)
                                + new ConfigKeyValidator(started.config().root())
                                        .nearest(key)
                                        .filter(known -> !known.equals(key))
                                        .map(known -> "; did you mean " + known + "?")
                                        .orElse("; 'aitta config set --help' lists those that can be changed"));
    }

    /** @throws ConfigException unless the cluster may have this value; the message names the allowed values */
    public synchronized void check(String key, String value) {
        requireLive(key);
        validated(started.config(), Map.of(key, value));
    }

    /** Replaces the cluster's values. A value that this node cannot use, as one of a newer release, is logged and ignored. */
    public synchronized void setClusterValues(Map<String, String> values) {
        if (values.equals(received)) {
            return;
        }
        var usable = new HashMap<>(values);
        if (!areUsable(values)) {
            for (var entry : values.entrySet()) {
                if (!areUsable(Map.ofEntries(entry))) {
                    log.warn("This node cannot use the cluster's setting {}, and ignores it", entry);
                    usable.remove(entry.getKey());
                }
            }
        }
        received = values;
        ofCluster = usable;
        use(combine(files, usable));
    }

    @GuardedBy("this")
    private boolean areUsable(Map<String, String> cluster) {
        try {
            cluster.keySet().forEach(this::requireLive);
            validated(started.config(), cluster);
            return true;
        } catch (ConfigException invalid) {
            log.debug("A setting of the cluster is invalid", invalid);
            return false;
        }
    }

    /**
     * Takes the live settings from files that were read again, and logs the other settings that have changed.
     *
     * @param reader reads the files, or throws a {@link ConfigException}
     * @return what {@code reader} has returned
     * @throws ConfigException if the files are invalid; no setting changes then
     */
    public Settings reload(Supplier<Settings> reader) {
        try {
            Settings loaded = reader.get();
            useFiles(loaded);
            hasRejectedFiles = false;
            return loaded;
        } catch (RuntimeException invalid) {
            hasRejectedFiles = true;
            throw invalid;
        }
    }

    /** Whether the last {@link #reload} has failed, so that the node would probably not start again. */
    public boolean hasRejectedFiles() {
        return hasRejectedFiles;
    }

    private synchronized void useFiles(Settings loaded) {
        validated(loaded.config(), Map.of());
        files = loaded.config();
        use(combine(files, ofCluster));
        var running = SettingKeys.valuesOf(started.config());
        var changed = new TreeMap<>(SettingKeys.valuesOf(files));
        changed.entrySet()
                .removeIf(entry -> SettingKeys.isLive(entry.getKey())
                        || isAnyFreePort(entry.getKey(), entry.getValue())
                        || textOf(entry.getValue())
                                .equals(textOf(running.getOrDefault(entry.getKey(), entry.getValue()))));
        afterRestart = changed;
        if (!changed.isEmpty()) {
            log.warn("These settings have changed, but need a restart: {}", String.join(", ", changed.keySet()));
        }
    }

    /** A node that restarts itself has the port that it has chosen in place of the 0. */
    private static boolean isAnyFreePort(String key, ConfigValue value) {
        return key.endsWith("port") && textOf(value).equals("0");
    }

    private static String textOf(ConfigValue value) {
        return String.valueOf(value.unwrapped());
    }

    @GuardedBy("this")
    @SuppressWarnings("ReturnValueIgnored") // A parser throws if a value is invalid.
    private void validated(Config own, Map<String, String> cluster) {
        var candidate = combine(own, cluster);
        followers.forEach(follower -> follower.parser().apply(candidate));
    }

    private Settings combine(Config own, Map<String, String> cluster) {
        var live = SettingKeys.valuesOf(own);
        live.keySet().removeIf(key -> !SettingKeys.isLive(key));
        cluster.forEach((key, value) -> live.put(key, ConfigValueFactory.fromAnyRef(value, CLUSTER)));
        Config config = started.config();
        for (String map : SettingKeys.MAPS) {
            config = config.withValue(map, ConfigValueFactory.fromMap(Map.of()));
        }
        for (var entry : live.entrySet()) {
            try {
                config = config.withValue(SettingKeys.pathOf(entry.getKey()), entry.getValue());
            } catch (com.typesafe.config.ConfigException.BadPath malformed) {
                throw new ConfigException("'" + OutsideText.name(entry.getKey()) + "' is not a key", malformed);
            }
        }
        return Settings.read(config);
    }

    @GuardedBy("this")
    private void use(Settings next) {
        var before = SettingKeys.valuesOf(current.config());
        var after = SettingKeys.valuesOf(next.config());
        current = next;
        followers.forEach(follower -> follower.update(next));
        after.forEach((key, value) -> {
            if (!value.equals(before.remove(key))) {
                log.info("{} is now {} ({})", key, textOf(value), ConfigSection.where(value.origin()));
            }
        });
        before.keySet().forEach(key -> log.info("{} is no longer set", key));
    }
}

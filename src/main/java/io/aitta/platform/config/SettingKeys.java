package io.aitta.platform.config;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigUtil;
import com.typesafe.config.ConfigValue;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The keys of settings as operators write them, and which of them can change while a node runs. A key has no quotes, even
 * where its HOCON path needs them: {@code aitta.quota.table.logs.*} is the path {@code aitta.quota.table."logs.*"}.
 */
public final class SettingKeys {
    public static final String LOG_LEVELS = "aitta.log-level";
    public static final String TABLE_QUOTAS = "aitta.quota.table";
    public static final String USER_QUOTAS = "aitta.quota.user";

    /** The sections whose keys are names that the operator chooses. All are live. */
    static final List<String> MAPS = List.of(LOG_LEVELS, TABLE_QUOTAS, USER_QUOTAS);

    /** The other live keys. Whoever reads one of them must do so through {@link LiveSettings}. */
    private static final List<String> LIVE = List.of(
            "aitta.health.slow-fsync",
            "aitta.limits.execution-time",
            "aitta.orchestrator.repair-after",
            "aitta.replica.load-bandwidth",
            "aitta.replica.snapshot-bandwidth",
            "aitta.replication.keep-age",
            "aitta.replication.retention-size",
            "aitta.slow-log.entries",
            "aitta.slow-log.threshold");

    private static final String ROOT = "aitta";

    private SettingKeys() {}

    /** Adds the leading {@code aitta.} to a key or section that lacks it. */
    public static String whole(String key) {
        return isWithin(key, ROOT) ? key : ROOT + "." + key;
    }

    /** Whether a key is this section, or is in it. */
    public static boolean isWithin(String key, String section) {
        return key.equals(section) || key.startsWith(section.endsWith(".") ? section : section + ".");
    }

    /** Whether the setting can change without a restart. */
    public static boolean isLive(String key) {
        return LIVE.contains(key) || mapOf(key).isPresent();
    }

    /** Whether a key or section is valid even if no value is set in it. */
    public static boolean mayBeUnset(String prefix) {
        return MAPS.stream().anyMatch(map -> isWithin(prefix, map) || isWithin(map, prefix));
    }

    /** The name of the logger, table or user in a key; empty if the key is not in this section. */
    public static Optional<String> nameIn(String map, String key) {
        return key.startsWith(map + ".") ? Optional.of(key.substring(map.length() + 1)) : Optional.empty();
    }

    private static Optional<String> mapOf(String key) {
        return MAPS.stream().filter(map -> key.startsWith(map + ".")).findAny();
    }

    /** The HOCON path of a key. */
    static String pathOf(String key) {
        return mapOf(key)
                .filter(map -> !key.contains("\""))
                .map(map -> map + "." + ConfigUtil.quoteString(key.substring(map.length() + 1)))
                .orElse(key);
    }

    /** All of Aitta's values in a resolved configuration, sorted by key. */
    static Map<String, ConfigValue> valuesOf(Config config) {
        var values = new TreeMap<String, ConfigValue>();
        config.withOnlyPath(ROOT)
                .entrySet()
                .forEach(entry -> values.put(String.join(".", ConfigUtil.splitPath(entry.getKey())), entry.getValue()));
        return values;
    }
}

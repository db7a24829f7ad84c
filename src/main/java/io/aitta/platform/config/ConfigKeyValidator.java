package io.aitta.platform.config;

import static java.util.Map.entry;

import com.typesafe.config.ConfigObject;
import com.typesafe.config.ConfigOrigin;
import com.typesafe.config.ConfigUtil;
import com.typesafe.config.ConfigValue;
import com.typesafe.config.ConfigValueType;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jline.utils.Levenshtein;
import org.jspecify.annotations.Nullable;

/**
 * The valid configuration keys, which are those in reference.conf. Without this check, a misspelt key would be ignored,
 * and the node would run with the default value.
 */
final class ConfigKeyValidator {
    private static final String ROOT = "aitta";

    /** What to do about a removed key whose nearest key would be bad advice, as token-file is for quota-file. */
    private static final Map<String, String> REMOVED = Map.of(
            "aitta.security.quota-file", "Remove it, and put its quotas into the section aitta.quota.table",
            "aitta.split.spread-size", "Remove it");

    private final ConfigObject reference;
    private final List<String> paths = new ArrayList<>();

    /** @param reference the resolved default configuration, which has all valid keys */
    ConfigKeyValidator(ConfigObject reference) {
        this.reference = reference;
        collect(reference.toConfig().getObject(ROOT), ROOT);
    }

    /**
     * Checks the keys that a user has set. Keys outside {@code aitta} belong to libraries and are not checked, unless a
     * top-level name looks like a misspelt {@code aitta}.
     *
     * @throws ConfigException if a key is unknown, or is a value instead of a section or the reverse; it names the
     *     first such key
     */
    void check(ConfigObject given) {
        for (var entry : given.entrySet()) {
            if (entry.getKey().equals(ROOT)) {
                check(entry.getValue(), reference.get(ROOT), ROOT);
            } else if (!reference.containsKey(entry.getKey()) && Levenshtein.distance(entry.getKey(), ROOT) <= 2) {
                throw unknown(entry.getKey(), originOf(entry.getValue()), Optional.of(ROOT));
            }
        }
    }

    private void check(ConfigValue given, @Nullable ConfigValue known, String path) {
        if (REMOVED.containsKey(path)) {
            throw new ConfigException(
                    path + " (" + ConfigSection.where(given.origin()) + ") no longer exists. " + REMOVED.get(path));
        }
        if (known == null) {
            throw unknown(path, originOf(given), nearest(path));
        }
        boolean isSection = known.valueType() == ConfigValueType.OBJECT;
        if (isSection != (given.valueType() == ConfigValueType.OBJECT)) {
            throw new ConfigException(path + " (" + ConfigSection.where(given.origin()) + ") is "
                    + (isSection ? "a section with keys of its own, not a value" : "one value, not a section"));
        }
        if (isSection && !SettingKeys.MAPS.contains(path)) {
            ((ConfigObject) given)
                    .forEach((key, value) ->
                            check(value, ((ConfigObject) known).get(key), path + "." + ConfigUtil.joinPath(key)));
        }
    }

    /** Returns the place where a value was set. For a section, this is the place of its first value. */
    private static ConfigOrigin originOf(ConfigValue value) {
        return value instanceof ConfigObject section && !section.isEmpty()
                ? originOf(section.values().iterator().next())
                : value.origin();
    }

    private static ConfigException unknown(String path, ConfigOrigin origin, Optional<String> nearest) {
        return new ConfigException("unknown key " + path + " in " + ConfigSection.where(origin)
                + nearest.map(known -> "; did you mean " + known + "?")
                        .orElse("; reference.conf lists and explains all keys"));
    }

    /** The valid key or section that a misspelt one may stand for. */
    Optional<String> nearest(String path) {
        int tolerable = Math.max(3, path.length() / 4);
        return paths.stream()
                .min(Comparator.comparingInt(known -> Levenshtein.distance(path, known)))
                .filter(known -> Levenshtein.distance(path, known) <= tolerable);
    }

    private void collect(ConfigObject section, String path) {
        section.forEach((key, value) -> {
            String full = path + "." + ConfigUtil.joinPath(key);
            paths.add(full);
            if (value instanceof ConfigObject inner) {
                collect(inner, full);
            }
        });
    }
}

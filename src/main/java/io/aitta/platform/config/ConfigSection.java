package io.aitta.platform.config;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigOrigin;
import com.typesafe.config.ConfigUtil;
import com.typesafe.config.ConfigValue;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Reads the keys of one section, such as {@code aitta.grpc}, with their types and ranges. If a value is invalid, it
 * throws a {@link ConfigException} that says where the value was set and what is allowed. Immutable.
 */
public final class ConfigSection {
    private final Config root;
    private final String path;

    private ConfigSection(Config root, String path) {
        this.root = root;
        this.path = path;
    }

    /**
     * @param root the whole resolved configuration. It must have all keys of the section, which reference.conf ensures
     * @param path the name of the section, such as {@code aitta.grpc}
     */
    public static ConfigSection of(Config root, String path) {
        return new ConfigSection(root, path);
    }

    public String string(String key) {
        return read(key, "text", root::getString);
    }

    public boolean flag(String key) {
        return read(key, "true or false", root::getBoolean);
    }

    public int integer(String key, int min, int max) {
        String expected = String.format(Locale.ROOT, "a whole number from %,d to %,d", min, max);
        return between((long) min, (long) max, key, expected, root::getLong).intValue();
    }

    /** Reads a port from 1 to 65,535. The result is empty if the value is {@code word}, such as {@code off}. */
    public OptionalInt portUnless(String word, String key) {
        return portUnless(word, key, 1);
    }

    /** Like {@link #portUnless(String, String)}, but also accepts 0, which means any free port. */
    public OptionalInt listenPortUnless(String word, String key) {
        return portUnless(word, key, 0);
    }

    private OptionalInt portUnless(String word, String key, long min) {
        String expected = "a port from " + min + " to 65,535, or " + word;
        return string(key).equals(word)
                ? OptionalInt.empty()
                : OptionalInt.of(
                        between(min, 65_535L, key, expected, root::getLong).intValue());
    }

    public double number(String key, double min, double max) {
        String expected = "a number from " + min + " to " + max;
        return between(min, max, key, expected, root::getDouble);
    }

    /** A size such as {@code 512 KiB}. */
    public int bytes(String key, int min, int max) {
        return (int) longBytes(key, min, max);
    }

    /** A size that may exceed 2 GiB. */
    public long longBytes(String key, long min, long max) {
        String expected =
                String.format(Locale.ROOT, "a size from %,d to %,d bytes; units are KiB, MiB and GiB", min, max);
        return between(min, max, key, expected, root::getBytes);
    }

    /** A duration such as {@code 5 s}. Only 0 needs no unit. */
    public Duration duration(String key, Duration min, Duration max) {
        String expected = "a time from " + spell(min) + " to " + spell(max) + ", with a unit: ms, s, m, h or d";
        requireUnit(key, expected);
        return between(min, max, key, expected, root::getDuration);
    }

    /** Rejects a bare number other than 0, which the configuration library would take for milliseconds or bytes. */
    public void requireUnit(String key, String expected) {
        String value = read(key, expected, root::getString).strip();
        require(!value.matches("[0-9.]*[1-9][0-9.]*"), key, expected);
    }

    public List<String> strings(String key) {
        return read(key, "a list of strings, such as [\"a\", \"b\"]", root::getStringList);
    }

    /**
     * The names in a section whose keys the operator chooses, each with the key by which the other methods read its value.
     *
     * @param checkName throws an {@link IllegalArgumentException} that says what would be right
     */
    public Map<String, String> names(Consumer<String> checkName) {
        var keys = new TreeMap<String, String>();
        for (var entry : root.getConfig(path).entrySet()) {
            String name = String.join(".", ConfigUtil.splitPath(entry.getKey()));
            try {
                checkName.accept(name);
            } catch (IllegalArgumentException invalid) {
                throw new ConfigException(
                        "a name in " + path + " (" + where(entry.getValue().origin()) + "): " + invalid.getMessage(),
                        invalid);
            }
            keys.put(name, entry.getKey());
        }
        return keys;
    }

    /**
     * Throws unless {@code holds}, naming the key and the expected value. Use it for constraints that span several
     * settings.
     */
    public void require(boolean holds, String key, String expected) {
        if (!holds) {
            throw new ConfigException(describe(key) + ": must be " + expected);
        }
    }

    private <T extends Comparable<T>> T between(T min, T max, String key, String expected, Function<String, T> reader) {
        T value = read(key, expected, reader);
        require(value.compareTo(min) >= 0 && value.compareTo(max) <= 0, key, expected);
        return value;
    }

    private <T> T read(String key, String expected, Function<String, T> reader) {
        try {
            return reader.apply(path + "." + key);
        } catch (com.typesafe.config.ConfigException failure) {
            throw new ConfigException(describe(key) + ": must be " + expected, failure);
        }
    }

    private String describe(String key) {
        String full = path + "." + key;
        if (!root.hasPath(full)) {
            return full + " is not set";
        }
        ConfigValue value = root.getValue(full);
        return full + " = " + value.unwrapped() + " (" + where(value.origin()) + ")";
    }

    /** Where a value was set: {@code default}, FILE:LINE if known, or otherwise a description of its origin. */
    static String where(ConfigOrigin origin) {
        if (origin.resource() != null) {
            return "default";
        } else if (origin.filename() != null) {
            return origin.filename() + ":" + origin.lineNumber();
        }
        return origin.description();
    }

    private static String spell(Duration duration) {
        return duration.toMillis() % 1000 == 0 ? duration.toSeconds() + " s" : duration.toMillis() + " ms";
    }
}

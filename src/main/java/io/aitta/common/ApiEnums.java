package io.aitta.common;

import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/**
 * Converts between full and short names of the public API's enum constants. The full name is prefixed with the enum's
 * name, as in {@code ROLE_PRIMARY}; the short name omits the prefix.
 */
public final class ApiEnums {
    private static final Pattern BETWEEN_WORDS = Pattern.compile("(?<=[a-z])(?=[A-Z])");

    /** By the enum's name. Encoding a topology converts several constants for each node and each move. */
    private static final Map<String, String> PREFIXES = new ConcurrentHashMap<>();

    private ApiEnums() {}

    public static String shortName(Enum<?> constant) {
        return shortName(constant.getDeclaringClass().getSimpleName(), constant.name());
    }

    /** @param type the name of the enum, such as {@code NodeState} */
    public static String shortName(String type, String constant) {
        String prefix = prefixOf(type);
        return constant.startsWith(prefix) ? constant.substring(prefix.length()) : constant;
    }

    /** @throws IllegalArgumentException if the enum has no constant with this short name */
    public static <E extends Enum<E>> E of(Class<E> type, String shortName) {
        return Enum.valueOf(type, prefixOf(type.getSimpleName()) + shortName);
    }

    private static String prefixOf(String type) {
        return PREFIXES.computeIfAbsent(
                type, name -> BETWEEN_WORDS.matcher(name).replaceAll("_").toUpperCase(Locale.ROOT) + "_");
    }
}

package io.aitta.common;

import com.google.common.base.CaseFormat;

/**
 * Converts between full and short names of the public API's enum constants. The full name is prefixed with the enum's
 * name, as in {@code ROLE_PRIMARY}; the short name omits the prefix.
 */
public final class ApiEnums {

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
        return CaseFormat.UPPER_CAMEL.to(CaseFormat.UPPER_UNDERSCORE, type) + "_";
    }
}

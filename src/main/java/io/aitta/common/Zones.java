package io.aitta.common;

import java.util.Collection;

/**
 * How zones form regions. The region of a zone is the part of its name before the first dot, so {@code east.a} and
 * {@code east.b} are in the region {@code east}. A zone without a dot is a region by itself.
 */
public final class Zones {
    /** The zone of a node that was given none. */
    public static final String DEFAULT = "default";

    private Zones() {}

    public static String regionOf(String zone) {
        int dot = zone.indexOf('.');
        return dot <= 0 ? zone : zone.substring(0, dot);
    }

    /** Whether {@code name} is the name of the zone or of the zone's region: {@code east} covers {@code east.a}. */
    public static boolean covers(String name, String zone) {
        return name.equals(zone) || name.equals(regionOf(zone));
    }

    /** Whether one of the names {@link #covers} the zone. An empty collection allows every zone. */
    public static boolean allow(Collection<String> names, String zone) {
        return names.isEmpty() || names.contains(zone) || names.contains(regionOf(zone));
    }

    /** 0 for the same zone, 1 for two zones of one region, and otherwise 2. */
    public static int distance(String zone, String other) {
        return zone.equals(other) ? 0 : regionOf(zone).equals(regionOf(other)) ? 1 : 2;
    }
}

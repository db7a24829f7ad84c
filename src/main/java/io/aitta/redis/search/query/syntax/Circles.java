package io.aitta.redis.search.query.syntax;

import com.google.common.base.Ascii;
import io.aitta.redis.commands.RedisException;
import io.aitta.redis.search.schema.SchemaField;

/** Checks the arguments of a geographic filter. */
public final class Circles {

    /** The radius of the earth with which Redis computes distances. */
    public static final double EARTH_RADIUS_METERS = 6_372_797.560856;

    private Circles() {}

    public static Node.Circle of(SchemaField field, double longitude, double latitude, double radius, String unit) {
        double unitMeters = switch (Ascii.toLowerCase(unit)) {
            case "m" -> 1;
            case "km" -> 1000;
            case "mi" -> 1609.34;
            case "ft" -> 0.3048;
            default -> throw new RedisException("Invalid GeoFilter unit");
        };
        if (!(Math.abs(longitude) <= 180 && Math.abs(latitude) <= 90)) {
            throw new RedisException("Invalid GeoFilter lat/lon");
        }
        if (!(radius > 0)) {
            throw new RedisException("Invalid GeoFilter radius");
        }
        return new Node.Circle(field, longitude, latitude, Math.min(radius * unitMeters, 4 * EARTH_RADIUS_METERS));
    }
}

package io.aitta.redis.commands.collections;

import java.util.List;
import java.util.Set;

/** The area of Valkey's GEOSEARCH BYPOLYGON. Its edges are straight lines in the plane of longitude and latitude. */
record GeoPolygon(List<GeoPoint> vertices) {
    /**
     * The polygon's center, from which distances are measured: the direction of the sum of the vertices as vectors from
     * the center of the earth.
     */
    GeoPoint center() {
        double x = 0;
        double y = 0;
        double z = 0;
        for (var vertex : vertices) {
            double longitude = Math.toRadians(vertex.longitude());
            double latitude = Math.toRadians(vertex.latitude());
            x += Math.cos(latitude) * Math.cos(longitude);
            y += Math.cos(latitude) * Math.sin(longitude);
            z += Math.sin(latitude);
        }
        return new GeoPoint(Math.toDegrees(Math.atan2(y, x)), Math.toDegrees(Math.atan2(z, Math.hypot(x, y))));
    }

    /** Cells that cover the polygon's bounding box. */
    Set<GeoPoint.Cell> cells() {
        var longitudes = vertices.stream().mapToDouble(GeoPoint::longitude).summaryStatistics();
        var latitudes = vertices.stream().mapToDouble(GeoPoint::latitude).summaryStatistics();
        var southWest = new GeoPoint(longitudes.getMin(), latitudes.getMin());
        var northEast = new GeoPoint(longitudes.getMax(), latitudes.getMax());
        var corners = List.of(
                southWest,
                northEast,
                new GeoPoint(longitudes.getMin(), latitudes.getMax()),
                new GeoPoint(longitudes.getMax(), latitudes.getMin()));
        var center = center();
        return center.cellsAround(
                southWest,
                northEast,
                corners.stream().mapToDouble(center::metersTo).max().orElseThrow());
    }

    /** A point is inside if a line from it to the east crosses an odd number of edges. */
    boolean contains(GeoPoint point) {
        boolean isInside = false;
        var from = vertices.get(vertices.size() - 1);
        for (var to : vertices) {
            if (to.latitude() > point.latitude() != from.latitude() > point.latitude()) {
                double crossing = (from.longitude() - to.longitude())
                                * (point.latitude() - to.latitude())
                                / (from.latitude() - to.latitude())
                        + to.longitude();
                isInside ^= point.longitude() < crossing;
            }
            from = to;
        }
        return isInside;
    }
}

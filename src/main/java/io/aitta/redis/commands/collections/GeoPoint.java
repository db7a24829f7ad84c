package io.aitta.redis.commands.collections;

import java.util.LinkedHashSet;
import java.util.Set;

/**
 * A position in degrees. Its score in a sorted set is a geohash: the column and row of its cell in a grid of 2^26 by 2^26,
 * with their bits interleaved. So each cell of a coarser grid is a range of scores. The constants are those of Redis.
 */
record GeoPoint(double longitude, double latitude) {
    static final double MAX_LONGITUDE = 180;
    static final double MAX_LATITUDE = 85.05112878;
    private static final int FINEST = 26;
    private static final double EARTH_RADIUS_METERS = 6_372_797.560856;
    private static final double HALF_EQUATOR_METERS = 20_037_726.37;
    private static final double RADIANS = Math.PI / 180;

    /**
     * The offsets of a cell itself and of its eight neighbors, in cells to the east and to the north. They are in the
     * order in which Redis returns unsorted results.
     */
    private static final int[][] NEIGHBORS = {
        {0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}
    };

    /** A cell in the grid of 2^level by 2^level. */
    record Cell(long column, long row, int level) {
        long firstScore() {
            long bits = 0;
            for (int bit = 0; bit <= level; bit++) {
                bits |= (row >> bit & 1) << 2 * bit | (column >> bit & 1) << 2 * bit + 1;
            }
            return bits << 2 * (FINEST - level);
        }

        /** The exclusive end of the cell's range of scores. */
        long endScore() {
            return firstScore() + (1L << 2 * (FINEST - level));
        }

        private Cell moved(int east, int north) {
            long mask = (1L << level) - 1;
            return new Cell(east == 0 ? column : column + east & mask, north == 0 ? row : row + north & mask, level);
        }

        /** Returns the cell's south-western corner if {@code far} is 0, and its north-eastern corner if it is 1. */
        private GeoPoint corner(int far) {
            double cells = 1L << level;
            return new GeoPoint(
                    (column + far) / cells * (2 * MAX_LONGITUDE) - MAX_LONGITUDE,
                    (row + far) / cells * (2 * MAX_LATITUDE) - MAX_LATITUDE);
        }
    }

    /** The center of a score's cell. */
    static GeoPoint ofScore(double score) {
        long column = 0;
        long row = 0;
        for (int bit = 0; bit < Integer.SIZE; bit++) {
            row |= ((long) score >> 2 * bit & 1) << bit;
            column |= ((long) score >> 2 * bit + 1 & 1) << bit;
        }
        var cell = new Cell(column, row, FINEST);
        return new GeoPoint(
                Math.min(MAX_LONGITUDE, (cell.corner(0).longitude + cell.corner(1).longitude) / 2),
                Math.min(MAX_LATITUDE, (cell.corner(0).latitude + cell.corner(1).latitude) / 2));
    }

    long score() {
        return cell(FINEST, MAX_LATITUDE).firstScore();
    }

    private Cell cell(int level, double maxLatitude) {
        return new Cell(
                (long) Math.scalb((longitude + MAX_LONGITUDE) / (2 * MAX_LONGITUDE), level),
                (long) Math.scalb((latitude + maxLatitude) / (2 * maxLatitude), level),
                level);
    }

    /** The standard geohash, whose grid reaches the poles. As in Redis, the eleventh character is always 0. */
    String geohash() {
        long bits = cell(FINEST, 90).firstScore();
        var text = new StringBuilder();
        for (int shift = 2 * FINEST - 5; shift >= 0; shift -= 5) {
            text.append("0123456789bcdefghjkmnpqrstuvwxyz".charAt((int) (bits >> shift & 31)));
        }
        return text + "0";
    }

    /** The great-circle distance to another point, by the haversine formula. */
    double metersTo(GeoPoint other) {
        double east = Math.sin((other.longitude * RADIANS - longitude * RADIANS) / 2);
        if (east == 0) {
            return EARTH_RADIUS_METERS * Math.abs(other.latitude * RADIANS - latitude * RADIANS);
        }
        double north = Math.sin((other.latitude * RADIANS - latitude * RADIANS) / 2);
        double haversine =
                north * north + Math.cos(latitude * RADIANS) * Math.cos(other.latitude * RADIANS) * east * east;
        return 2 * EARTH_RADIUS_METERS * Math.asin(Math.sqrt(Math.min(1, haversine)));
    }

    /**
     * This point's cell and its neighbors, in the grid that Redis chooses for a shape around this point. All distances
     * are in meters.
     *
     * @param reach the distance to the shape's farthest point
     */
    Set<Cell> cellsAround(double halfWidth, double halfHeight, double reach) {
        double north = halfHeight / EARTH_RADIUS_METERS / RADIANS;
        double east = halfWidth / EARTH_RADIUS_METERS / Math.cos((Math.abs(latitude) + north) * RADIANS) / RADIANS;
        return cellsAround(
                new GeoPoint(longitude - east, latitude - north),
                new GeoPoint(longitude + east, latitude + north),
                reach);
    }

    /** Like {@link #cellsAround(double, double, double)}, for a shape with this bounding box. */
    Set<Cell> cellsAround(GeoPoint southWest, GeoPoint northEast, double reach) {
        int level = Math.abs(latitude) > 80 ? -3 : Math.abs(latitude) > 66 ? -2 : -1;
        for (double covered = reach; covered < HALF_EQUATOR_METERS && level < FINEST; covered *= 2) {
            level++;
        }
        var home = cell(Math.max(1, level), MAX_LATITUDE);
        var low = home.moved(-1, -1).corner(0);
        var high = home.moved(1, 1).corner(1);
        if (low.latitude > southWest.latitude
                || high.latitude < northEast.latitude
                || low.longitude > southWest.longitude
                || high.longitude < northEast.longitude) {
            home = cell(Math.max(1, level - 1), MAX_LATITUDE);
        }
        var cells = new LinkedHashSet<Cell>();
        for (int[] step : NEIGHBORS) {
            cells.add(home.moved(step[0], step[1]));
        }
        return cells;
    }
}

package io.aitta.storage.rocksdb;

import java.util.random.RandomGenerator;

/**
 * The part of a sample that falls to some rows: an interval of a line that has one random point, a pick, in each unit. The
 * length of the interval is the expected number of picks. The points are independent, because equally spaced points would
 * meet the same place in each of the 256 buckets. Immutable.
 */
public final class Picks {
    private final double[] points;
    private final double from;
    private final double to;

    private Picks(double[] points, double from, double to) {
        this.points = points;
        this.from = from;
        this.to = to;
    }

    /** A whole sample of {@code count} picks. */
    public static Picks draw(int count, RandomGenerator random) {
        double[] points = new double[count];
        for (int i = 0; i < count; i++) {
            points[i] = i + random.nextDouble();
        }
        return new Picks(points, 0, count);
    }

    /** The part of this interval between two fractions of its length, from 0 to 1. */
    public Picks part(double fromFraction, double toFraction) {
        return new Picks(points, from + fromFraction * expected(), from + toFraction * expected());
    }

    double expected() {
        return to - from;
    }

    /** Whether the rows are read wherever the points are. */
    public boolean isCertain() {
        return expected() >= 1;
    }

    /** How many times each of the rows counts; 0 if they are not read. The expected value is 1. */
    public double weight() {
        if (isCertain()) {
            return 1;
        }
        int hits = 0;
        for (int i = (int) from; i < Math.min(to, points.length); i++) {
            hits += points[i] >= from && points[i] < to ? 1 : 0;
        }
        return hits == 0 ? 0 : hits / expected();
    }
}

package io.aitta.storage.rocksdb;

import java.util.random.RandomGenerator;

/**
 * Decides which rows belong to a random sample that is weighted by size: see {@link SizeSampler}. Immutable.
 *
 * <p>Think of all rows as laid out along a line from 0 to n, where n is the size of the sample, and each row takes a
 * length in proportion to its bytes. Each unit of the line has one random point, a <em>pick</em>. An instance is the
 * interval of that line which a range of rows takes. So the interval's length is the number of picks that the range can
 * expect, and the range is sampled if the interval contains a pick.
 *
 * <p>Each unit draws its pick independently (stratified sampling). Evenly spaced picks could hit the same place in each
 * of the 256 buckets, whose rows are laid out alike.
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

    /** Draws {@code count} picks, and returns the whole line. */
    public static Picks draw(int count, RandomGenerator random) {
        double[] points = new double[count];
        for (int i = 0; i < count; i++) {
            points[i] = i + random.nextDouble();
        }
        return new Picks(points, 0, count);
    }

    /** Returns a part of this interval. Its bounds are given as fractions of this interval's length, from 0 to 1. */
    public Picks part(double fromFraction, double toFraction) {
        return new Picks(points, from + fromFraction * expected(), from + toFraction * expected());
    }

    double expected() {
        return to - from;
    }

    /**
     * Whether the interval is at least one unit long. Its rows are then always sampled, wherever the picks have fallen.
     */
    public boolean isCertain() {
        return expected() >= 1;
    }

    /**
     * The factor by which the rows of this interval count in an estimate; 0 if they are not sampled. For example, an
     * interval of length 0.1 has a pick one time in ten, and its rows then count ten times. So the expected weight is
     * always 1, and the estimate has no bias.
     */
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

package io.aitta.multijvm;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/**
 * Tells a leak from a plateau, in samples of one resource that were taken at regular intervals.
 *
 * <p>The first quarter of the samples is the warm-up. The rest is divided into three periods, of which only the least
 * sample counts, so spikes and the sawtooth of a cleaner do not matter. The resource keeps growing if that floor rises by
 * more than the tolerance twice. A single step, as of a pool that was enlarged once, is not a leak. The longer the run, the
 * slower the leak that is found.
 */
final class Growth {
    /** Two for the warm-up, and two for each period. */
    static final int MIN_SAMPLES = 8;

    private static final int PERIODS = 3;

    private final long tolerance;
    private final List<Long> samples = new ArrayList<>();

    /** @param tolerance by how much the floor may rise from one period to the next, in the unit of the samples */
    Growth(long tolerance) {
        this.tolerance = tolerance;
    }

    void add(long sample) {
        samples.add(sample);
    }

    /** The least sample of each period; empty if there are fewer than {@link #MIN_SAMPLES}. */
    List<Long> floors() {
        var floors = new ArrayList<Long>();
        var warm = samples.subList(samples.size() / 4, samples.size());
        for (int period = 0; period < PERIODS && samples.size() >= MIN_SAMPLES; period++) {
            int from = warm.size() * period / PERIODS;
            int to = warm.size() * (period + 1) / PERIODS;
            floors.add(Collections.min(warm.subList(from, to)));
        }
        return floors;
    }

    /** Stricter than not growing: the floor of the last quarter of the samples is within the tolerance of the one before. */
    boolean endsOnPlateau() {
        var floors = floors();
        return !floors.isEmpty() && floors.get(2) - floors.get(1) <= tolerance;
    }

    boolean keepsGrowing() {
        var floors = floors();
        return !floors.isEmpty()
                && floors.get(1) - floors.get(0) > tolerance
                && floors.get(2) - floors.get(1) > tolerance;
    }
}

package io.aitta.integrations.compare;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Decides when a system is warm. A round runs each load briefly, and its rate is the geometric mean of theirs. */
final class WarmUp {
    /** The rate is level when the last two rounds have gained at most this much on the best round before them. */
    static final int TOLERANCE_PERCENT = 5;

    /** The fewest rounds that can show a level rate. */
    static final int MIN_ROUNDS = 3;

    private final List<Double> rates = new ArrayList<>();

    /** @param perSecond of each load; a cold system may complete nothing */
    void addRound(List<Double> perSecond) {
        rates.add(
                geometricMean(perSecond.stream().map(rate -> Math.max(1, rate)).toList()));
    }

    List<Double> rates() {
        return List.copyOf(rates);
    }

    boolean isLevel() {
        int count = rates.size();
        return count >= MIN_ROUNDS
                && Collections.max(rates.subList(count - 2, count))
                        <= Collections.max(rates.subList(0, count - 2)) * (1 + TOLERANCE_PERCENT / 100.0);
    }

    static double geometricMean(List<Double> numbers) {
        return Math.exp(numbers.stream().mapToDouble(Math::log).average().orElseThrow());
    }
}

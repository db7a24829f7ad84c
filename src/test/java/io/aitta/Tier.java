package io.aitta;

/**
 * The tiers of tests; CONTRIBUTING.md says which test belongs where. Tests with the tag {@code seeded} run in the fast
 * tier, and with more seeds in the slow one. The nightly run is the slow tier with the most seeds.
 */
public final class Tier {
    private Tier() {}

    /**
     * The seed at which a randomized test begins. It is fixed, so that a build's result depends only on the code.
     * {@code deploy/soak} sets {@code -Daitta.seeds.first} to try others.
     */
    public static int firstSeed() {
        return Integer.getInteger("aitta.seeds.first", 1);
    }

    /** How many seeds a randomized test runs: the value of a system property, or else the number for the running tier. */
    public static int seeds(String property, int fast, int slow) {
        return Integer.getInteger(property, Boolean.getBoolean("aitta.slow") ? slow : fast);
    }

    /** As {@link #seeds(String, int, int)}, with a larger number for the nightly run. */
    public static int seeds(String property, int fast, int slow, int nightly) {
        return seeds(property, fast, Boolean.getBoolean("aitta.nightly") ? nightly : slow);
    }
}

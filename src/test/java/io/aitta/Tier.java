package io.aitta;

/**
 * The tiers of tests; CONTRIBUTING.md says which test belongs where. Tests with the tag {@code seeded} run in the fast
 * tier, and with more seeds in the slow one. The nightly run is the slow tier with the most seeds.
 */
public final class Tier {
    private Tier() {}

    /**
     * The seed at which a randomized test begins: 1, unless {@code -Daitta.seeds.first} is set. {@code .ci/run} derives it
     * from the commit, and {@code deploy/soak} chooses it at random. Tests use it through {@link Seeds}.
     */
    public static int firstSeed() {
        return Integer.getInteger("aitta.seeds.first", 1);
    }

    /** How many seeds a randomized test runs: the value of a system property, or else the number for the running tier. */
    public static int seeds(String property, int fast, int slow) {
        return Integer.getInteger(property, isSlow() ? slow : fast);
    }

    /** As {@link #seeds(String, int, int)}, with a larger number for the nightly run. */
    public static int seeds(String property, int fast, int slow, int nightly) {
        return seeds(property, fast, isNightly() ? nightly : slow);
    }

    /** How much a test does of something that the nightly run does more of, such as rounds or keys. */
    public static int amount(int usual, int nightly) {
        return isNightly() ? nightly : usual;
    }

    /** The command that runs one test of the running tier with a system property. */
    static String command(String test, String property) {
        String profiles = isNightly() ? " -Pslow,nightly" : isSlow() ? " -Pslow" : "";
        return "mvn test" + profiles + " -Dtest='" + test + "' -D" + property;
    }

    private static boolean isSlow() {
        return Boolean.getBoolean("aitta.slow");
    }

    private static boolean isNightly() {
        return Boolean.getBoolean("aitta.nightly");
    }
}

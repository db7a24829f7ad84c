package io.aitta;

/**
 * The tiers of tests; CONTRIBUTING.md says which test belongs where. A {@link Simulator} gets its further seeds from
 * {@code tools/seed-search}, not from a tier. The nightly run is the slow tier with larger sizes.
 */
public final class Tier {
    private Tier() {}

    /** How many rounds a test runs: the value of a system property, or else the number for the running tier. */
    public static int seeds(String property, int fast, int slow, int nightly) {
        return Integer.getInteger(property, isSlow() ? amount(slow, nightly) : fast);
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

    static boolean isSlow() {
        return Boolean.getBoolean("aitta.slow");
    }

    private static boolean isNightly() {
        return Boolean.getBoolean("aitta.nightly");
    }
}

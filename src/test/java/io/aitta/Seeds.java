package io.aitta;

/**
 * Runs a randomized test for its seeds. In CI the seeds begin at the number in {@code .ci/first-seed}, which is advanced
 * from time to time. So every failure names the command that repeats it, and no check may depend on the luck of a seed.
 */
public final class Seeds {
    /** The system property that repeats one seed. */
    public static final String ONLY = "aitta.seed";

    /** The system property with the first seed. {@code .ci/run} sets it. */
    public static final String FIRST = "aitta.seeds.first";

    /** The system property that overrides a test's number of seeds. */
    public static final String COUNT = "aitta.seeds.count";

    /** A run that has failed. Its message has the command that repeats it. */
    @SuppressWarnings("serial")
    public static final class Failure extends AssertionError {
        private final long seed;

        Failure(String test, long seed, Throwable cause) {
            super(
                    "seed " + seed + " failed. Repeat it with\n  " + Tier.command(test, ONLY + "=" + seed) + "\n"
                            + cause,
                    cause);
            this.seed = seed;
        }

        public long seed() {
            return seed;
        }
    }

    /** One run of a randomized test. All of its random choices must follow from the seed. */
    @FunctionalInterface
    public interface Run {
        void with(long seed) throws Exception;
    }

    private Seeds() {}

    /** Whether {@code -Daitta.seed=S} asks to repeat one run. A simulator then prints what happens. */
    public static boolean isRepeating() {
        return Long.getLong(ONLY) != null;
    }

    /** Whether the user or a search has said which seeds to run. */
    static boolean areChosen() {
        return isRepeating() || Integer.getInteger(COUNT) != null;
    }

    /** The seed at which a randomized test begins. */
    public static long first() {
        return Long.getLong(ONLY, Long.getLong(FIRST, 1));
    }

    /** Runs the seeds of a {@link Simulator} that is not in the fast tier. Outside a search, that is one seed. */
    public static void each(Run run) {
        each(1, run);
    }

    /**
     * Runs {@code count} consecutive seeds from {@link #first}, unless the user or a search has chosen others. A test
     * that chooses among n variants by {@code seed % n} covers all of them with n seeds.
     */
    public static void each(int count, Run run) {
        long end = first() + (isRepeating() ? 1 : Integer.getInteger(COUNT, count));
        for (long seed = first(); seed < end; seed++) {
            try {
                run.with(seed);
            } catch (AssertionError | Exception broken) {
                throw new Failure(runningTest(), seed, broken);
            }
        }
    }

    /**
     * Fails unless one of {@code limit} runs with a planted bug throws an {@link AssertionError}. These seeds do not follow
     * from {@link #first}: the search begins at a seed that is known to find the bug, and continues if a change of the code has
     * shifted the schedule.
     */
    public static void find(Object bug, long knownSeed, int limit, Run run) {
        for (long seed = knownSeed; seed < knownSeed + limit; seed++) {
            try {
                run.with(seed);
            } catch (AssertionError found) {
                String advice = seed == knownSeed ? "" : " (begin there instead of at " + knownSeed + ")";
                String message = String.valueOf(found.getMessage()).strip().replace('\n', ' ');
                System.out.printf("%s was found with seed %d%s: %.200s%n", bug, seed, advice, message);
                return;
            } catch (Exception other) {
                throw new AssertionError(bug + " broke the simulator with seed " + seed, other);
            }
        }
        throw new AssertionError(bug + " went unnoticed with " + limit + " seeds from " + knownSeed);
    }

    /** The outermost method of a test class on the stack, as Maven's {@code -Dtest} takes it. */
    private static String runningTest() {
        return StackWalker.getInstance()
                .walk(frames -> frames.filter(frame -> frame.getClassName().matches("io\\.aitta\\..*Test"))
                        .reduce((inner, outer) -> outer))
                .map(frame -> frame.getClassName() + "#" + frame.getMethodName())
                .orElse("*");
    }
}

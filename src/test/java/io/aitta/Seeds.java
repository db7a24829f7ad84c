package io.aitta;

import java.util.stream.LongStream;

/**
 * Runs a randomized test for its seeds. In CI the seeds follow from the commit, so that each commit tries new schedules.
 * Every failure therefore names the command that repeats it, and no check may depend on the luck of a seed.
 */
public final class Seeds {
    private static final String ONLY = "aitta.seed";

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

    /**
     * Runs {@code count} consecutive seeds from {@link Tier#firstSeed}, or only the seed that is to be repeated. A test
     * that chooses among n variants by {@code seed % n} covers all of them with n seeds.
     */
    public static void each(int count, Run run) {
        var seeds = isRepeating()
                ? LongStream.of(Long.getLong(ONLY))
                : LongStream.range(Tier.firstSeed(), Tier.firstSeed() + (long) count);
        for (long seed : seeds.toArray()) {
            try {
                run.with(seed);
            } catch (AssertionError | Exception broken) {
                String command = Tier.command(runningTest(), ONLY + "=" + seed);
                throw new AssertionError(
                        "seed " + seed + " failed. Repeat it with\n  " + command + "\n" + broken, broken);
            }
        }
    }

    /**
     * Fails unless one of {@code limit} runs with a planted bug throws an {@link AssertionError}. These seeds do not follow
     * from the commit: the search begins at a seed that is known to find the bug, and continues if a change of the code has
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
                .orElseThrow();
    }
}

package io.aitta.partition.replica;

import static io.aitta.sim.World.MILLI;

import java.time.Duration;
import java.util.List;
import java.util.Random;

/**
 * Makes the wall clocks of a {@link ShellWorld} start wrong, step and drift, and sets them right when the quiet phase begins.
 * It has its own random numbers, and leaves the monotonic clocks alone.
 */
final class ShellClocks {
    /** How long a step of most clocks lasts before the nodes follow it. Much less than in a real node, so that many are followed. */
    static final Duration STEP_DELAY = Duration.ofMillis(800);

    enum Faults {
        NONE,
        /** One node's clock is wrong. No key may expire early. */
        ONE_WRONG,
        /** In addition, all clocks step together, and so the cluster's time steps. Only durations must stay right. */
        ALL_STEP
    }

    private static final List<Long> STEPS_MILLIS = List.of(
            3_000L,
            15_000L,
            Duration.ofMinutes(2).toMillis(),
            Duration.ofHours(2).toMillis(),
            Duration.ofDays(365).toMillis());

    /** Set it before the nodes start. */
    Faults faults = Faults.NONE;

    private final ShellWorld world;
    private final Random random;
    private final int wrongNode;

    private long commonErrorMillis;
    private long ownErrorMillis;
    private long driftMillisPerTick;

    ShellClocks(ShellWorld world, long seed) {
        this.world = world;
        random = new Random(~seed * 0x9E3779B97F4A7C15L);
        wrongNode = 1 + random.nextInt(3);
    }

    /** Lets a clock start wrong, and schedules the other faults. Call it before the nodes start. */
    void begin() {
        if (faults == Faults.NONE) {
            return;
        }
        if (random.nextBoolean()) {
            stepOne();
        }
        world.repeat(() -> random.nextLong(1_500 * MILLI), () -> !world.isQuiet(), this::strike);
        world.repeat(() -> 20 * MILLI, () -> !world.isQuiet(), () -> ownErrorMillis += driftMillisPerTick);
    }

    private void strike() {
        world.burst();
        int dice = random.nextInt(6);
        if (faults == Faults.ALL_STEP && dice < 3) {
            stepAll(anyStep());
        } else if (dice == 3) {
            driftMillisPerTick = random.nextLong(-10, 11);
            world.trace("the clock of n%d drifts by %d %%", wrongNode, 5 * driftMillisPerTick);
        } else {
            stepOne();
        }
    }

    private void stepOne() {
        ownErrorMillis = anyStep();
        world.trace("the clock of n%d is %d ms ahead of the others", wrongNode, ownErrorMillis);
    }

    /** Sets the error that all clocks have in common. The nodes follow after {@link #STEP_DELAY} and about a second. */
    void stepAll(long errorMillis) {
        commonErrorMillis = errorMillis;
        world.trace("all clocks are %d ms ahead", errorMillis);
    }

    private long anyStep() {
        long millis = STEPS_MILLIS.get(random.nextInt(STEPS_MILLIS.size()));
        return random.nextInt(5) == 0 ? 0 : random.nextBoolean() ? millis : -millis;
    }

    void setRight() {
        commonErrorMillis = 0;
        ownErrorMillis = 0;
    }

    long commonErrorMillis() {
        return commonErrorMillis;
    }

    long errorMillisOf(ShellNode node) {
        return commonErrorMillis + (node.id.value().equals("n" + wrongNode) ? ownErrorMillis : 0);
    }
}

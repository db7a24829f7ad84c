package io.aitta.partition.replica.retention;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.Seeds;
import io.aitta.Simulator;
import io.aitta.partition.replica.retention.CatchUpWorld.Bug;
import io.aitta.topology.reconciler.SplitSettings;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * The receiver of a snapshot catches up if slower writes make that possible, and otherwise the operator learns what to do. No
 * receiver stops the writes or fills the disk.
 */
@Tag("simulation")
class CatchUpSimulationTest {
    private static final long GB = 1_000_000_000;
    private static final double WORLD_SECONDS = 3_000;
    private static final double HOUR = 3_600;

    @Test
    @Simulator(minSeeds = 30)
    void allInvariantsHoldForEverySeed() {
        Seeds.each(3, seed -> run(seed, Bug.NONE));
    }

    /** The simulation must find each planted fault. Otherwise it would prove nothing when it finds none. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Tag("slow")
    void findsEveryPlantedBug(Bug planted) {
        Seeds.find(planted, seedThatFinds(planted), 1_000, seed -> run(seed, planted));
    }

    private static long seedThatFinds(Bug planted) {
        return switch (planted) {
            case LIMIT_IS_NOT_LIFTED -> 2;
            case ENTRIES_ARE_NOT_PINNED -> 4;
            case NO_EXPLANATION -> 5;
            case WRITES_ARE_NOT_SLOWED -> 9;
            case ADVICE_IS_TOO_WEAK -> 10;
            case SLOW_LEARNER_IS_AWAITED -> 32;
            case LIMIT_ENDS_WITH_THE_TRANSFER -> 35;
            default -> 1;
        };
    }

    /** The receiver's entries are gone, so it needs none of the retained ones. That once counted as having caught up. */
    @Test
    void aStalledReceiverThatHasLostItsEntriesHasNotCaughtUp() {
        run(650, Bug.NONE);
    }

    /** The receiver is 1 % faster than the writes. More binlog was advised, and did not help. */
    @Test
    void theAdviceHelpsAReceiverThatIsBarelyFasterThanTheWrites() {
        run(22_246_166, Bug.NONE);
    }

    private static void run(long seed, Bug planted) {
        new CatchUpWorld(seed, planted).randomize().run(WORLD_SECONDS);
    }

    /** The figures in docs/operating/sizing.md. */
    @Test
    void aTerabyteAtTheLowestBandwidthAndTenMegabytesOfWritesASecond() {
        var ample = terabyte(450 * GB, 13);
        assertThat(ample.isDone).isTrue();
        assertThat(ample.slowedSeconds).isZero();

        var usual = terabyte(200 * GB, 13);
        assertThat(usual.isDone).isTrue();
        assertThat(usual.snapshots).isOne();
        assertThat(usual.slowedSeconds).isBetween(6.5 * HOUR, 7.5 * HOUR);

        var least = terabyte(50 * GB, 13);
        assertThat(least.isDone).isTrue();
        assertThat(least.snapshots).isOne();
        assertThat(least.lowestLimit).isBetween(990_000L, 1_010_000L);

        var tooSmall = terabyte(40 * GB, 1);
        assertThat(tooSmall.lastComplaint).isNotNull();
        assertThat(tooSmall.slowedSeconds).isZero();
    }

    /** The default binlog budget of a disk of 100 GB, and the rate of a snapshot on two cores: see docs/operating/sizing.md. */
    @ParameterizedTest
    @ValueSource(ints = {2, 10})
    void aPartitionOfTheLargestDefaultSizeIsRebuiltByOneSnapshot(int megabytesPerSecond) {
        var world = new CatchUpWorld(1, Bug.NONE);
        world.budget = 10 * GB;
        var partition = world.add(megabytesPerSecond * 1e6, SplitSettings.DEFAULT.maxBytes(), 17e6);
        world.run(HOUR);
        assertThat(partition.isDone).isTrue();
        assertThat(partition.snapshots).isOne();
        assertThat(partition.slowedSeconds > 0).isEqualTo(megabytesPerSecond == 10);
    }

    /** The policy first sees the receiver when it needs more than its free share. */
    @Test
    void writesAreNotLimitedBeforeTheirRateIsKnown() {
        var world = new CatchUpWorld(1, Bug.NONE);
        world.budget = 16 << 20;
        var partition = world.add(25e6, GB, 32 << 20);
        world.run(10);
        assertThat(partition.slowedSeconds).isZero();
    }

    private static CatchUpWorld.Partition terabyte(long budget, int hours) {
        var world = new CatchUpWorld(1, Bug.NONE);
        world.budget = budget;
        world.tick = 5;
        var partition = world.add(10e6, 1_000 * GB, 32 << 20);
        world.run(hours * HOUR);
        return partition;
    }
}

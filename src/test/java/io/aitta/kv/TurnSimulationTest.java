package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.aitta.Seeds;
import io.aitta.Simulator;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs transactions and reads across partitions in {@link TurnWorld}s, and checks that they are strictly serializable. */
@Tag("simulation")
class TurnSimulationTest {
    private static final int MAX_TO_FIND = 1_500;

    @Test
    @Simulator(minSeeds = 24, weight = 2)
    void everyHistoryIsStrictlySerializable() {
        var counts = new TreeMap<String, Integer>();
        Seeds.each(
                8,
                seed -> new TurnWorld(seed, TurnBug.NONE, Seeds.isRepeating())
                        .run()
                        .forEach((what, count) -> counts.merge(what, count, Integer::sum)));
        System.out.println("In all worlds: " + counts);
    }

    @Test
    @Simulator(minSeeds = 16, weight = 2)
    void forcedRecoveriesLeaveSoundPartitionsAndReportTheIncompleteTurns() {
        var counts = new TreeMap<String, Integer>();
        Seeds.each(
                4,
                seed -> new TurnWorld(seed, TurnBug.NONE, Seeds.isRepeating())
                        .runWithRecoveries()
                        .forEach((what, count) -> counts.merge(what, count, Integer::sum)));
        System.out.println("In all worlds: " + counts);
    }

    /** The simulation must find each planted fault. Otherwise it would prove nothing when it finds none. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.MATCH_NONE, names = "NONE|WATERMARK_.*")
    @Tag("slow")
    void findsEveryPlantedBug(TurnBug planted) {
        Seeds.find(planted, seedThatFinds(planted), MAX_TO_FIND, seed -> {
            var world = new TurnWorld(seed, planted, false);
            if (planted.needsRecoveries()) {
                world.runWithRecoveries();
            } else {
                world.run();
            }
        });
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.MATCH_ALL, names = "WATERMARK_.*")
    void aScenarioFindsEachBugOfTheReadsByWatermark(TurnBug planted) {
        TurnHistory.check(new WatermarkScenario(TurnBug.NONE).run(planted), TurnWorld.KEYS);

        var history = new WatermarkScenario(planted).run(planted);
        assertThatThrownBy(() -> TurnHistory.check(history, TurnWorld.KEYS)).hasMessageStartingWith("no serial order");
    }

    @Test
    void aLockThatStaysHindersOnlyTheReadsOfItsKey() {
        assertThat(new WatermarkScenario(TurnBug.NONE).readsBesideAbandonedLock())
                .isTrue();
    }

    private static long seedThatFinds(TurnBug planted) {
        return switch (planted) {
            case SESSION_IS_NOT_CONSULTED -> 2;
            case WRITE_SET_SENT_ONCE, REVISION_IS_NOT_REPORTED, SNAPSHOT_DOES_NOT_LOCK -> 3;
            case WRITE_SET_NOT_STORED -> 6;
            case NO_FENCE, WATCH_IGNORES_HISTORY -> 7;
            case LOST_LOCK_IS_TAKEN_AGAIN -> 10;
            case LOCK_SPANS_SPLIT, PARTITION_NEVER_ASKS, SET_ASIDE_WRITE_IS_OVERTAKEN -> 14;
            case SNAPSHOT_SKIPS_CONFIRMATION -> 20;
            case FULL_DISK_REJECTS_WRITE_SET -> 21;
            case LOST_LOCK_IS_NOT_EXPECTED -> 22;
            case REPORT_IGNORES_COORDINATOR -> 45;
            case TIME_IS_NOT_RAISED -> 67;
            case LOCKED_WRITE_IS_OVERTAKEN -> 90;
            case TURN_WAITS_FOR_EVER -> 99;
            case EXPIRY_IGNORES_LOCK -> 557;
            case READ_ONLY_SKIPS_COMMIT -> 628;
            default -> 1;
        };
    }
}

package io.aitta.sim;

import io.aitta.Seeds;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Checks that the simulation finds every planted bug within a thousand seeds. */
@Tag("slow")
@Tag("simulation")
class PlantedBugTest {
    private static final int SEEDS = 1000;

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    void theSimulationFindsEveryPlantedBug(PlantedBug bug) {
        Seeds.find(bug, seedThatFinds(bug), SEEDS, seed -> {
            try {
                Simulation.run(seed, bug, null);
            } catch (RuntimeException found) {
                throw new AssertionError(found);
            }
        });
    }

    private static long seedThatFinds(PlantedBug bug) {
        return switch (bug) {
            case APPLY_TWICE_AFTER_RESTART, GAP_AFTER_RETAINED_HISTORY -> 2;
            case FORGET_THE_TERM_AT_RESTART, COMMIT_BEFORE_PERSIST -> 3;
            case SERVE_BEFORE_OWN_TERM_IS_COMMITTED, COUNT_ON_A_RESTORED_DISK, ELECT_WITHOUT_WHAT_IS_COMMITTED -> 5;
            case PROMISE_BY_THE_OWN_SETTING -> 59;
            case VOTE_TWICE_IN_A_TERM, VOTE_FOR_A_SHORTER_LOG, APPEND_WITHOUT_LOG_MATCHING -> 15;
            case FORGET_THE_PROMISE_AT_RESTART, READ_BY_THE_TIME_OF_THE_LAST_INPUT -> 18;
            case READ_WITHOUT_LEASE -> 23;
            case VOTE_DESPITE_PROMISE -> 22;
            case ACKNOWLEDGE_BEFORE_PERSIST -> 35;
            case SERVE_AFTER_TRANSFER -> 39;
            case FORGET_THE_VOTE_AT_RESTART -> 48;
            case CHANGE_BEFORE_THE_LAST_IS_COMMITTED -> 60;
            case COMMIT_OLD_TERM_BY_COUNT -> 116;
            case VOTE_WITHOUT_MEMBERSHIP -> 175;
            case FOUND_AGAIN_WITHOUT_DATA -> 250;
            case CONFIRM_BY_AN_EARLIER_PROBE -> 5;
            case CONFIRM_IN_A_NEWER_TERM -> 19;
            case READ_WITHOUT_CONFIRMATION -> 20;
            default -> 1;
        };
    }
}

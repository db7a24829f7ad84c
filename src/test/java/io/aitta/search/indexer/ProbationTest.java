package io.aitta.search.indexer;

import static io.aitta.search.indexer.Probation.MAX_EXITS;
import static io.aitta.search.indexer.Probation.STABLE_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.search.indexer.Probation.Exits;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ProbationTest {

    private static final long LAST_INDEX = 100;
    private static final long REVISION = 7;

    private static Probation start(Exits found) {
        return new Probation(found, LAST_INDEX, 0);
    }

    private static Probation afterExits(int count, boolean isWorking) {
        var probation = start(Exits.NONE);
        for (int i = 0; i < count; i++) {
            probation.observe(LAST_INDEX, REVISION);
            probation = start(probation.ifExiting(isWorking));
        }
        return probation;
    }

    @Test
    void onlyRepeatedExitsDuringItsWorkSuspendAnIndexer() {
        assertThat(afterExits(MAX_EXITS, true).isSuspended()).isTrue();
        assertThat(afterExits(MAX_EXITS - 1, true).isSuspended()).isFalse();
        assertThat(afterExits(10 * MAX_EXITS, false).isSuspended()).isFalse();
    }

    @Test
    void exitsAreForgottenOnlyWhenTheRepeatedWorkIsBuiltCommittedAndMerged() {
        var probation = afterExits(MAX_EXITS - 1, true);
        probation.afterStep(false, false, LAST_INDEX, STABLE_NANOS);
        probation.afterStep(true, false, LAST_INDEX, 2 * STABLE_NANOS - 1);
        probation.afterStep(true, true, LAST_INDEX, 2 * STABLE_NANOS);
        probation.afterStep(true, false, LAST_INDEX - 1, 2 * STABLE_NANOS);
        assertThat(probation.ifExiting(true).count()).isEqualTo(MAX_EXITS);
        probation.afterStep(true, false, LAST_INDEX, 2 * STABLE_NANOS);
        assertThat(probation.ifExiting(true)).isEqualTo(Exits.NONE);
    }

    @Test
    void replayedDefinitionsDoNotEndASuspension() {
        var probation = afterExits(MAX_EXITS, true);
        probation.observe(LAST_INDEX - 2, 0);
        probation.observe(LAST_INDEX - 1, REVISION - 1);
        probation.observe(LAST_INDEX + 1, REVISION);
        assertThat(probation.isSuspended()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(longs = {0, REVISION + 1})
    void changedDefinitionsGetOneAttempt(long revision) {
        var probation = afterExits(MAX_EXITS, true);
        probation.observe(LAST_INDEX + 1, revision);
        assertThat(probation.isSuspended()).isFalse();
        var next = start(probation.ifExiting(true));
        next.observe(LAST_INDEX + 1, revision);
        assertThat(next.isSuspended()).isTrue();
    }
}

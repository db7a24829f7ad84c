package io.aitta.redis.search.indexer;

import static io.aitta.redis.search.indexer.CrashLoopGuard.MAX_EXITS;
import static io.aitta.redis.search.indexer.CrashLoopGuard.STABLE_NANOS;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.redis.search.indexer.CrashLoopGuard.Exits;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CrashLoopGuardTest {

    private static final long LAST_INDEX = 100;
    private static final long REVISION = 7;

    private static CrashLoopGuard start(Exits found) {
        return new CrashLoopGuard(found, LAST_INDEX, 0);
    }

    private static CrashLoopGuard afterExits(int count, boolean isWorking) {
        var crashLoopGuard = start(Exits.NONE);
        for (int i = 0; i < count; i++) {
            crashLoopGuard.observe(LAST_INDEX, REVISION);
            crashLoopGuard = start(crashLoopGuard.ifExiting(isWorking));
        }
        return crashLoopGuard;
    }

    @Test
    void onlyRepeatedExitsDuringItsWorkSuspendAnIndexer() {
        assertThat(afterExits(MAX_EXITS, true).isSuspended()).isTrue();
        assertThat(afterExits(MAX_EXITS - 1, true).isSuspended()).isFalse();
        assertThat(afterExits(10 * MAX_EXITS, false).isSuspended()).isFalse();
    }

    @Test
    void exitsAreForgottenOnlyWhenTheRepeatedWorkIsBuiltCommittedAndMerged() {
        var crashLoopGuard = afterExits(MAX_EXITS - 1, true);
        crashLoopGuard.afterStep(false, false, LAST_INDEX, STABLE_NANOS);
        crashLoopGuard.afterStep(true, false, LAST_INDEX, 2 * STABLE_NANOS - 1);
        crashLoopGuard.afterStep(true, true, LAST_INDEX, 2 * STABLE_NANOS);
        crashLoopGuard.afterStep(true, false, LAST_INDEX - 1, 2 * STABLE_NANOS);
        assertThat(crashLoopGuard.ifExiting(true).count()).isEqualTo(MAX_EXITS);
        crashLoopGuard.afterStep(true, false, LAST_INDEX, 2 * STABLE_NANOS);
        assertThat(crashLoopGuard.ifExiting(true)).isEqualTo(Exits.NONE);
    }

    @Test
    void replayedDefinitionsDoNotEndASuspension() {
        var crashLoopGuard = afterExits(MAX_EXITS, true);
        crashLoopGuard.observe(LAST_INDEX - 2, 0);
        crashLoopGuard.observe(LAST_INDEX - 1, REVISION - 1);
        crashLoopGuard.observe(LAST_INDEX + 1, REVISION);
        assertThat(crashLoopGuard.isSuspended()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(longs = {0, REVISION + 1})
    void changedDefinitionsGetOneAttempt(long revision) {
        var crashLoopGuard = afterExits(MAX_EXITS, true);
        crashLoopGuard.observe(LAST_INDEX + 1, revision);
        assertThat(crashLoopGuard.isSuspended()).isFalse();
        var next = start(crashLoopGuard.ifExiting(true));
        next.observe(LAST_INDEX + 1, revision);
        assertThat(next.isSuspended()).isTrue();
    }
}

package io.aitta.kv.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class LingerTest {
    private static final long MILLI = 1_000_000;

    private final Linger linger = new Linger();
    private long nanos;

    /** Commits a turn, and begins the next batch after a pause. Returns whether the release was held back at first. */
    private boolean turnAndPause(long pauseMillis) {
        linger.onCommit(2 * MILLI, nanos);
        boolean isHeld = linger.holdsBack(nanos);
        nanos += pauseMillis * MILLI;
        assertThat(linger.holdsBack(nanos)).isEqualTo(isHeld && pauseMillis < 5);
        linger.onBatch(nanos);
        return isHeld;
    }

    @Test
    void occasionalTransactionsReleaseTheirLocksAtOnce() {
        assertThat(IntStream.range(0, 100).filter(turn -> turnAndPause(20))).isEmpty();
    }

    @Test
    void aSteadyLoadSavesTheLockRequestsThatOnlyRelease() {
        long held = IntStream.range(0, 10_000)
                .filter(turn -> turnAndPause(turn % 500 == 499 ? 20 : 1))
                .count();

        assertThat(held).isGreaterThan(9_800);
    }

    @Test
    void aClientThatReadsItsKeysAfterEachTransactionRarelyWaits() {
        int waits = 0;
        for (int turn = 0; turn < 10_000; turn++) {
            linger.onCommit(2 * MILLI, nanos);
            // The client's next transaction follows its read, which follows the release.
            if (linger.holdsBack(nanos)) {
                waits++;
                nanos += 10 * MILLI;
                assertThat(linger.holdsBack(nanos)).isFalse();
            }
            nanos += 2 * MILLI;
            linger.onBatch(nanos);
        }

        assertThat(waits).isLessThan(100);
    }
}

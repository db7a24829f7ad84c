package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StalenessTrackerTest {
    private final StalenessTracker tracker = new StalenessTracker();

    @Test
    void freshnessIsNotProvedWithoutEvidence() {
        assertThat(tracker.isWithin(Long.MAX_VALUE, 100, 0)).isFalse();
    }

    @Test
    void reachedEvidenceProvesFreshnessAsOfTheTimeOfItsRequest() {
        tracker.offer(10, 1_000, 10);
        assertThat(tracker.isWithin(500, 10, 1_500)).isTrue();
        assertThat(tracker.isWithin(500, 10, 1_501)).isFalse();
    }

    @Test
    void evidenceCountsOnlyOnceItIsReached() {
        tracker.offer(10, 1_000, 9);
        assertThat(tracker.isWithin(500, 9, 1_100)).isFalse();
        assertThat(tracker.isWithin(500, 10, 1_100)).isTrue();
    }

    @Test
    void evidenceThatIsAlwaysSlightlyAheadIsStillReached() {
        // The replica is always one entry behind the index that the primary reports.
        for (long index = 1; index <= 100; index++) {
            tracker.offer(index, index * 10, index - 1);
        }
        assertThat(tracker.isWithin(20, 99, 1_000)).isTrue();
    }

    @Test
    void olderEvidenceThatArrivesLateDoesNotReduceFreshness() {
        tracker.offer(10, 1_000, 10);
        tracker.offer(8, 500, 10);
        assertThat(tracker.isWithin(100, 10, 1_100)).isTrue();
    }

    @Test
    void theClockMayBeNegativeAndWrapAround() {
        tracker.offer(1, Long.MAX_VALUE - 5, 1);
        assertThat(tracker.isWithin(20, 1, Long.MIN_VALUE + 5)).isTrue();
        assertThat(tracker.isWithin(5, 1, Long.MIN_VALUE + 5)).isFalse();
    }
}

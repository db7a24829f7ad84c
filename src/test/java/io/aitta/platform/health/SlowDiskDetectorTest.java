package io.aitta.platform.health;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongUnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Two disks are probed as by {@link FsyncProbe}, in virtual time. All times are in milliseconds. */
class SlowDiskDetectorTest {
    private static final long FROM = 10_001;
    private static final long UNTIL = 60_000;

    private static final class Probe {
        /** The duration of an fsync, by the time at which the fsync begins. */
        private final LongUnaryOperator disk;

        private long begun;
        private long last = 1;

        Probe(LongUnaryOperator disk) {
            this.disk = disk;
        }

        int millisAt(long now) {
            while (begun + disk.applyAsLong(begun) <= now) {
                last = disk.applyAsLong(begun);
                begun += Math.max(1_000, last);
            }
            return (int) Math.max(last, now - begun);
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {300, 700, 2_000, 5_000})
    void oneSlowDiskIsReportedSoonAndUntilItHasRecovered(int millis) {
        var changes = changes(slow(millis, FROM, UNTIL), at -> 1);
        assertThat(changes).hasSize(2);
        assertThat(changes.get(0) - FROM).isLessThan(millis > 2_000 ? 9_500 : 6_500);
        assertThat(changes.get(1) - UNTIL).isBetween(4_000L, 6_000L + millis);
    }

    @ParameterizedTest
    @ValueSource(ints = {300, 2_000, 5_000, 30_000})
    void aSingleSlowFsyncIsNotASlowDisk(int millis) {
        assertThat(changes(slow(millis, FROM, FROM + 1_000), at -> 1)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {300, 700, 2_000, 5_000})
    void disksThatSlowDownAndRecoverWithinTwoSecondsOfEachOtherAreNotReported(int millis) {
        for (int skew = -2_000; skew <= 2_000; skew += 250) {
            for (long until = UNTIL; until < UNTIL + millis; until += 250) {
                assertThat(changes(slow(millis, FROM, until), slow(millis, FROM + skew, until - skew)))
                        .isEmpty();
            }
        }
    }

    @Test
    void burstsOnAPeerNeitherHideASlowDiskNorClearItsFault() {
        assertThat(changes(at -> 300, at -> at % 4_000 == 0 ? 200 : 1)).hasSize(1);
    }

    @Test
    void occasionalFastFsyncsDoNotClearTheFault() {
        assertThat(changes(at -> at % 10_000 == 0 ? 1 : 300, at -> 1)).hasSize(1);
    }

    @Test
    void aPauseOfTheProcessIsNotASlowDisk() {
        var detector = new SlowDiskDetector(() -> Duration.ofMillis(100), 0);
        detector.observe(TimeUnit.MINUTES.toNanos(1), 300, 1);
        assertThat(detector.fault(new NodeId("n1"))).isEmpty();
    }

    private static LongUnaryOperator slow(int millis, long from, long until) {
        return at -> from <= at && at < until ? millis : 1;
    }

    /** The times at which the fault of the first disk begins and ends. */
    private static List<Long> changes(LongUnaryOperator ownDisk, LongUnaryOperator peerDisk) {
        var own = new Probe(ownDisk);
        var peer = new Probe(peerDisk);
        var self = new NodeId("n1");
        var detector = new SlowDiskDetector(() -> Duration.ofMillis(100), 0);
        var changes = new ArrayList<Long>();
        for (long now = 0; now < 2 * UNTIL; now += 250) {
            detector.observe(TimeUnit.MILLISECONDS.toNanos(now), own.millisAt(now), peer.millisAt(now));
            if (detector.fault(self).isPresent() == (changes.size() % 2 == 0)) {
                changes.add(now);
            }
        }
        return changes;
    }
}

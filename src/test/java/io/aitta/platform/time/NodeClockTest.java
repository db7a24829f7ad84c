package io.aitta.platform.time;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The clocks of a cluster whose nodes exchange a batch each second, in virtual time. */
class NodeClockTest {
    private record Batch(NodeId from, NodeClock.Reading clocks, long echoNanos) {
        void arriveAt(NodeClock clock) {
            clock.heard(from, clocks, echoNanos);
        }
    }

    private static final long HOUR = 3_600_000;
    private static final long DAY = 24 * HOUR;
    private static final long STEP_DELAY = NodeClock.STEP_DELAY.toMillis();

    /** The correct time in milliseconds. */
    private long now = 20_000 * DAY;

    private final List<Machine> machines = new ArrayList<>();

    private final class Machine {
        final NodeId id = new NodeId("n" + (machines.size() + 1));
        long wrongBy;
        long stoodStill = now - 1_000 * (machines.size() + 1);
        boolean isOldRelease;
        /** Null while the node is down. */
        NodeClock clock;

        void start() {
            clock = new NodeClock(() -> now + wrongBy, this::nanos);
            clock.setMembers(machines.stream().map(machine -> machine.id).collect(Collectors.toSet()));
        }

        long nanos() {
            return (now - stoodStill) * 1_000_000;
        }

        Batch batchFor(Machine to) {
            var clocks = isOldRelease ? new NodeClock.Reading(now + wrongBy, 0) : clock.reading();
            return new Batch(id, clocks, to.nanos());
        }

        long error() {
            return clock.millis() - now;
        }
    }

    private final Machine n1 = add();

    private Machine add() {
        machines.add(new Machine());
        return machines.get(machines.size() - 1);
    }

    private List<Machine> running() {
        return machines.stream().filter(machine -> machine.clock != null).toList();
    }

    private void startAll() {
        machines.forEach(Machine::start);
        pass(2_000);
    }

    private void pass(long millis) {
        for (long left = millis; left > 0; left -= 1_000) {
            now += 1_000;
            for (var to : running()) {
                to.clock.millis();
                running().stream()
                        .filter(from -> from != to)
                        .forEach(from -> from.batchFor(to).arriveAt(to.clock));
            }
        }
    }

    private void assertAllKnow(long error) {
        for (var machine : running()) {
            assertThat(machine.error()).as("the error of %s", machine.id).isBetween(error - 2, error + 2);
            assertThat(machine.clock.doubtMillis())
                    .as("the doubt of %s", machine.id)
                    .isZero();
            assertThat(machine.clock.isSure()).isTrue();
        }
    }

    /** A key expires by the earliest time, and a time to live counts from the latest one. */
    private void assertAllDoubt(long earliestError, long latestError) {
        for (var machine : running()) {
            assertThat(machine.error()).isBetween(earliestError - 2, earliestError + 2);
            assertThat(machine.error() + machine.clock.doubtMillis()).isBetween(latestError - 2, latestError + 2);
        }
    }

    @Test
    void aNodeUsesItsOwnClockWhileItAgreesWithTheOthers() {
        add().wrongBy = 300;
        add().wrongBy = 400;
        startAll();
        assertThat(machines).allMatch(machine -> machine.error() == machine.wrongBy);
    }

    @ParameterizedTest
    @ValueSource(longs = {DAY, -DAY, 3_000})
    void oneClockThatStepsChangesNothingEvenWhileAnotherNodeIsDown(long step) {
        add();
        var n3 = add();
        startAll();
        n1.wrongBy = step;
        assertThat(n1.error()).isZero();
        pass(2 * STEP_DELAY);
        assertAllKnow(0);
        n3.clock = null;
        n1.wrongBy = 2 * step;
        pass(2 * STEP_DELAY);
        assertAllKnow(0);
    }

    @ParameterizedTest
    @ValueSource(longs = {HOUR, -HOUR})
    void aNodeThatStartsWithAWrongClockTakesTheTimeOfOneThatKeptRunning(long error) {
        var n2 = add();
        var n3 = add();
        startAll();
        n3.clock = null;
        n2.wrongBy = error;
        n2.start();
        assertThat(n2.clock.isSure()).isFalse();
        pass(1_000);
        assertAllKnow(0);

        n1.start();
        pass(2 * STEP_DELAY);
        assertAllKnow(0);
    }

    @ParameterizedTest
    @ValueSource(longs = {HOUR, -HOUR})
    void twoNodesThatStartWithDifferentClocksDoubtUntilAThirdDecides(long error) {
        var n2 = add();
        var n3 = add();
        n2.wrongBy = error;
        n1.start();
        n2.start();
        pass(2 * STEP_DELAY);
        assertAllDoubt(Math.min(0, error), Math.max(0, error));
        assertThat(n2.clock.credentialMillis()).isGreaterThanOrEqualTo(now - 2);
        n3.start();
        pass(1_000);
        assertAllKnow(0);
    }

    @Test
    void aNodeThatStartsAloneCountsOnFromItsNewestWrite() {
        add();
        n1.wrongBy = DAY;
        n1.start();
        n1.clock.startAfter(now - HOUR);
        pass(10_000);
        assertThat(n1.clock.isSure()).isTrue();
        assertAllDoubt(-HOUR, DAY);
    }

    @Test
    void aNodeThatJoinsASingleNodeTakesItsTime() {
        startAll();
        var n2 = add();
        n2.wrongBy = -DAY;
        n2.clock = new NodeClock(() -> now + n2.wrongBy, n2::nanos);
        n2.clock.millis();
        machines.forEach(machine -> machine.clock.setMembers(Set.of(n1.id, n2.id)));
        pass(2 * STEP_DELAY);
        assertAllKnow(0);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3})
    void aStepOfAllClocksIsFollowedOnlyIfItLasts(int nodes) {
        while (machines.size() < nodes) {
            add();
        }
        startAll();
        for (long step : List.of(DAY, -DAY)) {
            machines.forEach(machine -> machine.wrongBy = step);
            pass(STEP_DELAY - 5_000);
            assertAllDoubt(0, Math.max(0, step));
            assertThat(n1.clock.credentialMillis()).isBetween(now - 2, now + 2);
            machines.forEach(machine -> machine.wrongBy = 0);
            pass(2_000);
            assertAllKnow(0);
        }
        for (long step : List.of(DAY, -DAY)) {
            machines.forEach(machine -> machine.wrongBy = step);
            pass(STEP_DELAY + 5_000);
            assertAllKnow(step);
        }
    }

    @Test
    void aSingleNodeThatWasSuspendedCatchesUp() {
        startAll();
        long before = n1.nanos();
        now += DAY;
        n1.stoodStill += DAY;
        assertThat(n1.clock.hasJumpedSince(before)).isTrue();
        assertThat(n1.clock.isSure()).isTrue();
        assertAllDoubt(-DAY, 0);
        pass(STEP_DELAY);
        assertAllKnow(0);
    }

    @Test
    void aSuspendedNodeTakesTheTimeOfANodeThatKeptRunningAtOnce() {
        add();
        add();
        add();
        add();
        startAll();
        machines.subList(2, 5).forEach(machine -> machine.clock = null);
        now += DAY;
        n1.stoodStill += DAY;
        assertThat(n1.clock.isSure()).isFalse();
        pass(2_000);
        assertAllKnow(0);
    }

    @Test
    void theWaitForOtherClocksTimesOut() {
        var n2 = add();
        startAll();
        n2.clock = null;
        n1.wrongBy = DAY;
        assertThat(n1.clock.isSure()).isFalse();
        pass(2_000);
        assertThat(n1.clock.isSure()).isTrue();
        assertAllDoubt(0, DAY);
    }

    @Test
    void clocksThatDriftApartForAYearLeaveAllNodesWithTheMiddleOne() {
        var n2 = add();
        var n3 = add();
        startAll();
        for (int hours = 0; hours < 365 * 24; hours += 3) {
            now += 3 * HOUR;
            // 50 ppm, as a quartz without NTP may have. The monotonic clock has the same quartz.
            n1.wrongBy += 540;
            n1.stoodStill -= 540;
            n2.wrongBy += 100;
            n2.stoodStill -= 100;
            n3.wrongBy -= 540;
            n3.stoodStill += 540;
            pass(1_000);
        }
        assertAllKnow(n2.wrongBy);
    }

    @Test
    void batchesThatWaitedWhileTheProcessWasStoppedDoNotSetTheTimeBack() {
        var n2 = add();
        startAll();
        var waiting = new ArrayList<Batch>();
        for (int second = 0; second < 60; second++) {
            waiting.add(n2.batchFor(n1));
            now += 1_000;
        }
        for (var batch : waiting) {
            batch.arriveAt(n1.clock);
            assertThat(n1.error()).isZero();
            assertThat(n1.clock.doubtMillis()).isZero();
        }
    }

    @Test
    void nodesOfAnOlderReleaseVoteWithTheirWallClocks() {
        add().isOldRelease = true;
        add().isOldRelease = true;
        n1.wrongBy = DAY;
        startAll();
        assertThat(n1.error()).isBetween(-2L, 2L);
        assertThat(n1.clock.reading().wallMillis()).isEqualTo(now + DAY);
    }
}

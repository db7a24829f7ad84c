package io.aitta.partition.transport;

import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import java.util.Set;
import org.junit.jupiter.api.Test;

class NodeClockTest {
    private static final long DAY = 24 * 60 * 60 * 1000;
    private static final long ERROR = NodeClock.MAX_ERROR_MILLIS;

    /** The correct time in milliseconds. All clocks start with it. */
    private long now = 100 * DAY;

    private long wrongBy;
    private long stoodStill;
    private final NodeClock clock = new NodeClock(() -> now + wrongBy, () -> (now - stoodStill) * 1_000_000);

    private void hearOthers() {
        clock.heard(N2, now);
        clock.heard(N3, now);
    }

    @Test
    void aNodeUsesItsOwnClockWhileItIsCloseToTheOtherClocks() {
        clock.heard(N2, now + 300);
        clock.heard(N3, now + 400);
        now += 5_000;
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void aClockFarAheadOfTheOthersIsHeldBackUntilItIsCorrected() {
        hearOthers();
        now += 60_000;
        wrongBy = DAY;
        assertThat(clock.isSure()).isFalse();
        hearOthers();
        assertThat(clock.isSure()).isTrue();
        assertThat(clock.millis()).isEqualTo(now + ERROR);
        now += 1_000;
        wrongBy = 0;
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void aClockFarBehindTheOthersIsAdjustedTowardThem() {
        wrongBy = -DAY;
        hearOthers();
        assertThat(clock.millis()).isEqualTo(now - ERROR);
    }

    @Test
    void messagesThatWaitedWhileTheProcessWasStoppedDoNotSetTheClockBack() {
        hearOthers();
        now += 60_000;
        for (long age = 59_000; age >= 0; age -= 1_000) {
            clock.heard(N2, now - age);
            clock.heard(N3, now - age);
            assertThat(clock.millis()).isEqualTo(now);
        }
    }

    @Test
    void clocksThatWereSetBackCountAfterAFewSeconds() {
        hearOthers();
        for (int second = 0; second < 5; second++) {
            now += 1_000;
            clock.heard(N2, now - DAY);
            clock.heard(N3, now - DAY);
        }
        assertThat(clock.millis()).isEqualTo(now - DAY + ERROR);
    }

    @Test
    void oneWrongClockMisleadsNoOtherNode() {
        clock.heard(N2, now + DAY);
        clock.heard(N3, now);
        assertThat(clock.millis()).isEqualTo(now);
        clock.heard(new NodeId("n4"), now);
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void aNodeKeepsItsOwnTimeIfItsOnlyPeerDisagrees() {
        clock.heard(N2, now + DAY);
        assertThat(clock.millis()).isEqualTo(now);
        clock.heard(N2, now - DAY);
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void afterASuspensionTheTimeFollowsTheOtherNodes() {
        hearOthers();
        now += DAY;
        stoodStill = DAY;
        assertThat(clock.isSure()).isFalse();
        hearOthers();
        assertThat(clock.isSure()).isTrue();
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void theWaitForOtherClocksTimesOut() {
        hearOthers();
        wrongBy = DAY;
        assertThat(clock.isSure()).isFalse();
        now += 2_000;
        assertThat(clock.isSure()).isTrue();
        assertThat(clock.millis()).isEqualTo(now + ERROR);
    }

    @Test
    void afterAJumpOneOtherNodeDecidesBetweenTheOldTimeAndTheNew() {
        hearOthers();
        wrongBy = DAY;
        clock.heard(N2, now);
        assertThat(clock.isSure()).isTrue();
        assertThat(clock.millis()).isEqualTo(now + ERROR);

        wrongBy = 0;
        hearOthers();
        now += DAY;
        stoodStill = DAY;
        clock.heard(N2, now);
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void afterASetbackOneOtherNodeDecidesBetweenTheOldTimeAndTheNew() {
        hearOthers();
        clock.retain(Set.of(new NodeId("n1"), N2));
        for (int i = 0; i < 3; i++) {
            wrongBy -= DAY;
            assertThat(clock.millis()).isEqualTo(now - ERROR);
            clock.heard(N2, now);
        }
        wrongBy = 0;
        clock.heard(N2, now);
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void aSetbackThatCorrectsTheClockIsTrustedAtOnce() {
        wrongBy = DAY;
        clock.heard(N2, now);
        wrongBy = 0;
        assertThat(clock.millis()).isEqualTo(now);
    }

    @Test
    void twoNodesThatAreBothSetBackFollowTheirNewTime() {
        clock.heard(N2, now);
        wrongBy = -DAY;
        for (int second = 0; second < 5; second++) {
            now += 1_000;
            clock.heard(N2, now - DAY);
        }
        assertThat(clock.millis()).isEqualTo(now - DAY);
    }

    @Test
    void jumpsOfAWrongClockDoNotAddUp() {
        hearOthers();
        for (int i = 0; i < 3; i++) {
            wrongBy += DAY;
            assertThat(clock.millis()).isEqualTo(now + ERROR);
            clock.heard(N2, now);
        }
    }

    @Test
    void theLastNodeOfAClusterUsesItsOwnClock() {
        clock.heard(N2, now);
        wrongBy = DAY;
        assertThat(clock.millis()).isEqualTo(now + ERROR);
        clock.retain(Set.of(new NodeId("n1")));
        assertThat(clock.millis()).isEqualTo(now + DAY);
    }

    @Test
    void aSingleNodeUsesItsOwnClock() {
        wrongBy = DAY;
        assertThat(clock.isSure()).isTrue();
        assertThat(clock.millis()).isEqualTo(now + DAY);
    }
}

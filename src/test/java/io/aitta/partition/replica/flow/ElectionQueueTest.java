package io.aitta.partition.replica.flow;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ElectionQueueTest {
    private final ElectionQueue queue = new ElectionQueue();
    private final List<ElectionQueue.Ticket> running = new ArrayList<>();
    private final List<String> admitted = new ArrayList<>();

    @BeforeEach
    void reachTheLimit() {
        for (int i = 0; i < ElectionQueue.MAX_RUNNING; i++) {
            var ticket = newTicket();
            assertThat(tryStart(ticket, "running", 0)).isTrue();
            running.add(ticket);
        }
    }

    @Test
    void anElectionStartsWhenAnotherHasEnded() {
        var ticket = queued("next", 0);
        assertThat(tryStart(ticket, "next", 0)).isFalse();
        assertThat(queue.waiting()).isEqualTo(1);

        running.get(0).setRunning(false);

        assertThat(admitted).containsExactly("next");
        assertThat(queue.waiting()).isZero();
        assertThat(tryStart(newTicket(), "later", 0)).isFalse();
        assertThat(tryStart(ticket, "next", 0)).isTrue();
    }

    @Test
    void metaNeverWaits() {
        queued("other", 0);
        var meta = queue.newTicket(PartitionId.META);
        assertThat(tryStart(meta, "meta", 0)).isTrue();
        assertThat(tryStart(meta, "meta", 1)).isTrue();
        assertThat(admitted).isEmpty();
    }

    @Test
    void anElectionKeepsItsPlaceForALimitedTimeWhileTheVotersAreSlow() {
        queued("next", 0);
        for (int attempts = 1; attempts < ElectionQueue.MAX_COUNTED_ATTEMPTS; attempts++) {
            assertThat(tryStart(running.get(0), "repeated", attempts)).isTrue();
        }
        assertThat(admitted).isEmpty();

        assertThat(tryStart(running.get(0), "repeated", ElectionQueue.MAX_COUNTED_ATTEMPTS))
                .isFalse();
        assertThat(admitted).containsExactly("next");
    }

    @Test
    void fewerAttemptsComeFirstButManyAttemptsDoNotStarve() {
        queued("hundredth", 99);
        queued("fifth", 4);
        queued("second", 1);
        queued("first", 0);
        running.forEach(ticket -> ticket.setRunning(false));
        assertThat(admitted).containsExactly("first", "second", "hundredth", "fifth");
    }

    @Test
    void anElectionThatIsNoLongerNeededReleasesItsPlace() {
        var cancelledWhileWaiting = queued("a", 0);
        var cancelledWhenAdmitted = queued("b", 0);
        queued("c", 0);
        cancelledWhileWaiting.setRunning(false);
        running.get(0).setRunning(false);
        cancelledWhenAdmitted.setRunning(false);
        assertThat(admitted).containsExactly("b", "c");
    }

    @Test
    void anElectionThatBeganWithoutAskingCountsAboveTheLimit() {
        queued("next", 0);
        newTicket().setRunning(true);
        running.get(0).setRunning(false);
        assertThat(admitted).isEmpty();
        running.get(1).setRunning(false);
        assertThat(admitted).containsExactly("next");
    }

    private ElectionQueue.Ticket newTicket() {
        return queue.newTicket(new PartitionId("t", 1, 0));
    }

    private ElectionQueue.Ticket queued(String name, int attempts) {
        var ticket = newTicket();
        assertThat(tryStart(ticket, name, attempts)).isFalse();
        assertThat(ticket.isQueued()).isTrue();
        return ticket;
    }

    private boolean tryStart(ElectionQueue.Ticket ticket, String name, int attempts) {
        return ticket.tryStart(attempts, () -> admitted.add(name));
    }
}

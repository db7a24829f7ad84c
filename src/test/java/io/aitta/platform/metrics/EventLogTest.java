package io.aitta.platform.metrics;

import static io.aitta.proto.v1.ClusterEventKind.CLUSTER_EVENT_KIND_LOAD;
import static io.aitta.proto.v1.ClusterEventKind.CLUSTER_EVENT_KIND_MOVE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ClusterEvent;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class EventLogTest {
    private long millis;
    private final EventLog n1 = new EventLog("n1", () -> TimeUnit.MILLISECONDS.toNanos(millis));
    private final EventLog n2 = new EventLog("n2", () -> TimeUnit.MILLISECONDS.toNanos(millis - 1_000_000));

    @Test
    void eventsOfOneKindWithinFiveSecondsAreMergedAlsoAcrossNodes() {
        n1.elected(new PartitionId("t", 1, 0));
        millis = 1_000;
        n1.paused(300);
        n1.elected(new PartitionId("t", 1, 1));
        millis = 4_000;
        n2.elected(new PartitionId("t", 1, 2));
        n2.paused(900);
        n2.paused(400);
        millis = 6_000;
        n1.elected(new PartitionId("t", 1, 3));

        assertThat(EventLog.combined(Stream.concat(n2.events().stream(), n1.events().stream())))
                .extracting(ClusterEvent::getAgeMillis, ClusterEvent::getCount, ClusterEvent::getDescription)
                .containsExactly(
                        tuple(6_000L, 3, "n1 became primary of t/0"),
                        tuple(5_000L, 3, "n2 paused for 900 ms to collect garbage"),
                        tuple(0L, 1, "n1 became primary of t/3"));
    }

    @Test
    void theLogIsBoundedAndCoversFifteenMinutes() {
        for (; millis < 3_600_000; millis += 1_000) {
            n1.elected(new PartitionId("t", 1, 0));
            n1.paused(300);
            n1.add(CLUSTER_EVENT_KIND_MOVE, "a move");
            n1.add(CLUSTER_EVENT_KIND_LOAD, "a load");
        }
        assertThat(n1.events()).hasSize(720);
        assertThat(n1.events().get(0).getAgeMillis()).isEqualTo(900_000);
        millis += 900_000;
        assertThat(n1.events()).isEmpty();
    }
}

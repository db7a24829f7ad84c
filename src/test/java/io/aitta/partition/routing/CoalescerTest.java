package io.aitta.partition.routing;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.common.round.Round;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class CoalescerTest {
    private static final PartitionId A = new PartitionId("a", 1, 0);
    private static final PartitionId B = new PartitionId("b", 1, 0);

    private record Call(PartitionId partition, long deadlineNanos) implements Coalescer.Request<Call> {
        @Override
        public boolean mayJoin(List<Call> group) {
            return true;
        }
    }

    /** The deadlines of each group. Not synchronized, because one thread sends at a time. */
    private final List<List<Long>> sent = new ArrayList<>();

    private final Coalescer<Call> coalescer = new Coalescer<>(
            () -> 0, group -> sent.add(group.stream().map(Call::deadlineNanos).toList()));

    @Test
    void onlyRequestsWithNearlyTheSameDeadlineShareAGroup() {
        Round.run(() -> LongStream.of(20_000, 20_001, 21_000, 20_999).forEach(at -> coalescer.add(new Call(A, at))));
        assertThat(sent).containsExactly(List.of(20_000L, 20_001L), List.of(21_000L), List.of(20_999L));
    }

    @Test
    void eachPartitionHasItsOwnGroup() {
        Round.run(() ->
                List.of(new Call(A, 1000), new Call(B, 1001), new Call(A, 1002)).forEach(coalescer::add));
        assertThat(sent).containsExactly(List.of(1000L, 1002L), List.of(1001L));
    }

    @Test
    void aConnectionThatMovesBetweenThreadsKeepsItsOrder() {
        var connection = new AtomicLong();
        Runnable addNext = () -> {
            synchronized (connection) {
                coalescer.add(new Call(A, connection.incrementAndGet()));
            }
        };
        IntStream.range(0, 50_000).parallel().forEach(i -> Round.run(addNext));
        assertThat(sent.stream().flatMap(List::stream).toList()).hasSize(50_000).isSorted();
    }
}

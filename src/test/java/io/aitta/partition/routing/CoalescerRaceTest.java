package io.aitta.partition.routing;

import io.aitta.Interleavings;
import io.aitta.common.PartitionId;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("lincheck")
class CoalescerRaceTest {
    private static final PartitionId PARTITION = new PartitionId("t", 1, 0);

    private record Numbered(int number, PartitionId partition, long deadlineNanos)
            implements Coalescer.Request<Numbered> {
        Numbered(int number) {
            this(number, PARTITION, 0);
        }

        @Override
        public boolean mayJoin(List<Numbered> group) {
            return true;
        }
    }

    @Test
    void eachRequestIsSentOnceAndInTheOrderOfItsThread() {
        new Interleavings() {
            @Override
            public void run() {
                var sent = new ArrayList<Integer>();
                var coalescer = new Coalescer<Numbered>(() -> 0, group -> group.forEach(one -> sent.add(one.number())));
                inParallel(() -> coalescer.add(new Numbered(0)), () -> {
                    coalescer.add(new Numbered(1));
                    coalescer.add(new Numbered(2));
                });
                require(
                        sent.remove(Integer.valueOf(0)) && sent.equals(List.of(1, 2)),
                        "a request is lost, repeated or overtaken");
            }
        }.check();
    }
}

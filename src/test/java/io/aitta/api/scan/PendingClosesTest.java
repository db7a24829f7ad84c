package io.aitta.api.scan;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.api.scan.PendingCloses.Close;
import io.aitta.common.PartitionId;
import io.aitta.kv.Pins;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PendingClosesTest {
    private static final PartitionId FIRST = new PartitionId("t", 1, 0);
    private static final PartitionId SECOND = FIRST.sibling(1);

    private final List<Close> sent = new ArrayList<>();
    private final Queue<Runnable> timers = new ArrayDeque<>();
    private boolean arrives = true;
    private final PendingCloses closes = new PendingCloses(
            close -> {
                sent.add(close);
                return CompletableFuture.completedFuture(arrives);
            },
            (delay, task) -> timers.add(task));

    @Test
    void aSnapshotCarriesOnlyTheClosesOfItsOwnPartitionsAndTheOthersAreSentLater() {
        var narrow = offer("narrow", FIRST);
        var wide = offer("wide", FIRST, SECOND);

        var carried = closes.takeFor(Set.of(FIRST));
        closes.settle(carried, Set.of(FIRST));
        assertThat(carried).containsExactly(narrow);
        assertThat(sent).isEmpty();

        runTimers();
        assertThat(sent).containsExactly(wide);
    }

    @Test
    void aCloseIsSentIfItsCarrierHasNotReachedAllItsPartitions() {
        var close = offer("a", FIRST, SECOND);

        closes.settle(closes.takeFor(Set.of(FIRST, SECOND)), Set.of(SECOND));
        runTimers();

        assertThat(sent).containsExactly(close);
    }

    @Test
    void closesThatFailAreRepeatedAFewTimesAndMeanwhileMakeFurtherClientsWait() {
        arrives = false;
        IntStream.range(0, PendingCloses.MAX_CLOSES - 1).forEach(i -> offer("carried" + i, SECOND));
        var failing = offer("failing", FIRST);
        var carried = closes.takeFor(Set.of(SECOND));
        timers.remove().run();
        assertThat(closes.offer(failing)).isFalse();

        runTimers();
        assertThat(sent).hasSize(PendingCloses.MAX_ATTEMPTS).containsOnly(failing);
        offer("in its place", FIRST);
        assertThat(closes.offer(failing)).isFalse();
        closes.settle(carried, Set.of(SECOND));
        assertThat(closes.offer(failing)).isTrue();
    }

    private Close offer(String name, PartitionId... partitions) {
        var close = new Close(Set.of(partitions), Pins.closing(ByteString.copyFromUtf8(name)));
        assertThat(closes.offer(close)).isTrue();
        return close;
    }

    private void runTimers() {
        while (!timers.isEmpty()) {
            timers.remove().run();
        }
    }
}

package io.aitta.partition.routing;

import static io.aitta.partition.replica.FakePlacements.PARTITION;
import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.partition.replica.PartitionAccess.Acknowledgement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class WritePathsTest {
    private final List<String> sent = new ArrayList<>();
    private final List<Runnable> completions = new ArrayList<>();
    private long now;
    private NodeId primary;
    private final WritePaths paths =
            new WritePaths(() -> now, partition -> Optional.of(primary), (call, to, completed) -> {
                sent.add(call.operations().get(0)[0] + " "
                        + to.map(NodeId::value).orElse("rejected"));
                completions.add(completed);
            });

    @Test
    void heldWritesKeepTheirOrderEvenIfTheRouteChangesBack() {
        send(1, N1, Long.MAX_VALUE);
        send(2, N1, Long.MAX_VALUE);
        send(3, N2, Long.MAX_VALUE);
        send(4, N1, Long.MAX_VALUE);
        completions.get(1).run();
        assertThat(sent).hasSize(2);
        primary = N2;
        completions.get(0).run();
        assertThat(sent).containsExactly("1 n1", "2 n1", "3 n2", "4 n2");
    }

    @Test
    void aSilentNodeHoldsWritesOnlyOnceAndNotBeyondTheirDeadlines() {
        send(1, N1, Long.MAX_VALUE);
        send(2, N2, 10);
        now = 10;
        paths.expire();
        send(3, N2, Long.MAX_VALUE);
        assertThat(sent).containsExactly("1 n1", "2 rejected");
        now = WritePaths.MAX_HOLD_NANOS;
        paths.expire();
        send(4, N2, Long.MAX_VALUE);
        assertThat(sent).containsExactly("1 n1", "2 rejected", "3 n2", "4 n2");
        completions.get(0).run();
        assertThat(sent).hasSize(4);
    }

    private void send(int number, NodeId route, long deadlineNanos) {
        primary = route;
        paths.send(new WriteCall(
                PARTITION, List.of(new byte[] {(byte) number}), Acknowledgement.QUORUM, deadlineNanos, null));
    }
}

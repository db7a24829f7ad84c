package io.aitta.partition.replica;

import static io.aitta.partition.replica.Statuses.N1;
import static io.aitta.partition.replica.Statuses.N2;
import static io.aitta.partition.replica.Statuses.N3;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.common.SizeLimits;
import io.aitta.common.round.Round;
import io.aitta.partition.transport.MessageBatch;
import io.aitta.partition.transport.PeerCodec;
import io.aitta.raft.Command;
import io.aitta.raft.Entry;
import io.aitta.raft.LogIndex;
import io.aitta.raft.PeerMessage;
import io.aitta.raft.Term;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class RaftTransportTest {
    private final List<MessageBatch> sent = new ArrayList<>();
    private final NodeResources resources = FakeReplicas.node();
    private final RaftTransport transport = FakeReplicas.transport(N1, resources, (to, one) -> sent.add(one));

    @Test
    void eachNodeGetsOneMessageForAllPartitionsAtTheEndOfARound() {
        Round.run(() -> {
            post(0, N2, 10);
            post(1, N3, 10);
            post(2, N2, 10);
            assertThat(sent).isEmpty();
        });
        assertThat(sent)
                .extracting(MessageBatch::to, RaftTransportTest::partitions)
                .containsExactlyInAnyOrder(tuple(N2, List.of(0, 2)), tuple(N3, List.of(1)));
    }

    @Test
    void anOversizedRoundIsSplitInOrder() {
        Round.run(() -> {
            post(0, N2, 800_000);
            post(1, N2, 10);
            post(2, N2, 800_000);
            post(3, N2, 800_000);
        });
        assertThat(sent)
                .extracting(RaftTransportTest::partitions)
                .containsExactly(List.of(0, 1), List.of(2), List.of(3));
        assertThat(sent).allMatch(batch -> PeerCodec.encode(batch).length <= SizeLimits.FRAME);
    }

    @Test
    void replicasAreSilentWhileTheirDiskHangs() {
        FakeReplicas.stall(resources, true);
        post(0, N2, 10);
        FakeReplicas.stall(resources, false);
        post(1, N2, 10);
        assertThat(sent).extracting(RaftTransportTest::partitions).containsExactly(List.of(1));
    }

    @Test
    void suspendedReplicasAreSilent() {
        resources.participation().suspend();
        post(0, N2, 10);
        resources.participation().resume();
        post(1, N2, 10);
        assertThat(sent).extracting(RaftTransportTest::partitions).containsExactly(List.of(1));
    }

    @Test
    void fencedReplicasAreSilent() {
        resources.participation().fence();
        post(0, N2, 10);
        resources.participation().liftFence(N2);
        post(1, N2, 10);
        assertThat(sent).extracting(RaftTransportTest::partitions).containsExactly(List.of(1));
    }

    private void post(int partition, NodeId to, int bytes) {
        var term = new Term(1);
        var none = LogIndex.ZERO;
        var entries = List.of(new Entry(none.next(), term, new Command.Data(new byte[bytes])));
        var append = new PeerMessage.Append(term, 0, 0, none, none, Term.ZERO, entries, none);
        transport.post(new PartitionId("t", 1, partition), to, append);
    }

    private static List<Integer> partitions(MessageBatch batch) {
        return batch.envelopes().stream()
                .map(envelope -> envelope.partition().partition())
                .toList();
    }
}

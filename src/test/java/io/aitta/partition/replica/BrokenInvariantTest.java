package io.aitta.partition.replica;

import static io.aitta.partition.replica.Statuses.N1;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.Invariant;
import io.aitta.common.PartitionId;
import io.aitta.kv.Commands;
import io.aitta.partition.agent.NodeAgentClient;
import io.aitta.partition.replica.requests.ReadLevel;
import io.aitta.proto.record.v1.Publication;
import io.aitta.raft.Entry;
import io.aitta.raft.Term;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A bug in an operation fails only that request. A broken invariant stops the replica, but nothing else on its node. */
@Timeout(120)
@Tag("slow")
class BrokenInvariantTest extends LiveGroup implements PublicationHandler {
    private static final PartitionId OTHER = new PartitionId("other", 4, 0);

    /** A transaction that writes, and then calls {@link #subscribersOf}. */
    private static final byte[] APPEND_AND_PUBLISH = Commands.write(Commands.multi(
            List.of(Commands.command("append", "k", "x"), Commands.command("publish", "channel", "message"))));

    private final AtomicReference<RuntimeException> nextFailure = new AtomicReference<>();

    @Override
    public PublicationHandler publications(PublicationHandler real) {
        return this;
    }

    @Test
    void onlyABrokenInvariantRestartsTheReplicaAndOnlyThatReplica() {
        assignments.found(OTHER, N1);
        start(N1);
        var node = nodes.get(0);
        node.await("both partitions have a primary", () -> node.isPrimary(OTHER));
        node.write(P, APPEND_AND_PUBLISH);
        var term = termOf(node, P);
        var otherTerm = termOf(node, OTHER);

        nextFailure.set(new IllegalStateException("as the test wants it"));
        node.write(P, APPEND_AND_PUBLISH);
        assertThat(node.read(P, "k", ReadLevel.STRONG)).asString().isEqualTo("x");
        assertThat(termOf(node, P)).isEqualTo(term);
        assertThat(reportedInvariant(node, P)).isEmpty();

        // The replica recovers from its binlog, and then evaluates the waiting write again.
        nextFailure.set(Invariant.broken("as the test wants it"));
        node.write(P, APPEND_AND_PUBLISH);
        assertThat(node.read(P, "k", ReadLevel.STRONG)).asString().isEqualTo("xx");
        assertThat(termOf(node, P).isNewerThan(term)).isTrue();

        node.write(OTHER, APPEND_AND_PUBLISH);
        assertThat(termOf(node, OTHER)).isEqualTo(otherTerm);
        assertThat(reportedInvariant(node, P)).contains("as the test wants it");
        assertThat(reportedInvariant(node, OTHER)).isEmpty();
    }

    private static String reportedInvariant(LiveNode node, PartitionId partition) {
        return node.agents
                .status(N1, NodeAgentClient.replicasOf(List.of(partition)).build(), Duration.ofSeconds(30))
                .toCompletableFuture()
                .join()
                .orElseThrow()
                .getReplicasOrThrow(partition.toString())
                .getBrokenInvariant();
    }

    private static Term termOf(LiveNode node, PartitionId partition) {
        return node.status(partition).orElseThrow().term();
    }

    @Override
    public int subscribersOf(String table, Publication message) {
        var failure = nextFailure.getAndSet(null);
        if (failure != null) {
            throw failure;
        }
        return 0;
    }

    @Override
    public void applied(PartitionId partition, Entry entry, boolean isPrimary) {}
}

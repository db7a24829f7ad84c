package io.aitta.partition.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class FencedReplicaTest extends LiveGroup {
    /** The only voter needs no messages to commit, so silence alone would not fence it. */
    @Test
    void theOnlyVoterIsElectedOnlyWhenTheFenceIsLifted() throws InterruptedException {
        var node = node("n1", dir);
        node.resources.participation().fence();
        assignments.found(P, new NodeId("n1"));
        node.review();
        node.await("the replica runs", () -> node.status(P).isPresent());

        // Without the fence, the election is due at once.
        Thread.sleep(500);
        assertThat(node.isPrimary(P)).isFalse();

        node.resources.participation().liftFence(node.id);
        node.await("it is primary", () -> node.isPrimary(P));
        node.write(P, "k", new byte[1]);
    }
}

package io.aitta.partition.routing;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.partition.replica.requests.PartitionAccess.Acknowledgement;
import io.aitta.partition.replica.requests.PartitionAccess.Rejection;
import io.aitta.partition.replica.requests.PartitionAccess.Write;
import io.aitta.partition.replica.requests.PartitionAccess.WritePolicy;
import io.aitta.partition.replica.requests.PartitionAccess.WriteReply;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.TestSplits;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** The lanes of a table between its drop or its switch to another generation, and the sweep that closes them. */
class ReplacedTableTest {
    @Test
    void aWriteAcrossPartitionsIsNotBlamedForTheCoordinatorThatHasGone() {
        var world = new LaneWorld(1, LaneBug.NONE, false);
        world.topology = TestSplits.halve(world.topology, 0);
        var node = new LaneNode(world, "n1");
        assertThat(rejectionOfSpanningWrite(node)).isEqualTo(ErrorReason.CROSS_SLOT);

        world.isDropped = true;
        node.learn();

        assertThat(rejectionOfSpanningWrite(node)).isEqualTo(ErrorReason.PARTITION_NOT_FOUND);
    }

    private static ErrorReason rejectionOfSpanningWrite(LaneNode node) {
        var reply = new CompletableFuture<WriteReply>();
        node.lanes.write(
                List.of(Write.toKeys(LaneWorld.FIRST, SlotRange.ALL, Commands.write("rename", "a", "b"))),
                Acknowledgement.QUORUM,
                node.deadline(),
                WritePolicy.FAIL_FAST,
                response -> reply.complete(response.reply()));
        return ((Rejection) reply.getNow(null)).reason();
    }
}

package io.aitta.partition.routing;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import io.aitta.common.NodeId;
import io.aitta.common.SlotRange;
import io.aitta.kv.Commands;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Placements;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import io.aitta.topology.TestSplits;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** The lanes of a table between its drop or its switch to another generation, and the sweep that closes them. */
class ReplacedTableTest {
    private final Queue<Consumer<List<WriteReply>>> inFlight = new ArrayDeque<>();
    private boolean isReplaced;

    private final Lanes lanes = new Lanes(
            new NodeId("n1"),
            DataCommands.TABLE,
            new NodeClock(() -> 0, () -> 0),
            Reflection.newProxy(Placements.class, (proxy, method, arguments) -> switch (method.getName()) {
                case "isGone", "isReplaced" -> isReplaced;
                case "hasCoordinator" -> false;
                default -> List.of();
            }),
            (attempt, then) -> inFlight.add(then),
            partition -> 0,
            new ReplicaCounters(),
            () -> {},
            bug -> {});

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

    @Test
    void aLaneOfAReplacedTableAwaitsTheResponseThatShowsThatItsWriteHadNoEffect() {
        var reply = new CompletableFuture<WriteReply>();
        lanes.write(
                List.of(Write.toKeys(LaneWorld.FIRST, 0, Commands.write("incr", "n"))),
                Acknowledgement.QUORUM,
                Long.MAX_VALUE / 4,
                WritePolicy.KEEP_TRYING,
                response -> reply.complete(response.reply()));
        isReplaced = true;
        lanes.sweep();
        assertThat(reply).isNotDone();

        inFlight.remove().accept(List.of(new Rejection(ErrorReason.STOPPING, "removed")));
        lanes.sweep();
        assertThat(((Rejection) reply.getNow(null)).reason()).isEqualTo(ErrorReason.TABLE_PAUSED);
    }

    @Test
    void aPopThatMayHaveBeenServedBeforeASwitchHasAnUnknownOutcome() {
        var reply = new CompletableFuture<WriteReply>();
        var pop = Write.toKeys(LaneWorld.FIRST, 0, Commands.write("blpop", "jobs", 0));
        lanes.await(pop, Long.MAX_VALUE / 4, LaneNode.NO_PRECHECK, reply::complete);
        inFlight.remove().accept(List.of(new WriteReply.Unknown("lost")));
        inFlight.remove().accept(List.of(new Rejection(ErrorReason.PARTITION_NOT_FOUND, "removed")));
        isReplaced = true;
        lanes.sweep();

        assertThat(((WriteReply.Unknown) reply.getNow(null)).message()).contains("was replaced");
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

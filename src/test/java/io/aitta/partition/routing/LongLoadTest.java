package io.aitta.partition.routing;

import static io.aitta.partition.routing.LaneWorld.FIRST;
import static io.aitta.sim.World.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.NodeId;
import io.aitta.kv.Commands;
import io.aitta.partition.replica.requests.Acknowledgement;
import io.aitta.partition.replica.requests.Rejection;
import io.aitta.partition.replica.requests.Write;
import io.aitta.partition.replica.requests.WritePolicy;
import io.aitta.partition.replica.requests.WriteReply;
import io.aitta.partition.replica.resources.ReplicaCounters;
import io.aitta.platform.time.NodeClock;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.redis.DataCommands;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** The deadlines of writes whose rows take 30 s to load. The test plays the primary, and takes one write at a time. */
class LongLoadTest {
    private static final WriteReply DONE = new WriteReply.Done(new byte[0], 1);
    private static final WriteReply DEFERRED =
            new WriteReply.Done(Outcome.newBuilder().setDeferred(true).build().toByteArray(), 1);

    private long nowNanos;
    private final ArrayDeque<Consumer<List<WriteReply>>> attempts = new ArrayDeque<>();
    private final Lanes lanes = new Lanes(
            new NodeId("n1"),
            DataCommands.TABLE,
            new NodeClock(() -> 1_000, () -> nowNanos),
            new LaneNode(new LaneWorld(1, LaneBug.NONE, false), "only-for-its-topology"),
            (attempt, then) -> attempts.add(then),
            partition -> 0,
            new ReplicaCounters(),
            () -> {},
            bug -> {
                throw bug;
            });

    @Test
    void aRedisPipelineWaitsForTheLoad() {
        assertThat(twoWrites(WritePolicy.KEEP_TRYING, 10_000)).containsExactly(DONE, DONE);
    }

    @Test
    void aClientsOwnDeadlineHoldsAndItsErrorNamesTheDisk() {
        assertThat(twoWrites(WritePolicy.FAIL_FAST, 10_000).get(0)).isInstanceOfSatisfying(Rejection.class, late -> {
            assertThat(late.reason()).isEqualTo(ErrorReason.DEADLINE_EXCEEDED);
            assertThat(late.message()).contains("rows from the disk", "longer deadline");
        });
    }

    @Test
    void aLongerDeadlineHelps() {
        assertThat(twoWrites(WritePolicy.FAIL_FAST, 40_000)).containsExactly(DONE, DONE);
    }

    private List<WriteReply> twoWrites(WritePolicy policy, long deadlineMillis) {
        var replies = new ArrayList<WriteReply>();
        lanes.write(
                Collections.nCopies(2, Write.toPartition(FIRST, Commands.write("del", "k"))),
                Acknowledgement.QUORUM,
                deadlineMillis * MILLI,
                policy,
                response -> replies.add(response.reply()));
        for (; nowNanos < 35_000 * MILLI; nowNanos += 50 * MILLI) {
            lanes.sweep();
            while (!attempts.isEmpty()) {
                attempts.remove().accept(List.of(nowNanos < 30_000 * MILLI ? DEFERRED : DONE));
            }
        }
        return replies;
    }
}

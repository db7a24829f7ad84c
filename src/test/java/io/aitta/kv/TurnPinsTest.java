package io.aitta.kv;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.aitta.common.SlotRange;
import io.aitta.proto.record.v1.Outcome;
import io.aitta.proto.record.v1.Pin;
import io.aitta.proto.v1.ErrorReason;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The pins that a coordinator leaves in the partitions. */
class TurnPinsTest {
    private final TurnWorld world = new TurnWorld(1, TurnBug.NONE, false);

    @Test
    void onlyASnapshotThatWasTakenKeepsPins() {
        world.hasFaults = false;
        world.coordinator.delayedLocks.add(0);
        assertThat(take("setAside")).map(Outcome::getLocked).containsExactly(true);
        world.runUntil(() -> false, 30_000);
        assertThat(take("rejected"))
                .map(outcome -> outcome.getRejected().getReason())
                .containsExactly(ErrorReason.NO_QUORUM);
        world.coordinator.delayedLocks.clear();
        assertThat(world.runUntil(world.coordinator::isAtRest, 30_000)).isTrue();

        var taken = take("taken").getFirst().getPinned();

        assertThat(world.partitions.values())
                .allSatisfy(partition -> assertThat(partition.pins).containsOnlyKeys(taken));
    }

    /** Runs the world for a few seconds, and returns the outcome. */
    private List<Outcome> take(String name) {
        var outcomes = new ArrayList<Outcome>();
        byte[] pin = Pins.take(
                Pin.newBuilder().setName(ByteString.copyFromUtf8(name)).setLifetimeMillis(60_000), SlotRange.ALL);
        world.coordinator.write(new Evaluator.Request(null, List.of(pin)), (found, index) -> outcomes.addAll(found));
        world.runUntil(() -> false, 3_000);
        return outcomes;
    }
}

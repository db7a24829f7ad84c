package io.aitta.tools.cli.cluster;

import static io.aitta.common.PartitionId.COORDINATOR;
import static io.aitta.proto.v1.PartitionState.PARTITION_STATE_ACTIVE;
import static io.aitta.proto.v1.PartitionState.PARTITION_STATE_NO_PRIMARY;
import static io.aitta.tools.cli.cluster.PartitionCommand.firstAffectedTurn;
import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.kv.space.Turns;
import io.aitta.proto.v1.ListPartitionsResponse;
import io.aitta.proto.v1.Partition;
import io.aitta.proto.v1.PartitionState;
import io.aitta.proto.v1.ReplicaState;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.proto.v1.TurnState;
import org.junit.jupiter.api.Test;

/** The turns that {@code aitta partition recover} names as affected. */
class PartitionCommandTest {
    private final ListPartitionsResponse.Builder live =
            ListPartitionsResponse.newBuilder().addCoordinators(Partition.getDefaultInstance());

    private static TurnNumber turn(long counter) {
        return TurnNumber.newBuilder().setTerm(1).setCounter(counter).build();
    }

    /** Adds a partition with a silent replica, and one that responds. Returns the state of the latter. */
    private ReplicaState.Builder addPartition(PartitionState state, long turn, boolean isLocked) {
        int number = live.getPartitionsCount();
        var partition = live.addPartitionsBuilder().setPartition(number).setState(state);
        partition.addReplicasBuilder();
        var turns = TurnState.newBuilder().setNewestTurn(turn(turn)).setLocked(isLocked);
        return partition.addReplicasBuilder().getStateBuilder().setKnown(true).setTurnState(turns);
    }

    @Test
    void aPartitionMayLackItsNewestTurnAndLaterOnes() {
        addPartition(PARTITION_STATE_ACTIVE, 3, true);
        var survivor = addPartition(PARTITION_STATE_NO_PRIMARY, 5, false);
        assertThat(firstAffectedTurn(live.build(), 1)).contains(turn(5));

        survivor.clearTurnState();
        assertThat(firstAffectedTurn(live.build(), 1)).contains(Turns.NONE);
        assertThat(firstAffectedTurn(live.clearCoordinators().build(), 1)).isEmpty();
    }

    @Test
    void aCoordinatorLosesOnlyTurnsThatMayStillHoldLocks() {
        addPartition(PARTITION_STATE_ACTIVE, 3, false);
        assertThat(firstAffectedTurn(live.build(), COORDINATOR)).isEmpty();

        addPartition(PARTITION_STATE_ACTIVE, 7, true);
        assertThat(firstAffectedTurn(live.build(), COORDINATOR)).contains(turn(7));

        addPartition(PARTITION_STATE_NO_PRIMARY, 5, false);
        assertThat(firstAffectedTurn(live.build(), COORDINATOR)).contains(turn(5));
    }
}

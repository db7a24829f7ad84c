package io.aitta.partition.replica.host;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.common.PartitionId;
import io.aitta.partition.replica.Assignments;
import io.aitta.partition.replica.LiveNode;
import io.aitta.partition.replica.Statuses;
import io.aitta.partition.replica.requests.ReadLevel;
import java.nio.file.Path;
import org.apache.pekko.actor.PoisonPill;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReplicaEntitiesTest {
    private static final PartitionId P = new PartitionId("p", 3, 0);

    @TempDir
    private Path dir;

    @Test
    void aReplicaIsFoundWithoutTheShardingCoordinator() {
        var assignments = new Assignments();
        assignments.found(P, Statuses.N2);
        try (var coordinator = new LiveNode("n1", dir.resolve("n1"), assignments, null);
                var holder = new LiveNode("n2", dir.resolve("n2"), assignments, coordinator);
                var other = new LiveNode("n3", dir.resolve("n3"), assignments, coordinator)) {
            holder.await("it is primary", () -> holder.isPrimary(P));
            other.await("it knows n2", () -> other.health.isReachable(Statuses.N2));
            Adapter.toClassic(coordinator.kit.system())
                    .actorSelection("/system/sharding/replicaCoordinator")
                    .tell(PoisonPill.getInstance(), null);

            other.write(P, "key", new byte[] {1});
            assertThat(other.read(P, "key", ReadLevel.STRONG)).containsExactly(1);
        }
    }
}

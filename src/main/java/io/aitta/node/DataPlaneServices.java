package io.aitta.node;

import io.aitta.partition.replica.BulkReader;
import io.aitta.partition.replica.ClusterFacts;
import io.aitta.partition.replica.LogWiring;
import io.aitta.partition.replica.Replica;
import io.aitta.partition.replica.ReplicaWiring;
import io.aitta.partition.replica.requests.Placements;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * What the data plane uses of the node's other parts.
 *
 * @param logs returns its argument, unless a test plants bugs in the replicas
 * @param onLaneBug is told each bug that a lane has logged and survived
 */
public record DataPlaneServices(
        Placements placements,
        Supplier<ClusterFacts> cluster,
        BulkReader searches,
        ReplicaWiring.Observers observers,
        Function<LogWiring, Replica.LogFactory> logs,
        Consumer<RuntimeException> onLaneBug) {}

package io.aitta.node;

import io.aitta.partition.replica.BulkReader;
import io.aitta.partition.replica.ReplicaContext;
import io.aitta.partition.replica.requests.Placements;
import java.util.function.Consumer;

/**
 * What the data plane uses of the node's other parts.
 *
 * @param onLaneBug is told each bug that a lane has logged and survived
 */
public record DataPlaneServices(
        Placements placements,
        BulkReader searches,
        ReplicaContext.Observers observers,
        Consumer<RuntimeException> onLaneBug) {}

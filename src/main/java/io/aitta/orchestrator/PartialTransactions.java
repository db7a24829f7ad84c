package io.aitta.orchestrator;

import io.aitta.kv.space.AffectedTurns;
import io.aitta.proto.v1.TurnNumber;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.rules.ForcedTopology;
import java.util.SortedMap;
import java.util.TreeMap;

/** The transactions across partitions that {@code --force-new-cluster} or a failover may keep only in part. */
public final class PartialTransactions {
    private PartialTransactions() {}

    /** For each table that may have such transactions, {@linkplain AffectedTurns#first the first affected turn}. */
    public static SortedMap<String, TurnNumber> of(ForcedTopology forced) {
        var firstTurns = new TreeMap<String, TurnNumber>();
        for (PartitionInfo group : forced.topology().partitions()) {
            if (group.id().isCoordinator()) {
                String table = group.id().table();
                var partitions = forced.topology().partitionsOf(table).stream()
                        .map(partition -> keptOf(partition, forced))
                        .toList();
                AffectedTurns.first(partitions, keptOf(group, forced).isComplete())
                        .ifPresent(first -> firstTurns.put(table, first));
            }
        }
        return firstTurns;
    }

    private static AffectedTurns.Survivor keptOf(PartitionInfo group, ForcedTopology forced) {
        var source = forced.sources().get(group.id());
        return source == null
                ? new AffectedTurns.Survivor(null, false)
                : new AffectedTurns.Survivor(
                        source.end().turns(),
                        source.isComplete() && source.partition().equals(group.id()));
    }
}

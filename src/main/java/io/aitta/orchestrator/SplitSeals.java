package io.aitta.orchestrator;

import io.aitta.common.PartitionId;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import io.aitta.topology.TopologyCommand.BeginSplits;
import io.aitta.topology.reconciler.Reconciler.Actions;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Holds back the first split of a table until the {@link SplitVeto} has sealed the table's partition. A split cannot be
 * canceled once the topology has it, and the topology does not know what a table contains. Thread-safe.
 */
record SplitSeals(SplitVeto veto) {
    /** How long a decision waits for the seals, and how soon the next decision tries again. */
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Returns the actions without the first splits of the tables that could not be sealed. Never fails. */
    CompletionStage<Actions> apply(Actions actions, Topology topology) {
        var seals = new HashMap<PartitionId, CompletableFuture<Boolean>>();
        for (var command : actions.writes()) {
            if (command instanceof BeginSplits begin) {
                begin.splits().stream()
                        .map(TopologyCommand.PlannedSplit::partition)
                        .filter(partition ->
                                topology.partitionsOf(partition.table()).size() == 1)
                        .forEach(partition -> seals.put(
                                partition,
                                veto.seal(partition, topology, System.nanoTime() + TIMEOUT_NANOS)
                                        .toCompletableFuture()));
            }
        }
        return CompletableFuture.allOf(seals.values().toArray(CompletableFuture[]::new))
                .thenApply(all -> {
                    seals.values().removeIf(CompletableFuture::join);
                    return seals.isEmpty() ? actions : without(seals.keySet(), actions);
                });
    }

    private static Actions without(Set<PartitionId> unsealed, Actions actions) {
        var writes = new ArrayList<TopologyCommand>();
        for (var command : actions.writes()) {
            if (command instanceof BeginSplits begin) {
                var allowed = begin.splits().stream()
                        .filter(split -> !unsealed.contains(split.partition()))
                        .toList();
                if (!allowed.isEmpty()) {
                    writes.add(new BeginSplits(begin.expected(), allowed, begin.balance()));
                }
            } else {
                writes.add(command);
            }
        }
        return new Actions(
                writes,
                actions.commands(),
                actions.watch(),
                actions.planned(),
                actions.shortages(),
                actions.balance(),
                Math.min(actions.wakeAtNanos(), System.nanoTime() + TIMEOUT_NANOS));
    }
}

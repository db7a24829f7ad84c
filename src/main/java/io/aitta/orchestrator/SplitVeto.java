package io.aitta.orchestrator;

import io.aitta.common.PartitionId;
import io.aitta.topology.Topology;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/**
 * Keeps a table with one partition from splitting while the table contains something that needs a single partition, such as a
 * search index. The deadlines are on the clock of {@link System#nanoTime()}, and the stages never fail. Thread-safe.
 */
public interface SplitVeto {

    /**
     * Prepares a table's only partition for a split in the next topology epoch. If that epoch does not have the split after
     * all, the seal ends by itself.
     *
     * @return true if the table may split, and will accept nothing that forbids the split; false if the table may not split, or
     *     if the partition has not responded
     */
    CompletionStage<Boolean> seal(PartitionId partition, Topology topology, long deadlineNanos);

    /** Why a table may not split now, with advice for an operator; empty if it may, or if its only partition cannot be read. */
    CompletionStage<Optional<String>> objection(PartitionId partition, Topology topology, long deadlineNanos);
}

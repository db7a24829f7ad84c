package io.aitta.kv;

import io.aitta.common.HeapBudget;
import io.aitta.common.HeapShare;
import io.aitta.kv.space.TimeLimit;
import io.aitta.kv.space.WorkMemory;
import io.aitta.proto.record.v1.Publication;
import java.util.Optional;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;

/**
 * What an {@link Evaluator} needs from its node and its table. All of it is fixed for one term of the primary.
 *
 * @param commands the table of commands
 * @param ownNode the primary's own node, whose waiters are served without a liveness check
 * @param recoveryEpoch the number of forced recoveries that the partition has had. Revisions continue above the
 *     revision of any write that a recovery has lost, so that no version or fencing token is issued twice
 * @param isEssential whether the partition is exempt from the stricter memory limit that applies to entries while
 *     {@link HeapShare#UNCOMMITTED} is full
 * @param timeLimit how long an operation may run
 * @param sessionLimits the limits of the partition's write sessions
 * @param heap the node's budget, which is charged for the pending entries, the waiters and the sessions
 * @param workMemory the memory that the large operations of all partitions of the node share
 * @param removals the node's history of removed keys
 * @param deferral defers operations whose rows are not in memory
 * @param subscribers counts the subscribers of a message, which is the reply of PUBLISH
 * @param events the current options of the table; called for each entry
 * @param pinRejection why the partition cannot keep so many further snapshots; empty if it can
 */
public record EvaluatorSettings(
        CommandTable commands,
        String ownNode,
        long recoveryEpoch,
        boolean isEssential,
        TimeLimit timeLimit,
        SessionTable.Limits sessionLimits,
        HeapBudget heap,
        WorkMemory workMemory,
        RemovalHistory removals,
        Deferral deferral,
        ToIntFunction<Publication> subscribers,
        Supplier<EventOptions> events,
        IntFunction<Optional<String>> pinRejection) {}

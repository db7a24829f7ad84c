package io.aitta.partition.replica;

import io.aitta.orchestrator.reconciler.ReplicaCommand;

/**
 * A command that a replica did not start.
 *
 * @param reason one of {@link io.aitta.raft.Effect.Reason}, NO_REPLICA, OTHER_TERM, NOT_WANTED (the topology that the
 *     node knows does not want it) or NO_RESPONSE
 */
public record Declined(ReplicaCommand command, String reason, String message) {}

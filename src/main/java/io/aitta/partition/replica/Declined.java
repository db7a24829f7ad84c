package io.aitta.partition.replica;

import io.aitta.topology.reconciler.ReplicaCommand;

/** An admin command that a replica did not start. The message is only logged: the reconciler simply tries again. */
public record Declined(ReplicaCommand command, String message) {}

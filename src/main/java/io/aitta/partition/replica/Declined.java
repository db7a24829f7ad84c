package io.aitta.partition.replica;

import io.aitta.topology.reconciler.ReplicaCommand;

/** A command that a replica did not start. The message is for the log: the reconciler simply tries again. */
public record Declined(ReplicaCommand command, String message) {}

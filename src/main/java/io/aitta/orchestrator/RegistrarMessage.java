package io.aitta.orchestrator;

import io.aitta.config.CborMessage;
import io.aitta.core.topology.Topology;
import io.aitta.core.topology.cluster.KnownCluster;

/** Messages to a node's registrar. */
public sealed interface RegistrarMessage {
    /** The node belongs to the cluster. */
    record Welcome(KnownCluster cluster) implements RegistrarMessage, CborMessage {}

    /** The node must not run with its current identity or data. The reason is stable. */
    record Rejected(String reason, String message) implements RegistrarMessage, CborMessage {}

    // Messages that the registrar sends to itself.

    record SayHello() implements RegistrarMessage {}

    record NodesChanged() implements RegistrarMessage {}

    record TopologySeen(Topology topology) implements RegistrarMessage {}

    /** @param failure null if the cluster is on disk */
    record Remembered(KnownCluster cluster, Throwable failure) implements RegistrarMessage {}

    record RememberAgain() implements RegistrarMessage {}
}

package io.aitta.orchestrator.singleton;

import io.aitta.node.config.CborMessage;
import io.aitta.orchestrator.membership.KnownCluster;
import io.aitta.orchestrator.topology.Topology;
import io.aitta.proto.v1.ErrorReason;

/** Messages to a node's registrar. */
public sealed interface RegistrarMessage {
    /** The node belongs to the cluster. */
    record Welcome(KnownCluster cluster) implements RegistrarMessage, CborMessage {}

    /** The node must not run with its current identity or data. */
    record JoinRejected(ErrorReason reason, String message) implements RegistrarMessage, CborMessage {}

    // Messages that the registrar sends to itself.

    record SayHello() implements RegistrarMessage {}

    record NodesChanged() implements RegistrarMessage {}

    record TopologySeen(Topology topology) implements RegistrarMessage {}

    /** @param failure null if the cluster is on disk */
    record Remembered(KnownCluster cluster, Throwable failure) implements RegistrarMessage {}

    record RememberAgain() implements RegistrarMessage {}
}

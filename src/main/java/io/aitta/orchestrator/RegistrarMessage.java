package io.aitta.orchestrator;

import io.aitta.platform.config.CborMessage;
import io.aitta.proto.v1.ErrorReason;
import io.aitta.topology.Topology;
import io.aitta.topology.membership.KnownCluster;
import org.jspecify.annotations.Nullable;

/** Messages to a node's registrar. */
public sealed interface RegistrarMessage {
    /** The node belongs to the cluster. */
    record Welcome(KnownCluster cluster) implements RegistrarMessage, CborMessage {}

    /** The node must not run with its current identity or data. */
    record JoinRejected(ErrorReason reason, String message) implements RegistrarMessage, CborMessage {}

    /** The node has a new data directory under a known id, and cannot be registered yet. It repeats its hello. */
    record MustWait(String why) implements RegistrarMessage, CborMessage {}

    // Messages that the registrar sends to itself.

    record SayHello() implements RegistrarMessage {}

    record NodesChanged() implements RegistrarMessage {}

    record TopologySeen(Topology topology) implements RegistrarMessage {}

    record TopologyStored(Topology topology) implements RegistrarMessage {}

    /** @param failure null if the cluster is on disk */
    record Remembered(KnownCluster cluster, @Nullable Throwable failure) implements RegistrarMessage {}

    record RememberAgain() implements RegistrarMessage {}
}

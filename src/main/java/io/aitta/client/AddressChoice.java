package io.aitta.client;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.aitta.proto.v1.Node;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.Topology;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.LongSupplier;

/**
 * Decides which of the nodes' advertised addresses this client can use: the internal ones, the external ones, or none.
 *
 * <p>If one of the configured endpoints is an advertised address, the client uses the addresses of that kind. Otherwise
 * the client has come through a load balancer, an alias or a forwarded port. The addresses may then lead nowhere, or to
 * another cluster, as 127.0.0.1:7400 does at the other end of a tunnel. So they are probed in the background, and used
 * only after one has confirmed this cluster's id. A probe carries no token. Thread-safe.
 */
final class AddressChoice {
    enum Addresses {
        /** Only the configured endpoints are used. */
        NONE,
        INTERNAL,
        EXTERNAL;

        /**
         * The gRPC endpoint of this kind that a node advertises; empty for {@link #NONE} or if there is none. A node
         * without an external address is reached at its internal one.
         */
        Optional<Endpoint> of(Node node) {
            String text = this == EXTERNAL && node.hasExternal()
                    ? node.getExternal().getGrpcEndpoint()
                    : node.getGrpcEndpoint();
            return this == NONE || text.isEmpty() ? Optional.empty() : Optional.of(Endpoint.parse(text));
        }
    }

    private static final int PROBED_NODES = 3;
    private static final long FIRST_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long MAX_PAUSE_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final List<Endpoint> given;
    private final LongSupplier nanos;
    private final BiFunction<Endpoint, String, CompletionStage<Boolean>> isInCluster;

    private volatile Addresses chosen = Addresses.NONE;

    @GuardedBy("this")
    private boolean isProbing;

    @GuardedBy("this")
    private long nextProbeNanos;

    @GuardedBy("this")
    private long pauseNanos = FIRST_PAUSE_NANOS;

    /**
     * @param given the configured endpoints
     * @param isInCluster checks whether a node of the cluster with this id is at an endpoint. It must not block or fail
     */
    AddressChoice(
            List<Endpoint> given,
            LongSupplier nanos,
            BiFunction<Endpoint, String, CompletionStage<Boolean>> isInCluster) {
        this.given = given;
        this.nanos = nanos;
        this.isInCluster = isInCluster;
        this.nextProbeNanos = nanos.getAsLong();
    }

    /**
     * Returns the kind of addresses to use with this topology. If the topology has none of the configured endpoints,
     * for example because those nodes were removed, the earlier choice stays in effect.
     */
    Addresses in(Topology topology) {
        if (isGiven(Addresses.EXTERNAL, nodes(topology, Addresses.EXTERNAL))) {
            chosen = Addresses.EXTERNAL;
        } else if (isGiven(Addresses.INTERNAL, topology.getNodesList())) {
            chosen = Addresses.INTERNAL;
        }
        return chosen;
    }

    private boolean isGiven(Addresses addresses, List<Node> nodes) {
        return nodes.stream().flatMap(node -> addresses.of(node).stream()).anyMatch(given::contains);
    }

    private static List<Node> nodes(Topology topology, Addresses with) {
        return topology.getNodesList().stream()
                .filter(node -> with != Addresses.EXTERNAL || node.hasExternal())
                .toList();
    }

    /**
     * Probes the internal addresses and then the external ones, unless a choice was made or the last probe was recent.
     * Does not block.
     *
     * @param onChosen runs if a probe succeeds
     */
    void probeIfDue(Topology topology, Runnable onChosen) {
        if (chosen != Addresses.NONE || topology.getNodesCount() == 0 || !beginProbe()) {
            return;
        }
        probe(topology, Addresses.INTERNAL)
                .thenCompose(found -> found == Addresses.NONE
                        ? probe(topology, Addresses.EXTERNAL)
                        : CompletableFuture.completedFuture(found))
                .thenAccept(found -> {
                    if (found != Addresses.NONE) {
                        chosen = found;
                        onChosen.run();
                    }
                    endProbe();
                });
    }

    private synchronized boolean beginProbe() {
        boolean isDue = !isProbing && nanos.getAsLong() - nextProbeNanos >= 0;
        isProbing |= isDue;
        return isDue;
    }

    private synchronized void endProbe() {
        isProbing = false;
        nextProbeNanos = nanos.getAsLong() + pauseNanos;
        pauseNanos = Math.min(2 * pauseNanos, MAX_PAUSE_NANOS);
    }

    /**
     * Probes the given kind of address of a few nodes. Completes with {@code addresses} as soon as one node
     * confirms this cluster's id, and with NONE if none does.
     */
    private CompletableFuture<Addresses> probe(Topology topology, Addresses addresses) {
        var found = new CompletableFuture<Addresses>();
        var probes = nodes(topology, addresses).stream()
                .filter(node -> node.getState() == NodeState.NODE_STATE_UP)
                .flatMap(node -> addresses.of(node).stream())
                .limit(PROBED_NODES)
                .map(endpoint -> isInCluster
                        .apply(endpoint, topology.getClusterId())
                        .thenAccept(isOurs -> {
                            if (isOurs) {
                                found.complete(addresses);
                            }
                        })
                        .toCompletableFuture())
                .toArray(CompletableFuture<?>[]::new);
        CompletableFuture.allOf(probes).thenRun(() -> found.complete(Addresses.NONE));
        return found;
    }
}

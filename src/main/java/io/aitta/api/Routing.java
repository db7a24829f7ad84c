package io.aitta.api;

import io.aitta.common.PartitionId;
import io.aitta.proto.v1.ResponseHeader;
import io.aitta.proto.v1.Topology;

/** Provides the {@link RoutingTable} of the current topology. Thread-safe. */
public final class Routing {
    private final TopologySource topology;
    private volatile RoutingTable table;

    public Routing(TopologySource topology) {
        this.topology = topology;
        this.table = new RoutingTable(topology.current());
    }

    public TopologySource topology() {
        return topology;
    }

    /** Returns the routing table of the current topology. Two threads may race to build it, which is harmless. */
    public RoutingTable now() {
        Topology current = topology.current();
        RoutingTable known = table;
        if (!known.isOf(current)) {
            known = new RoutingTable(current);
            table = known;
        }
        return known;
    }

    /**
     * The destination of a request for one partition.
     *
     * @param knownEpoch the epoch that the client knows; 0 if none
     */
    public record Target(Routing routing, PartitionId partition, long knownEpoch) {
        /** @param index the partition's log index at which the request was executed */
        public ResponseHeader header(long index) {
            return routing.now().header(knownEpoch, partition, index);
        }
    }
}

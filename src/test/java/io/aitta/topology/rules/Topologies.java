package io.aitta.topology.rules;

import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import java.util.List;

/** Changes topologies for tests. */
public final class Topologies {
    private Topologies() {}

    /** The topology after a command, which must change it. */
    public static Topology after(Topology topology, TopologyCommand command) {
        return ((Decision.Changed) TopologyState.decide(topology, command)).next();
    }

    /** The sentences for a command, which must not be rejected. */
    public static List<String> changes(Topology topology, TopologyCommand command) {
        Decision decision = TopologyState.decide(topology, command);
        return decision instanceof Decision.Unchanged ? List.of() : ((Decision.Changed) decision).changes();
    }
}

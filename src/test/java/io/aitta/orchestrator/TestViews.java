package io.aitta.orchestrator;

import io.aitta.topology.Topology;

/** Creates views of the topology for tests of other packages. */
public final class TestViews {
    private TestViews() {}

    public static TopologyView of(Topology first) {
        return new TopologyView(first, "");
    }

    /** Gives the view a newer topology, as if the orchestrator had sent it. */
    public static void offer(TopologyView view, Topology newer) {
        view.offer(newer);
    }
}

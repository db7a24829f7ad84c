package io.aitta.topology.rules;

import io.aitta.topology.Rejection;
import io.aitta.topology.Topology;
import java.util.List;

/** The result of {@link TopologyState#decide}. */
public sealed interface Decision {
    /** Nothing changes. The rejection has the reason. */
    record Rejected(Rejection rejection) implements Decision {}

    /** The topology already is as wanted, so no epoch is written. */
    record Unchanged() implements Decision {}

    /**
     * @param next the topology of the next epoch
     * @param changes a sentence for each change, for the history
     */
    record Changed(Topology next, List<String> changes) implements Decision {}
}

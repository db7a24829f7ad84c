package io.aitta.orchestrator.topology;

import io.aitta.common.NodeId;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Administrators' overrides of a node's own settings. Kept when the node registers again.
 *
 * @param weight overrides its own weight; 0 to {@link NodeInfo#MAX_WEIGHT}
 * @param zone overrides its own zone
 * @param draining its replicas are moved elsewhere, and it gets no new ones
 * @param lost the node is lost for good: its replicas count as lost immediately, and it is removed when all are
 *     replaced
 * @param replacedBy the node that should get its replicas, as far as the placement rules allow; only while draining
 */
public record NodeOverrides(
        OptionalInt weight, Optional<String> zone, boolean draining, boolean lost, Optional<NodeId> replacedBy) {
    public static final NodeOverrides NONE =
            new NodeOverrides(OptionalInt.empty(), Optional.empty(), false, false, Optional.empty());

    public NodeOverrides withWeight(int weight) {
        return new NodeOverrides(OptionalInt.of(weight), zone, draining, lost, replacedBy);
    }

    public NodeOverrides withZone(String zone) {
        return new NodeOverrides(weight, Optional.of(zone), draining, lost, replacedBy);
    }

    /** Draining, to {@code replacedBy} if there is one. */
    public NodeOverrides drained(Optional<NodeId> replacedBy) {
        return new NodeOverrides(weight, zone, true, lost, replacedBy);
    }

    public NodeOverrides undrained() {
        return new NodeOverrides(weight, zone, false, false, Optional.empty());
    }

    public NodeOverrides declaredLost() {
        return new NodeOverrides(weight, zone, true, true, replacedBy);
    }
}

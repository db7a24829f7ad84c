package io.aitta.partition.replica;

import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;

/** The base of tests with the replicas of one partition on {@link LiveNode}s. */
public abstract class LiveGroup implements LiveNode.Setup {
    public static final PartitionId P = new PartitionId("p", 3, 0);

    @TempDir
    protected Path dir;

    protected final Assignments assignments = new Assignments();
    protected final List<LiveNode> nodes = new ArrayList<>();

    protected LiveNode node(String name, Path data) {
        var node = new LiveNode(name, data, assignments, nodes.isEmpty() ? null : nodes.get(0), this);
        nodes.add(node);
        return node;
    }

    /** Starts nodes that know each other, each with a replica of {@link #P}. */
    protected void start(NodeId... ids) {
        assignments.found(P, ids);
        for (var id : ids) {
            node(id.value(), dir.resolve(id.value()));
        }
        for (var one : nodes) {
            for (var other : nodes) {
                one.await("it knows " + other.id, () -> one == other || one.health.isReachable(other.id));
            }
        }
        for (var one : nodes) {
            one.review();
            one.await("it has a replica", () -> one.replicas.get(P) != null);
        }
        nodes.get(0).await("there is a primary", () -> primary().isPresent());
    }

    protected Optional<LiveNode> primary() {
        return nodes.stream().filter(node -> node.isPrimary(P)).findFirst();
    }

    @AfterEach
    void stop() {
        nodes.forEach(LiveNode::close);
    }

    /** The first node that is not this one. */
    LiveNode otherThan(LiveNode one) {
        return nodes.stream().filter(node -> node != one).findFirst().orElseThrow();
    }
}

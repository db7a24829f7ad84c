package io.aitta.topology.rules;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.aitta.common.NodeId;
import io.aitta.common.PartitionId;
import io.aitta.topology.NodeInfo;
import io.aitta.topology.PartitionInfo;
import io.aitta.topology.Rejection;
import io.aitta.topology.TableInfo;
import io.aitta.topology.Topology;
import io.aitta.topology.TopologyCommand;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Applies commands to a topology, one after another. */
public final class TopologyDriver {
    static final long NOW_MILLIS = 77;

    private Topology topology;

    public TopologyDriver(String... nodes) {
        topology = TopologyStateTest.bootstrapped(nodes);
    }

    public Topology topology() {
        return topology;
    }

    /** An admin command, with the nodes that are up when it is decided. */
    static TopologyCommand byAdmin(Message adminCommand, Set<NodeId> up) {
        return new TopologyCommand.ByAdmin(adminCommand, up, 3, NOW_MILLIS);
    }

    public void accept(Message adminCommand) {
        accept(byAdmin(adminCommand, up()));
    }

    void unchangedBy(Message adminCommand) {
        unchangedBy(byAdmin(adminCommand, up()));
    }

    Rejection rejected(Message adminCommand) {
        return rejected(byAdmin(adminCommand, up()));
    }

    void accept(TopologyCommand command) {
        topology = Topologies.after(topology, command);
    }

    /** The changes that the command would make. */
    List<String> changes(TopologyCommand command) {
        return Topologies.changes(topology, command);
    }

    void unchangedBy(TopologyCommand command) {
        assertThat(changes(command)).as("%s changes nothing", command).isEmpty();
    }

    Rejection rejected(TopologyCommand command) {
        return ((Decision.Rejected) TopologyState.decide(topology, command)).rejection();
    }

    public NodeInfo node(String id) {
        return topology.node(id(id)).orElseThrow();
    }

    public TableInfo table(String name) {
        return topology.table(name).orElseThrow();
    }

    PartitionId id(String table, int partition) {
        return new PartitionId(table, table(table).createdEpoch().value(), partition);
    }

    PartitionInfo partition(String table, int partition) {
        return topology.partitionsOf(table).get(partition);
    }

    Set<NodeId> up() {
        return topology.nodes().stream().map(NodeInfo::id).collect(Collectors.toCollection(HashSet::new));
    }

    Set<NodeId> upBut(String... down) {
        Set<NodeId> up = up();
        Stream.of(down).map(TopologyDriver::id).forEach(up::remove);
        return up;
    }

    static NodeId id(String value) {
        return new NodeId(value);
    }
}

package io.aitta.redis.port.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.aitta.api.RoutingTable;
import io.aitta.common.SlotRange;
import io.aitta.proto.v1.NodeState;
import io.aitta.proto.v1.RedisMode;
import io.aitta.proto.v1.Role;
import io.aitta.proto.v1.Topology;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A table with its voters on e1 to e3 in the region east, and a learner on w1 in west. Node n1 is in north. */
class ReplicationViewTest {
    private static final Map<String, String> ZONES =
            Map.of("e1", "east.a", "e2", "east.b", "e3", "east.c", "w1", "west.a", "w2", "west.b", "n1", "north");

    @Test
    void aNodeListsTheReplicasOfItsOwnRegion() {
        var topology = topology().build();
        assertThat(replicasListedBy("e3", topology)).containsExactly("e2", "e3");
        assertThat(replicasListedBy("w2", topology)).containsExactly("w1");
        assertThat(replicasListedBy("n1", topology)).containsExactly("e2", "e3");
    }

    @Test
    void aTableWithoutVoterZonesListsAllReplicas() {
        var topology = topology();
        topology.getTablesBuilder(0).clearVoterZones();
        assertThat(replicasListedBy("w2", topology.build())).containsExactly("e2", "e3", "w1");
    }

    @Test
    void theLossOfDistantNodesDoesNotCutOffTheVoters() {
        var topology = topology();
        topology.getNodesBuilderList().stream()
                .filter(node -> !node.getId().startsWith("e"))
                .forEach(node -> node.setState(NodeState.NODE_STATE_UNREACHABLE));
        assertThat(new RoutingTable(topology.build()).isCutOff()).isTrue();
        topology.getNodesBuilderList()
                .forEach(node -> node.setDistant(!node.getId().startsWith("e")));
        assertThat(new RoutingTable(topology.build()).isCutOff()).isFalse();
    }

    @Test
    void eachPartitionOfAStandaloneTableIsAMasterNameThatFailsOver() {
        var topology = topology();
        topology.getTablesBuilder(0).setPartitions(2);
        topology.getPartitionsBuilder(0).setLastSlot(8_191);
        var upper = topology.addPartitionsBuilder()
                .setTable("t")
                .setPartition(1)
                .setFirstSlot(8_192)
                .setLastSlot(SlotRange.ALL.last());
        upper.addReplicasBuilder().setNode("e2").setRole(Role.ROLE_PRIMARY);
        upper.addReplicasBuilder().setNode("e3").setRole(Role.ROLE_SECONDARY);
        assertThat(masters(topology)).containsExactly("t at e1");

        topology.getTablesBuilder(0).getOptionsBuilder().setRedisMode(RedisMode.REDIS_MODE_STANDALONE);
        assertThat(masters(topology)).containsExactly("t at e1", "t.0 at e1", "t.1 at e2");
        assertThat(List.of("t.2", "t.01", "t.", "u.0"))
                .allMatch(name -> MasterName.find(new RoutingTable(topology.build()), name)
                        .isEmpty());

        topology.getNodesBuilderList().stream()
                .filter(node -> node.getId().equals("e2"))
                .forEach(node -> node.setState(NodeState.NODE_STATE_UNREACHABLE));
        assertThat(masters(topology)).contains("t.1 at e3");
    }

    @Test
    void theMasterNamesOfPartitionsOutliveAMerge() {
        var topology = topology();
        topology.getTablesBuilder(0).setFormerPartitions(2);
        assertThat(masters(topology)).containsExactly("t at e1");

        topology.getTablesBuilder(0).getOptionsBuilder().setRedisMode(RedisMode.REDIS_MODE_STANDALONE);
        assertThat(masters(topology)).containsExactly("t at e1", "t.0 at e1", "t.1 at e1");
    }

    private static List<String> masters(Topology.Builder topology) {
        var routing = new RoutingTable(topology.build());
        return MasterName.all(routing)
                .map(name -> {
                    var view = MasterName.find(routing, name).orElseThrow().view(routing, false);
                    return name + " at " + view.knownMaster().id();
                })
                .toList();
    }

    private static List<String> replicasListedBy(String node, Topology topology) {
        var routing = new RoutingTable(topology);
        return ReplicationView.of(routing, "t", false).nearTo(node, routing, "t").replicas().stream()
                .map(ClusterView.Member::id)
                .toList();
    }

    private static Topology.Builder topology() {
        var topology = Topology.newBuilder().setEpoch(1);
        ZONES.forEach((node, zone) -> topology.addNodesBuilder()
                .setId(node)
                .setZone(zone)
                .setRedisEndpoint(node + ":7403")
                .setState(NodeState.NODE_STATE_UP));
        topology.addTablesBuilder().setName("t").setPartitions(1).addVoterZones("east");
        var partition = topology.addPartitionsBuilder().setTable("t").setLastSlot(SlotRange.ALL.last());
        partition.addReplicasBuilder().setNode("e1").setRole(Role.ROLE_PRIMARY);
        partition.addReplicasBuilder().setNode("e2").setRole(Role.ROLE_SECONDARY);
        partition.addReplicasBuilder().setNode("e3").setRole(Role.ROLE_SECONDARY);
        partition.addReplicasBuilder().setNode("w1").setRole(Role.ROLE_LEARNER);
        return topology;
    }
}

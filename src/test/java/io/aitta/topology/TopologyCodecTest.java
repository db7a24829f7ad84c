package io.aitta.topology;

import static io.aitta.proto.v1.MoveCause.MOVE_CAUSE_MANUAL;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.UnknownFieldSet;
import io.aitta.common.NodeId;
import io.aitta.common.Release;
import io.aitta.raft.Term;
import io.aitta.topology.rules.TopologyState;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Random;
import java.util.zip.DeflaterInputStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class TopologyCodecTest {
    private static final NodeId N1 = new NodeId("n1");
    private static final NodeId N2 = new NodeId("n2");
    private static final TableInfo TABLE = new TableInfo("t", new Epoch(5), 2, 2);

    /** Before compression, whose bytes depend on the version of zlib. */
    @Test
    void theBytesOfATopologyNeverChange() {
        Topology topology = withEveryField();
        assertThat(TopologyCodec.decode(TopologyCodec.encode(topology))).isEqualTo(topology);
        assertThat(HexFormat.of().formatHex(TopologyCodec.record(topology).toByteArray()))
                .isEqualTo("080210091a026331222c0a200a026e311203683a311a03683a322203683a332a01799a010172a00101a80102"
                        + "1204692d6e311801200122320a2a0a026e321203683a311a03683a322203683a332a017a3001580160016a02"
                        + "6e319a010172a00101a801021204692d6e322a0c0a026e301204692d6e301809321e0a1a0a01741002180220"
                        + "052a0608001001180032050a01791002400110013a220a160a01741a060a026e3210021a060a026e31100248"
                        + "ff3f10051a020001280130013a290a200a017410011a060a026e3110011a060a026e32100320ac0228044080"
                        + "4048ff7f10051a0100200040044a1b0a150804120174180122026e312a026e3238024007603c100518005220"
                        + "0a1c0803120174180122026e312a026e323802400a5a0377687960286832100558016002");
    }

    @Test
    void fieldsOfANewerReleaseSurviveAChange() throws IOException {
        var field = UnknownFieldSet.Field.newBuilder().addVarint(7).build();
        var unknown = UnknownFieldSet.newBuilder().addField(999, field).build();
        var newer = TopologyCodec.record(withEveryField()).toBuilder().setUnknownFields(unknown);
        newer.getNodesBuilder(0).setUnknownFields(unknown).getNodeBuilder().setUnknownFields(unknown);
        newer.getTablesBuilder(0).setUnknownFields(unknown).getTableBuilder().setUnknownFields(unknown);
        newer.getPartitionsBuilder(0)
                .setUnknownFields(unknown)
                .getPartitionBuilder()
                .setUnknownFields(unknown);
        Topology read = TopologyCodec.decode(
                new DeflaterInputStream(newer.build().toByteString().newInput()).readAllBytes());

        Topology changed = read.toBuilder()
                .put(read.node(N1).orElseThrow().withWeight(5))
                .put(read.table("t").orElseThrow().withLearners("y", 1))
                .update(TABLE.partition(0), partition -> partition.withPrimary(new Primary(new Term(9), N1)))
                .build();

        var written = TopologyCodec.record(changed);
        assertThat(List.of(
                        written,
                        written.getNodes(0),
                        written.getNodes(0).getNode(),
                        written.getTables(0),
                        written.getTables(0).getTable(),
                        written.getPartitions(0),
                        written.getPartitions(0).getPartition()))
                .allSatisfy(record -> assertThat(record.getUnknownFields()).isEqualTo(unknown));
    }

    @Test
    void aPartitionRemembersItsTermButNotItsInitialVotersWhenThePrimaryLeaves() {
        var left = TABLE.newPartition(0, List.of(N1, N2))
                .withPrimary(new Primary(new Term(301), N2))
                .without(N2);
        var read = new PartitionInfo(left.record());
        assertThat(read.primary()).isEmpty();
        assertThat(read.term()).isEqualTo(new Term(301));
        assertThat(read.initialVoters()).isEmpty();
    }

    @Test
    void initialVotersAndAnElectedLearnerSurviveANewOrder() {
        var elected = new Primary(new Term(2), new NodeId("n3"));
        var partition = TABLE.newPartition(0, List.of(N1, N2))
                .with(ReplicaInfo.learner(elected.node()))
                .withPrimary(elected)
                .withOrder(N1, 2);
        assertThat(partition.initialVoters()).containsExactly(N1, N2);
        assertThat(partition.primary()).contains(elected);
        assertThat(partition.learners()).containsExactly(elected.node());
    }

    @Test
    void aLargeTopologyIsSmall() {
        assertThat(encodedSize(100, 40, 100, 3)).isLessThan(100_000);
    }

    @Test
    @Tag("slow")
    void theLargestTopologyFitsIntoOneRecord() {
        int tables = ClusterLimits.MAX_PARTITIONS_OF_CLUSTER / TopologyState.MAX_PARTITIONS;
        int replicas = ClusterLimits.MAX_REPLICAS_OF_CLUSTER / ClusterLimits.MAX_PARTITIONS_OF_CLUSTER;
        assertThat(encodedSize(300, tables, TopologyState.MAX_PARTITIONS, replicas))
                .isLessThan(700_000);
    }

    @Test
    void invalidBytesAndAnotherRecordVersionAreRejected() throws IOException {
        assertThatThrownBy(() -> TopologyCodec.decode(new byte[] {1, 2, 3}))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("not a topology");
        byte[] newer = new DeflaterInputStream(new ByteArrayInputStream(new byte[] {8, 9})).readAllBytes();
        assertThatThrownBy(() -> TopologyCodec.decode(newer))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("record version 9");
    }

    /** Replicas and terms are random, because regular ones compress better than those of an old cluster. */
    private static int encodedSize(int nodes, int tables, int partitions, int replicas) {
        var random = new Random(1);
        var next = Topology.EMPTY.toBuilder();
        for (int i = 0; i < nodes; i++) {
            var id = new NodeId("node-" + i);
            next.put(NodeInfo.unregistered(
                    id,
                    Long.toHexString(random.nextLong()),
                    id + ".example.org",
                    7400,
                    7401,
                    7402,
                    "zone-" + i % 3,
                    1));
        }
        for (int i = 0; i < tables; i++) {
            var table = new TableInfo("table-" + i, new Epoch(1 + i), partitions, replicas);
            var held = new ArrayList<PartitionInfo>();
            while (held.size() < partitions) {
                var voters = random.ints(0, nodes)
                        .distinct()
                        .limit(replicas)
                        .mapToObj(node -> new NodeId("node-" + node))
                        .toList();
                held.add(table.newPartition(held.size(), voters)
                        .withPrimary(new Primary(new Term(1 + random.nextInt(100)), voters.get(0))));
            }
            next.put(table, held);
        }
        Topology topology = next.build();
        long begun = System.nanoTime();
        byte[] bytes = TopologyCodec.encode(topology);
        long encoded = System.nanoTime();
        assertThat(TopologyCodec.decode(bytes)).isEqualTo(topology);
        System.out.printf(
                "%s: %,d bytes, %,d uncompressed; encoded in %d ms, decoded in %d ms%n",
                topology,
                bytes.length,
                TopologyCodec.record(topology).getSerializedSize(),
                (encoded - begun) / 1_000_000,
                (System.nanoTime() - encoded) / 1_000_000);
        return bytes.length;
    }

    private static Topology withEveryField() {
        var first = TABLE.newPartition(0, List.of(N2, N1)).withRecovering(true).withKeepsLearners(true);
        var second = TABLE.newPartition(1, List.of(N1))
                .withPrimary(new Primary(new Term(300), N1))
                .withReplicasWanted(4);
        var plan = PlannedMove.replace(second.id(), N1, N2, MOVE_CAUSE_MANUAL);
        return new Topology(new Epoch(8), "c1", List.of(node("n0")), Map.of())
                .toBuilder()
                        .remove(new NodeId("n0"))
                        .put(node("n1").withWeight(0).withZone("y"))
                        .put(node("n2").declaredLost().drained(Optional.of(N1)))
                        .put(TABLE.withLearners("y", 2).withBalanceDue(true), List.of(first, second))
                        .end(Move.begun(3, plan, 40), Move.Outcome.FAILED, "why", 50)
                        .begin(Move.begun(4, plan, 60).cancelled().withReplicasBefore(OptionalInt.of(0)))
                        .pauseBalancing(true)
                        .setClusterVersion(2)
                        .build();
    }

    private static NodeInfo node(String id) {
        return NodeInfo.unregistered(new NodeId(id), "i-" + id, "h", 1, 2, 3, "z", 1)
                .withRelease(new Release("r", 1, 2));
    }
}
